//! Requests to the other servers, and the answers to theirs.

mod incoming;
mod measured;
pub(crate) mod message;
mod network;
mod serve;
mod yielding;

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex, RwLock},
    time::Duration,
};

use futures::FutureExt;
pub(crate) use incoming::Incoming;
pub(crate) use message::{Envelope, Manage, Reply, Request};
pub(crate) use network::Network;
use skep_sys::{Locked, RwLocked};

use self::measured::Measured;
use crate::{
    Lane, Member, Transport, TransportError,
    identity::StoreIdentity,
    pace::{Delay, Pace},
    reversion::CommitFloor,
    stalls::Stalls,
};

/// Sends requests to the other servers, by their numbers.
pub(crate) struct Peers {
    identity: Arc<StoreIdentity>,
    transport: Option<Arc<dyn Transport>>,
    /// The last known members; a server may have moved since a connection to it was opened.
    known: RwLock<BTreeMap<u64, Member>>,
    /// Present addresses that the log lacks, by the server's number and its address in the log.
    moved: RwLock<BTreeMap<u64, (String, String)>>,
    pub(crate) pace: Arc<Pace>,
    pub(crate) stalls: Mutex<Stalls>,
    pub(crate) commit_floor: CommitFloor,
    /// The ids of the directories from which the servers answered.
    marks: Mutex<BTreeMap<u64, u64>>,
}

/// Why a request to another server failed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum RpcError {
    /// The request was not delivered.
    #[error("{0}")]
    Unreachable(String),
    /// The server refused it; it had no effect.
    #[error("{0}")]
    Refused(String),
    /// The request may or may not have taken effect.
    #[error("{0}")]
    Lost(String),
    #[error("it does not answer in time")]
    TimedOut,
}

impl Peers {
    pub(crate) fn new(
        identity: Arc<StoreIdentity>,
        transport: Option<Arc<dyn Transport>>,
        pace: Arc<Pace>,
    ) -> Self {
        Self {
            identity,
            transport,
            known: RwLock::default(),
            moved: RwLock::default(),
            pace,
            stalls: Mutex::default(),
            commit_floor: CommitFloor::default(),
            marks: Mutex::default(),
        }
    }

    /// False if there is no transport.
    pub(crate) fn any(&self) -> bool {
        self.transport.is_some()
    }

    pub(crate) fn learn(&self, members: &[Member]) {
        let known = members.iter().map(|member| (member.id, member.clone())).collect();
        *self.known.write_locked() = known;
        let is_logged =
            |id: u64, address: &str| members.iter().any(|one| one.id == id && one.address == address);
        self.moved
            .write_locked()
            .retain(|id, (logged, _)| is_logged(*id, logged));
    }

    /// Reaches a server at another address until the log has a new one.
    pub(crate) fn redirect(&self, logged: &Member, present: String) {
        let addresses = (logged.address.clone(), present);
        self.moved.write_locked().insert(logged.id, addresses);
    }

    /// The address at which a server of the log is reached.
    pub(crate) fn address_of(&self, logged: &Member) -> String {
        self.moved_to(logged).unwrap_or_else(|| logged.address.clone())
    }

    /// The addresses at which all servers are reached.
    pub(crate) fn addresses(&self) -> Vec<String> {
        let known = self.known.read_locked().clone();
        known.values().map(|member| self.address_of(member)).collect()
    }

    fn moved_to(&self, member: &Member) -> Option<String> {
        let moved = self.moved.read_locked();
        let (logged, present) = moved.get(&member.id)?;
        (*logged == member.address).then(|| present.clone())
    }

    /// The known member with this number.
    pub(crate) fn member(&self, id: u64) -> Option<Member> {
        let known = self.known.read_locked();
        known.get(&id).cloned()
    }

    /// Sends a request and waits for the answer, at most for `limit`.
    pub(crate) async fn call(
        &self,
        to: &Member,
        request: &Request,
        limit: Duration,
    ) -> Result<Reply, RpcError> {
        self.call_on(Lane::Talk, to, request, limit).await
    }

    /// As [`Self::call`], on the given lane.
    pub(crate) async fn call_on(
        &self,
        lane: Lane,
        to: &Member,
        request: &Request,
        limit: Duration,
    ) -> Result<Reply, RpcError> {
        let moved = self
            .moved_to(to)
            .map(|address| Member::new(to.id, &to.name, address));
        self.send(lane, moved.as_ref().unwrap_or(to), request, limit)
            .await
    }

    /// As [`Self::call`], at exactly the given address.
    pub(crate) async fn call_at(
        &self,
        to: &Member,
        request: &Request,
        limit: Duration,
    ) -> Result<Reply, RpcError> {
        self.send(Lane::Talk, to, request, limit).await
    }

    async fn send(
        &self,
        lane: Lane,
        to: &Member,
        request: &Request,
        limit: Duration,
    ) -> Result<Reply, RpcError> {
        let Some(transport) = &self.transport else {
            return Err(RpcError::Unreachable(format!(
                "there is no way to server {}",
                to.id
            )));
        };
        if let Request::Vote(vote) | Request::PreVote(vote) = request {
            let checked = self.commit_floor.check_candidate(vote.last_log_id);
            checked.map_err(RpcError::Refused)?;
        }
        let delay = match request {
            Request::Append(append) if append.entries.is_empty() => Some(Delay::Heartbeat(to.id)),
            Request::Vote(_) | Request::PreVote(_) => Some(Delay::Vote(to.id)),
            _ => None,
        };
        let request = message::encode(&Envelope::new(&self.identity, to.id), request);
        let call = transport.call(to, lane, request, limit);
        let call = match delay {
            Some(delay) => Measured::new(call, self.pace.clone(), delay).left_future(),
            None => call.right_future(),
        };
        let answer = match tokio::time::timeout(limit, call).await {
            Ok(Ok(answer)) => answer,
            Ok(Err(TransportError::Unreachable(why))) => return Err(RpcError::Unreachable(why)),
            Ok(Err(TransportError::Lost(why))) => return Err(RpcError::Lost(why)),
            Ok(Err(TransportError::TimedOut)) | Err(_) => return Err(RpcError::TimedOut),
        };
        match message::decode_reply(&answer) {
            Ok((_, Reply::Refused(why))) => Err(RpcError::Refused(why)),
            Ok((envelope, reply)) => self.check_mark(to.id, envelope.mark).map(|()| reply),
            Err(why) => Err(RpcError::Lost(why)),
        }
    }

    /// A server that returns with an empty directory has lost the entries that it acknowledged and the votes that it cast. It
    /// must not take part under its old number.
    fn check_mark(&self, id: u64, mark: u64) -> Result<(), RpcError> {
        let mut marks = self.marks.locked();
        if *marks.entry(id).or_insert(mark) == mark {
            return Ok(());
        }
        let why = format!(
            "server {id} has lost its directory: remove it, and let it join under a new number with an empty directory"
        );
        tracing::error!(id, "{why}");
        Err(RpcError::Lost(why))
    }
}
