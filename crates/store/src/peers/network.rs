//! The consensus library's network interface.

use std::{
    io::{self, Read},
    pin::pin,
    sync::Arc,
    time::Duration,
};

use bytes::Bytes;
use futures::{
    Stream, StreamExt,
    future::{Either, ready, select},
};
use openraft::{
    OptionalSend, RaftNetworkFactory, RaftNetworkV2,
    base::{BoxFuture, BoxStream},
    errors::{NetworkError, RPCError, ReplicationClosed, StreamingError, Timeout, Unreachable},
    network::{RPCOption, RPCTypes},
    raft::{
        AppendEntriesRequest, AppendError, AppendResult, SnapshotResponse, TransferLeaderRequest,
        TransferLeaderResponse, VoteRequest, VoteResponse,
    },
    type_config::alias::SnapshotOf,
};
use skep_sys::Locked;
use tokio::time::Instant;

use super::{
    Peers, Reply, Request, RpcError,
    message::{Chunk, ChunkReply},
    yielding::Yielding,
};
use crate::{
    Lane, Member,
    blocking::blocking,
    member::NodeInfo,
    raft::{Types, Vote},
    snapshot::{self, ClearFile, SnapshotFile},
    vault::Seal,
};

/// Timeout of an append. A follower's disk may be slow; heartbeats are sent separately.
const APPEND_LIMIT: Duration = Duration::from_secs(5);
const PROBE_LIMIT: Duration = Duration::from_secs(1);
/// The longest time that is measured for a vote; the library gives up earlier.
const VOTE_LIMIT: Duration = Duration::from_secs(3);
const CHUNK_LIMIT: Duration = Duration::from_secs(10);
/// Timeout for verifying and installing a snapshot.
const INSTALL_LIMIT: Duration = Duration::from_secs(60);
/// Pipelining: the most appends in flight to a follower, so that new entries and commits do not wait for earlier answers.
const APPENDS_AT_ONCE: usize = 8;
const CHUNK_BYTES: usize = 512 * 1024;

/// Creates connections.
pub(crate) struct Network {
    pub(crate) me: u64,
    pub(crate) peers: Arc<Peers>,
    /// Decrypts the snapshots to send.
    pub(crate) seal: Seal,
}

/// The connection to one server.
pub(crate) struct Peer {
    me: u64,
    peers: Arc<Peers>,
    seal: Seal,
    member: Member,
}

impl RaftNetworkFactory<Types> for Network {
    type Network = Peer;

    async fn new_client(&mut self, target: u64, node_info: &NodeInfo) -> Peer {
        Peer {
            me: self.me,
            peers: self.peers.clone(),
            seal: self.seal.clone(),
            member: Member::at(target, node_info),
        }
    }
}

impl Peer {
    async fn call(
        &self,
        request: &Request,
        action: RPCTypes,
        limit: Duration,
    ) -> Result<Reply, RPCError<Types>> {
        self.call_on(Lane::Talk, request, action, limit).await
    }

    async fn call_on(
        &self,
        lane: Lane,
        request: &Request,
        action: RPCTypes,
        limit: Duration,
    ) -> Result<Reply, RPCError<Types>> {
        let target = self.member.id;
        let member = self.peers.member(target).unwrap_or_else(|| self.member.clone());
        self.peers
            .call_on(lane, &member, request, limit)
            .await
            .map_err(|error| match error {
                RpcError::Unreachable(why) | RpcError::Refused(why) => Unreachable::from_string(why).into(),
                RpcError::Lost(why) => NetworkError::from_string(why).into(),
                RpcError::TimedOut => Timeout {
                    action,
                    id: self.me,
                    target,
                    timeout: limit,
                }
                .into(),
            })
    }

    /// Sends entries; returns how far the follower's log is known to match.
    async fn append(
        &self,
        lane: Lane,
        request: AppendEntriesRequest<Types>,
    ) -> Result<AppendResult<Types>, RPCError<Types>> {
        let limit = if request.entries.is_empty() {
            PROBE_LIMIT
        } else {
            APPEND_LIMIT
        };
        let (prev, last) = (request.prev_log_id, request.last_log_id());
        let request = Request::Append(request);
        match self
            .call_on(lane, &request, RPCTypes::AppendEntries, limit)
            .await?
        {
            Reply::Append(reply) => reply.into_result(prev, last).ok_or_else(nonsense),
            _ => Err(nonsense()),
        }
    }

    /// As [`Self::append`], for one of several pipelined requests.
    async fn append_next(
        &self,
        position: usize,
        request: AppendEntriesRequest<Types>,
    ) -> Result<AppendResult<Types>, RPCError<Types>> {
        let response = self.append(Lane::Log, request).await?;
        if position > 0 && matches!(response, Err(AppendError::Conflict { .. })) {
            // The append overtook its predecessor: nothing is lost, and the missing entries will arrive.
            return Err(NetworkError::from_string("it came before what goes before it").into());
        }
        Ok(response)
    }

    /// Sends a file in chunks; returns the vote of the server that installed it.
    async fn send_file(&self, vote: Vote, mut file: ClearFile) -> Result<Vote, StreamingError<Types>> {
        let transfer = uuid::Uuid::new_v4().as_u64_pair().0;
        let mut offset = 0;
        loop {
            let (bytes, rest) = read_piece(file).await.map_err(|error| {
                NetworkError::from_string(format!("the snapshot cannot be read: {error}"))
            })?;
            file = rest;
            let last = bytes.len() < CHUNK_BYTES;
            let limit = if last { INSTALL_LIMIT } else { CHUNK_LIMIT };
            let len = bytes.len() as u64;
            let chunk = Chunk {
                vote,
                transfer,
                offset,
                bytes,
                last,
            };
            let reply = self
                .call(&Request::Snapshot(chunk), RPCTypes::InstallSnapshot, limit)
                .await?;
            match reply {
                Reply::Snapshot(ChunkReply::Written) if !last => {
                    offset += len;
                    let mut stalls = self.peers.stalls.locked();
                    stalls.observe_snapshot(self.member.id, offset, Instant::now());
                }
                Reply::Snapshot(ChunkReply::Installed(vote)) => return Ok(vote),
                Reply::Snapshot(_) => {
                    return Err(NetworkError::from_string("the pieces of the snapshot got mixed up").into());
                }
                _ => return Err(StreamingError::from(nonsense())),
            }
        }
    }
}

impl RaftNetworkV2<Types> for Peer {
    type SnapshotData = SnapshotFile;

    async fn append_entries(
        &mut self,
        request: AppendEntriesRequest<Types>,
        _: RPCOption,
    ) -> Result<AppendResult<Types>, RPCError<Types>> {
        self.append(Lane::Talk, request).await
    }

    fn stream_append<'s, S>(
        &'s mut self,
        input: S,
        _: RPCOption,
    ) -> BoxFuture<'s, Result<BoxStream<'s, Result<AppendResult<Types>, RPCError<Types>>>, RPCError<Types>>>
    where
        S: Stream<Item = AppendEntriesRequest<Types>> + OptionalSend + Unpin + 'static,
    {
        let peer = &*self;
        let answers = Yielding::new(input)
            .enumerate()
            .map(move |(position, request)| peer.append_next(position, request))
            .buffered(APPENDS_AT_ONCE);
        Box::pin(ready(Ok(Box::pin(answers) as BoxStream<'s, _>)))
    }

    async fn vote(
        &mut self,
        request: VoteRequest<Types>,
        _: RPCOption,
    ) -> Result<VoteResponse<Types>, RPCError<Types>> {
        match self
            .call(&Request::Vote(request.into()), RPCTypes::Vote, VOTE_LIMIT)
            .await?
        {
            Reply::Vote(response) => Ok(response),
            _ => Err(nonsense()),
        }
    }

    async fn pre_vote(
        &mut self,
        request: VoteRequest<Types>,
        _: RPCOption,
    ) -> Result<VoteResponse<Types>, RPCError<Types>> {
        match self
            .call(&Request::PreVote(request.into()), RPCTypes::Vote, VOTE_LIMIT)
            .await?
        {
            Reply::Vote(response) => Ok(response),
            _ => Err(nonsense()),
        }
    }

    async fn full_snapshot(
        &mut self,
        vote: Vote,
        snapshot: SnapshotOf<Types, SnapshotFile>,
        cancel: impl Future<Output = ReplicationClosed> + OptionalSend + 'static,
        _: RPCOption,
    ) -> Result<SnapshotResponse<Types>, StreamingError<Types>> {
        // An open file stays readable even if a newer snapshot replaces it. It is sent decrypted (inside TLS): each server
        // has an encryption key of its own.
        let file = snapshot::open(&snapshot.snapshot.path, &self.seal)
            .map_err(|error| NetworkError::from_string(format!("the snapshot cannot be read: {error}")))?;
        match select(pin!(self.send_file(vote, file)), pin!(cancel)).await {
            Either::Left((sent, _)) => sent.map(SnapshotResponse::new),
            Either::Right((closed, _)) => Err(closed.into()),
        }
    }

    async fn transfer_leader(
        &mut self,
        request: TransferLeaderRequest<Types>,
        _: RPCOption,
    ) -> Result<TransferLeaderResponse<Types>, RPCError<Types>> {
        let request = Request::TransferLeader(request);
        match self.call(&request, RPCTypes::TransferLeader, VOTE_LIMIT).await? {
            Reply::TransferLeader(response) => Ok(response),
            _ => Err(nonsense()),
        }
    }
}

fn nonsense() -> RPCError<Types> {
    NetworkError::from_string("the answer is to another question").into()
}

/// The next chunk of a file; a shorter one is the last.
async fn read_piece(mut file: ClearFile) -> io::Result<(Bytes, ClearFile)> {
    let read = move || {
        let mut bytes = Vec::with_capacity(CHUNK_BYTES);
        file.by_ref().take(CHUNK_BYTES as u64).read_to_end(&mut bytes)?;
        Ok((bytes.into(), file))
    };
    blocking(read).await?
}
