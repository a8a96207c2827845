//! Handles requests from other servers.

use std::{sync::Arc, time::Duration};

use bytes::Bytes;
use openraft::{Snapshot, async_runtime::watch::WatchReceiver, errors::RaftError};

use super::{
    Envelope, Incoming, Manage,
    incoming::Progress,
    message::{self, AppendReply, Chunk, ChunkReply, Reply, Request},
};
use crate::{
    blocking::blocking,
    directory::Origin,
    leadership::describe,
    machine::Raft,
    raft::{Types, Vote},
    store::Inner,
};

/// Timeout for passing a new address on to the leader.
const RELAY_LIMIT: Duration = Duration::from_secs(2);

impl Inner {
    /// Handles a message; errors are part of the answer.
    pub(crate) async fn answer(self: &Arc<Self>, from: u64, message: &[u8]) -> Bytes {
        let reply = match message::decode(message) {
            Ok((envelope, request)) => self.answer_request(from, envelope, request).await,
            Err(why) => Err(why),
        };
        let reply = reply.unwrap_or_else(|why| {
            tracing::debug!(from, why, "a message was refused");
            Reply::Refused(format!("server {} refuses: {why}", self.config.member.id))
        });
        message::encode_reply(&Envelope::new(&self.identity, from), &reply)
    }

    async fn answer_request(
        self: &Arc<Self>,
        from: u64,
        envelope: Envelope,
        request: Request,
    ) -> Result<Reply, String> {
        if envelope.to != self.config.member.id {
            return Err(format!("it is not server {}", envelope.to));
        }
        let joins = matches!(request, Request::Append(_) | Request::Snapshot(_));
        self.check_origin(from, envelope.origin, joins).await?;
        if joins {
            self.check_not_forked(from)?;
        }
        if let Request::Vote(vote) | Request::PreVote(vote) = &request {
            self.check_not_forked(from)?;
            self.peers.commit_floor.check_candidate(vote.last_log_id)?;
        }
        match request {
            Request::Append(request) => {
                self.peers.commit_floor.raise(request.leader_commit);
                let last = request.last_log_id();
                let result = self.raft.append_entries(request).await.map_err(why)?;
                Ok(Reply::Append(AppendReply::new(&result, last)))
            }
            Request::Vote(candidacy) => {
                let request = candidacy.into_request(self.own_vote());
                self.raft.vote(request).await.map(Reply::Vote).map_err(why)
            }
            Request::PreVote(candidacy) => {
                let request = candidacy.into_request(self.own_vote());
                self.raft.pre_vote(request).await.map(Reply::Vote).map_err(why)
            }
            Request::TransferLeader(request) => {
                let response = self.raft.handle_transfer_leader(request).await;
                response
                    .map(Reply::TransferLeader)
                    .map_err(|fatal| describe(&fatal))
            }
            Request::Snapshot(chunk) => take_chunk(&self.raft, &self.incoming, chunk)
                .await
                .map(Reply::Snapshot),
            Request::Propose(json) => {
                self.check_member(from)?;
                Ok(Reply::Propose(self.propose_here(&json).await))
            }
            Request::ReadIndex => {
                self.check_member(from)?;
                Ok(Reply::ReadIndex(self.read_index_here().await))
            }
            Request::Manage(manage) => {
                self.check_member(from)?;
                Ok(Reply::Manage(self.answer_manage(from, manage).await))
            }
            Request::Greet(member) if member.id == from => {
                self.check_member(from)?;
                Ok(self.answer_greeting(member).await)
            }
            Request::Greet(_) => Err("a server states only its own address".to_owned()),
            Request::Who => Ok(Reply::Who(self.config.member.clone())),
        }
    }

    fn own_vote(&self) -> Vote {
        self.raft.metrics().borrow_watched().vote
    }

    async fn answer_manage(
        self: &Arc<Self>,
        from: u64,
        manage: Manage,
    ) -> Result<Vec<crate::MemberStatus>, crate::MembershipError> {
        // A server that has moved cannot ask a leader that joined while it was away, and that leader cannot reach it. Only its own
        // request is relayed, so none goes in a circle.
        let is_own_address = matches!(&manage, Manage::Update(member) if member.id == from);
        let leader = self.view.borrow().leader;
        let relays =
            is_own_address && leader.is_some_and(|leader| leader != self.config.member.id && leader != from);
        // Spawned, so that it completes even if the caller disconnects.
        let inner = self.clone();
        let work = tokio::spawn(async move {
            if relays {
                inner.manage(manage, RELAY_LIMIT).await
            } else {
                inner.manage_here(manage).await
            }
        });
        work.await.unwrap_or(Err(crate::MembershipError::Stopped))
    }

    /// A server without a cluster joins that of the first leader that sends it log entries; any other accepts only its own
    /// cluster.
    async fn check_origin(
        self: &Arc<Self>,
        from: u64,
        origin: Option<Origin>,
        joins: bool,
    ) -> Result<(), String> {
        let theirs = origin.ok_or_else(|| format!("server {from} has not joined yet"))?;
        if self.identity.origin().is_none() && !joins {
            return Err("it has not joined yet".to_owned());
        }
        if self.identity.origin().is_none() {
            let identity = self.identity.clone();
            let theirs = theirs.clone();
            let adopted = blocking(move || identity.adopt(&theirs)).await;
            adopted
                .map_err(|error| error.to_string())?
                .map_err(|error| error.to_string())?;
        }
        match self.identity.origin() {
            Some(ours) if *ours == theirs => Ok(()),
            Some(ours) if ours.cluster_id == theirs.cluster_id => Err(format!(
                "the cluster was recovered without one of us: on the server that was left behind, {} or {from}, move `server` and `member.json` out of the data directory, and join again",
                self.config.member.id
            )),
            Some(ours) => Err(format!(
                "server {from} belongs to cluster {}, this one to cluster {}",
                theirs.cluster_id, ours.cluster_id
            )),
            None => Err("this server is shut down".to_owned()),
        }
    }

    fn check_member(&self, from: u64) -> Result<(), String> {
        if self.view.borrow().member(from).is_none() {
            return Err(format!("server {from} is not a member of this cluster"));
        }
        Ok(())
    }
}

async fn take_chunk(raft: &Raft, incoming: &Incoming, chunk: Chunk) -> Result<ChunkReply, String> {
    let vote = chunk.vote;
    let progress = incoming.take(chunk).await.map_err(|error| error.to_string())?;
    let snapshot = match progress {
        Progress::Reply(reply) => return Ok(reply),
        Progress::Complete(snapshot) => *snapshot,
    };
    let (head, _) = snapshot.contents.as_deref().ok_or("the snapshot was not read")?;
    let meta = head.meta.clone();
    let path = snapshot.path.clone();
    let installed = raft
        .install_full_snapshot(vote, Snapshot { meta, snapshot })
        .await;
    // The file still exists if it was not needed.
    blocking(move || std::fs::remove_file(&path).ok()).await.ok();
    installed
        .map(|response| ChunkReply::Installed(response.vote))
        .map_err(|fatal| describe(&fatal))
}

fn why(error: RaftError<Types>) -> String {
    match error {
        RaftError::Fatal(fatal) => describe(&fatal),
        RaftError::APIError(never) => match never {},
    }
}

impl Inner {
    /// Refuses the log and the elections of others while this server leads as the only voter. Then its directory is from before they
    /// joined, and it has committed entries of its own in the place of theirs: neither log may replace the other.
    fn check_not_forked(&self, from: u64) -> Result<(), String> {
        let is_alone = {
            let view = self.view.borrow();
            view.leads && view.voters().count() == 1
        };
        if !is_alone || self.shared.was_removed(from) {
            return Ok(());
        }
        let why = format!(
            "the directory of server {} is from before server {from} joined: move `server` and `member.json` out of its data directory, and join again",
            self.config.member.id
        );
        self.fork_reported.call_once(|| tracing::error!("{why}"));
        Err(why)
    }
}
