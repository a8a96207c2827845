//! Proposals: written to this server's log if it is the leader, else forwarded to the leader, with retries.

use std::{sync::Arc, time::Duration};

use bytes::Bytes;
use futures::future::BoxFuture;
use openraft::errors::{ClientWriteError, RaftError};
use skep_api::format;
use skep_state::{Entry, Outcome};
use tokio::{sync::oneshot, time::timeout};

use crate::{
    Member, ProposeError, Store,
    find_leader::{LeaderSearch, Target},
    queues::{Proposal, QueuedEntry, Written},
    raft::{Command, Types},
    sequence::Ticket,
    space,
    store::Inner,
};

/// Timeout of a proposal as a whole.
const LIMIT: Duration = Duration::from_secs(10);

/// Timeout of an attempt with one server.
const ATTEMPT_LIMIT: Duration = Duration::from_secs(5);

impl Store {
    /// Whether this server's disk has room for a small entry. Only a leader refuses entries, and any server may come to lead.
    ///
    /// # Errors
    /// [`ProposeError::NoSpace`] if it has not.
    pub fn check_space(&self) -> Result<(), ProposeError> {
        self.inner().check_free_space(0)
    }

    /// Proposes an entry; returns one outcome for each of its changes, once they are committed and applied. Concurrent
    /// proposals are batched. A server that is not the leader forwards the entry, numbered so that a retransmission after a
    /// change of leader is applied once.
    ///
    /// This is the only way to the log. The entry is adapted to the format that all servers support: newer fields are
    /// removed, newer kinds and verbs refused (see [`skep_state::Agreed`]).
    ///
    /// # Errors
    /// See [`ProposeError`]; [`ProposeError::is_retryable`] decides whether to try again. In a cluster of several servers, the
    /// call takes at most ten seconds.
    pub fn propose(&self, entry: Entry) -> BoxFuture<'_, Result<Vec<Outcome>, ProposeError>> {
        Box::pin(async move {
            let format = self.inner().shared.view().format();
            if format >= format::NEWEST {
                return self.propose_agreed(entry).await;
            }
            let mut agreed = entry.agreed(format);
            let outcomes = match agreed.entry.take() {
                Some(entry) => self.propose_agreed(entry).await?,
                None => Vec::new(),
            };
            Ok(agreed.outcomes(outcomes))
        })
    }

    async fn propose_agreed(&self, entry: Entry) -> Result<Vec<Outcome>, ProposeError> {
        let inner = self.inner();
        if !inner.peers.any() {
            let json = written(&entry);
            return inner.write_here(vec![entry], json).await.and_then(only);
        }
        inner.propose_anywhere(entry).await
    }
}

impl Inner {
    async fn propose_anywhere(self: &Arc<Self>, mut entry: Entry) -> Result<Vec<Outcome>, ProposeError> {
        let mut search = self.find_leader(LIMIT);
        let mut ticket = None;
        if !self.view.borrow().leads {
            ticket = Some(self.number(&mut entry, &search).await?);
        }
        let named = !entry.request_id.is_empty();
        let mut json = written(&entry);
        let mut entry = Some(entry);
        let mut uncertain = false;
        loop {
            let target = search.target();
            if ticket.is_none() && matches!(target, Target::There(_)) {
                let mut unnumbered = entry.take().unwrap_or_else(|| read_back(&json));
                let taken = self.number(&mut unnumbered, &search).await;
                ticket =
                    Some(taken.map_err(|error| if uncertain { ProposeError::Uncertain } else { error })?);
                json = written(&unnumbered);
            }
            let attempt = match (target, &ticket) {
                (Target::Here, _) => {
                    let limit = search.left().min(ATTEMPT_LIMIT);
                    let entry = entry.take().unwrap_or_else(|| read_back(&json));
                    let write = timeout(limit, self.write_here(vec![entry], json.clone()));
                    let written = write.await.unwrap_or(Err(ProposeError::Uncertain));
                    written.and_then(only)
                }
                (Target::There(member), Some(ticket)) => {
                    self.forward(member, json.clone(), ticket, &search).await
                }
                (Target::There(_) | Target::Nobody, _) => Err(ProposeError::NotLeader { leader: None }),
            };
            match attempt {
                Err(ProposeError::NotLeader { leader }) => search.hint(leader),
                Err(ProposeError::Uncertain) if named || ticket.is_some() => uncertain = true,
                other => return other,
            }
            if !search.again().await {
                return Err(match self.stopped_why() {
                    Some(stopped) => stopped,
                    None if uncertain => ProposeError::Uncertain,
                    None => ProposeError::NotLeader {
                        leader: search.leader(),
                    },
                });
            }
        }
    }

    /// Numbers an entry for forwarding: messages may be lost or duplicated.
    async fn number(&self, entry: &mut Entry, search: &LeaderSearch) -> Result<Ticket, ProposeError> {
        let ticket = timeout(search.left(), self.sending.ticket()).await;
        let ticket = ticket.map_err(|_| ProposeError::NotLeader {
            leader: search.leader(),
        })?;
        entry.sent = Some(ticket.sent());
        Ok(ticket)
    }

    /// Forwards an entry in a batch. The outcomes are known once this server applies the entry, whichever leader commits
    /// it.
    async fn forward(
        self: &Arc<Self>,
        to: Member,
        json: Bytes,
        ticket: &Ticket,
        search: &LeaderSearch,
    ) -> Result<Vec<Outcome>, ProposeError> {
        self.check_size(json.len())?;
        let mut wait = self.shared.awaited().wait_for(ticket.number());
        let (answer, taken) = oneshot::channel();
        let queue = self.queue_to(to.id);
        let parcel = QueuedEntry { to, json, answer };
        let sent = async {
            queue.send(parcel).await.map_err(|_| ProposeError::Stopped)?;
            let refused = async {
                match taken.await {
                    Ok(Ok(())) => std::future::pending().await,
                    Ok(Err(why)) => why,
                    Err(_) => ProposeError::Stopped,
                }
            };
            tokio::select! {
                biased;
                outcomes = wait.outcomes() => outcomes.ok_or(ProposeError::Stopped),
                why = refused => Err(why),
            }
        };
        let limit = search.left().min(ATTEMPT_LIMIT);
        timeout(limit, sent).await.unwrap_or(Err(ProposeError::Uncertain))
    }

    /// Writes a batch of entries that another server forwarded.
    pub(crate) async fn propose_here(&self, json: &Bytes) -> Result<(), ProposeError> {
        let (Ok(entries), [b'[', .., b']']) = (serde_json::from_slice::<Vec<Entry>>(json), &json[..]) else {
            return Err(ProposeError::Uncertain);
        };
        if entries.is_empty() {
            return Ok(());
        }
        let inside = json.slice(1..json.len() - 1);
        let written = timeout(ATTEMPT_LIMIT, self.write_here(entries, inside)).await;
        written.unwrap_or(Err(ProposeError::Uncertain)).map(drop)
    }

    /// Writes to this server's own log as the leader, batched with concurrent proposals.
    async fn write_here(&self, entries: Vec<Entry>, json: Bytes) -> Written {
        if entries.len() == 1 {
            self.check_size(json.len())?;
        }
        let (answer, written) = oneshot::channel();
        let proposal = Proposal {
            entries,
            json,
            answer,
        };
        let stopped = || self.stopped_why().unwrap_or(ProposeError::Stopped);
        self.queues.own().send(proposal).await.map_err(|_| stopped())?;
        written.await.map_err(|_| stopped())?
    }

    /// Writes to this server's own log as the leader.
    pub(crate) async fn write_command(&self, command: Command) -> Written {
        self.check_free_space(command.json().len())?;
        self.raft
            .client_write(command)
            .await
            .map(|response| response.data)
            .map_err(|error| self.propose_error(error))
    }

    fn check_size(&self, bytes: usize) -> Result<(), ProposeError> {
        let max = self.config.entry_bytes_max;
        if bytes > max {
            return Err(ProposeError::TooLarge { bytes, max });
        }
        Ok(())
    }

    fn check_free_space(&self, bytes: usize) -> Result<(), ProposeError> {
        let config = &self.config;
        let needed = config.free_bytes_min;
        match space::free_bytes(&config.dir) {
            Some(free) if needed > 0 && free < needed + bytes as u64 => {
                self.short_of_space.notify_one();
                Err(ProposeError::NoSpace { free, needed })
            }
            _ => Ok(()),
        }
    }

    fn propose_error(&self, error: RaftError<Types, ClientWriteError<Types>>) -> ProposeError {
        match error {
            RaftError::APIError(ClientWriteError::ForwardToLeader(forward)) => ProposeError::NotLeader {
                leader: forward.leader_id,
            },
            RaftError::APIError(_) => ProposeError::Uncertain,
            RaftError::Fatal(fatal) => self
                .why_stopped(&fatal)
                .map_or(ProposeError::Stopped, ProposeError::Storage),
        }
    }

    /// `None` while the store runs.
    fn stopped_why(&self) -> Option<ProposeError> {
        if let Some(why) = self.failure.borrow().clone() {
            return Some(ProposeError::Storage(why));
        }
        self.leads.has_changed().is_err().then_some(ProposeError::Stopped)
    }
}

fn only(outcomes: Vec<Vec<Outcome>>) -> Result<Vec<Outcome>, ProposeError> {
    outcomes.into_iter().next().ok_or(ProposeError::Uncertain)
}

fn read_back(json: &Bytes) -> Entry {
    serde_json::from_slice(json).expect("it was written a moment ago")
}

fn written(entry: &Entry) -> Bytes {
    let mut json = Vec::with_capacity(skep_api::USUAL_JSON_BYTES);
    serde_json::to_writer(&mut json, entry).expect("entries hold nothing that JSON cannot hold");
    json.into()
}
