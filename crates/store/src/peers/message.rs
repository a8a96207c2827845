//! The messages between servers and their encoding: a version byte, then a compact binary form.

use std::time::Duration;

use bytes::Bytes;
use openraft::raft::{
    AppendEntriesRequest, AppendError, AppendResult, TransferLeaderRequest, TransferLeaderResponse,
    VoteRequest, VoteResponse,
};
use serde::{Deserialize, Serialize, de::DeserializeOwned};

use crate::{
    Member, MemberStatus, MembershipError, ProposeError, ReadError,
    directory::Origin,
    identity::StoreIdentity,
    raft::{LogId, Types, Vote},
};

/// The protocol version, the first byte of every message. Servers with another version are refused with an explanation.
const VERSION: u8 = 4;

/// A request from one server to another.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum Request {
    Append(AppendEntriesRequest<Types>),
    Vote(Candidacy),
    PreVote(Candidacy),
    TransferLeader(TransferLeaderRequest<Types>),
    Snapshot(Chunk),
    /// A JSON list of entries, for the leader.
    Propose(Bytes),
    /// Asks the leader for the index that a linearizable read has to wait for.
    ReadIndex,
    /// A membership change, for the leader.
    Manage(Manage),
    /// Asks for the identity of the answering server. Older versions refuse this request.
    Who,
    /// States the sender's present address, and asks for those of the others. Older versions refuse this request.
    Greet(Member),
}

/// A request for a vote.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Candidacy {
    vote: Vote,
    pub(crate) last_log_id: Option<LogId>,
    /// True if the leader of the term before has asked the candidate to take over.
    is_transfer: bool,
}

impl From<VoteRequest<Types>> for Candidacy {
    fn from(request: VoteRequest<Types>) -> Self {
        Self {
            vote: request.vote,
            last_log_id: request.last_log_id,
            is_transfer: request.leadership_transfer_from.is_some(),
        }
    }
}

impl Candidacy {
    /// The request for a server with this vote. A term has one leader, so the term tells whether that server's has handed over.
    pub(crate) fn into_request(self, own: Vote) -> VoteRequest<Types> {
        let is_next_term = own.leader_id.term.checked_add(1) == Some(self.vote.leader_id.term);
        VoteRequest {
            vote: self.vote,
            last_log_id: self.last_log_id,
            leadership_transfer_from: (self.is_transfer && is_next_term).then_some(own),
        }
    }
}

/// A chunk of a snapshot file.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Chunk {
    /// The vote of the leader that sends it.
    pub(crate) vote: Vote,
    /// Random id of the transfer, the same for all chunks of a file.
    pub(crate) transfer: u64,
    pub(crate) offset: u64,
    pub(crate) bytes: Bytes,
    /// True for the last chunk: the snapshot is complete and can be installed.
    pub(crate) last: bool,
}

/// A change of the members or the leader.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Manage {
    List,
    Add(Member),
    Promote(u64),
    Remove(u64),
    /// A server's new name or address.
    Update(Member),
    Transfer(Option<u64>),
}

/// The answer to a [`Request`].
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum Reply {
    Append(AppendReply),
    Vote(VoteResponse<Types>),
    TransferLeader(TransferLeaderResponse<Types>),
    Snapshot(ChunkReply),
    /// Whether the entries are committed. Every server learns their outcomes when it applies them.
    Propose(Result<(), ProposeError>),
    ReadIndex(Result<u64, ReadError>),
    Manage(Result<Vec<MemberStatus>, MembershipError>),
    /// The request was refused and had no effect; why.
    Refused(String),
    /// The answering server, as it describes itself.
    Who(Member),
    /// The answering server, and the addresses at which it reaches the others.
    Greet(Member, Vec<String>),
}

/// The answer to entries of the log.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum AppendReply {
    Accepted,
    AcceptedUpTo(Option<LogId>),
    /// The follower lacks the entry that comes before them.
    Conflict,
    HigherVote(Vote),
}

impl AppendReply {
    /// The answer to a request whose entries end with `last`.
    pub(crate) fn new(result: &AppendResult<Types>, last: Option<LogId>) -> Self {
        match *result {
            Ok(accepted) if accepted == last => Self::Accepted,
            Ok(accepted) => Self::AcceptedUpTo(accepted),
            Err(AppendError::Conflict { .. }) => Self::Conflict,
            Err(AppendError::HigherVote(vote)) => Self::HigherVote(vote),
        }
    }

    /// The result of a request whose entries follow `prev` and end with `last`. `None` for a conflict with the start of the log.
    pub(crate) fn into_result(self, prev: Option<LogId>, last: Option<LogId>) -> Option<AppendResult<Types>> {
        Some(match self {
            Self::Accepted => Ok(last),
            Self::AcceptedUpTo(accepted) => Ok(accepted),
            Self::Conflict => Err(AppendError::Conflict {
                log_id: prev?,
                hint: None,
            }),
            Self::HigherVote(vote) => Err(AppendError::HigherVote(vote)),
        })
    }
}

/// The answer to a chunk of a snapshot.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum ChunkReply {
    Written,
    /// Chunks are missing or out of order: start again.
    Begin,
    /// The snapshot was installed, or is not needed; with the vote of the answering server.
    Installed(Vote),
}

/// Sender and recipient of a message.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Envelope {
    version: u8,
    /// The sender's cluster; `None` if it has not joined yet.
    pub(crate) origin: Option<Origin>,
    /// The number of the intended recipient: another server may have taken over its address.
    pub(crate) to: u64,
    /// Random id of the sender's directory: a server that lost its directory has also lost its log and vote.
    pub(crate) mark: u64,
}

impl Envelope {
    pub(crate) fn new(identity: &StoreIdentity, to: u64) -> Self {
        Self {
            version: VERSION,
            origin: identity.origin().cloned(),
            to,
            mark: identity.mark(),
        }
    }
}

/// Encodes a message.
pub(crate) fn encode(envelope: &Envelope, body: &impl Serialize) -> Bytes {
    let bytes = postcard::to_vec(&(envelope, body)).expect("messages hold nothing that cannot be written");
    bytes.into()
}

/// Encodes a reply. The stalls of a list of members follow it as a trailer, which servers of release 1.0.0 ignore.
pub(crate) fn encode_reply(envelope: &Envelope, reply: &Reply) -> Bytes {
    let Reply::Manage(Ok(members)) = reply else {
        return encode(envelope, reply);
    };
    let stalls = Vec::from_iter(members.iter().map(|status| status.stalled));
    encode(envelope, &(reply, stalls))
}

/// As [`decode`], for a reply with or without its trailer.
pub(crate) fn decode_reply(bytes: &[u8]) -> Result<(Envelope, Reply), String> {
    let (envelope, mut reply) = decode(bytes)?;
    if let Reply::Manage(Ok(members)) = &mut reply
        && let Ok((_, (_, stalls))) = decode::<(Reply, Vec<Option<Duration>>)>(bytes)
    {
        for (status, stalled) in members.iter_mut().zip(stalls) {
            status.stalled = stalled;
        }
    }
    Ok((envelope, reply))
}

/// Decodes a message, and ignores any bytes behind it.
///
/// # Errors
/// The text is returned to the sender.
pub(crate) fn decode<T: DeserializeOwned>(bytes: &[u8]) -> Result<(Envelope, T), String> {
    match bytes.first() {
        None => Err("the message is empty".to_owned()),
        Some(&VERSION) => {
            postcard::from_bytes(bytes).map_err(|error| format!("the message cannot be read: {error}"))
        }
        Some(other) => Err(format!(
            "the message is of version {other}, and this server knows version {VERSION} alone: run the same version of skep everywhere"
        )),
    }
}

#[cfg(test)]
mod tests {
    use openraft::entry::RaftEntry;
    use proptest::prelude::*;

    use super::*;
    use crate::raft::{Command, LogEntry, log_id};

    fn envelope() -> Envelope {
        let origin = Origin {
            cluster_id: "c".to_owned(),
            lineage: "l".to_owned(),
        };
        Envelope {
            version: VERSION,
            origin: Some(origin),
            to: 3,
            mark: 7,
        }
    }

    fn append() -> Request {
        let entry = LogEntry::new(
            log_id(3, 8),
            openraft::EntryPayload::Normal(Command::from_json(br#"{"x":1}"#.as_slice().into())),
        );
        Request::Append(AppendEntriesRequest {
            vote: Vote::new_committed(3, 2),
            prev_log_id: Some(log_id(2, 7)),
            entries: vec![entry, LogEntry::new(log_id(3, 9), openraft::EntryPayload::Blank)],
            leader_commit: None,
        })
    }

    #[test]
    fn a_message_is_read_as_it_was_written() {
        let bytes = encode(&envelope(), &append());
        let (envelope, body) = decode::<Request>(&bytes).unwrap();
        assert_eq!(envelope.to, 3);
        assert_eq!(envelope.origin.unwrap().cluster_id, "c");
        let Request::Append(read) = body else {
            panic!("{body:?}")
        };
        assert_eq!(
            (read.vote, read.prev_log_id),
            (Vote::new_committed(3, 2), Some(log_id(2, 7)))
        );
        let openraft::EntryPayload::Normal(command) = &read.entries[0].payload else {
            panic!("{:?}", read.entries)
        };
        assert_eq!(command.json(), br#"{"x":1}"#);
    }

    #[test]
    fn a_list_of_members_is_understood_by_release_1_0_0_and_from_it() {
        // The envelope, `Manage(Ok(..))`, and one voter `b` at `h:1` that lacks 9 entries.
        let released = b"\x04\x01\x01c\x01l\x03\x07\x06\x00\x01\x02\x01b\x03h:1\x00\x00\x01\x09";
        let status = |stalled| MemberStatus {
            member: Member::new(2, "b", "h:1"),
            role: crate::Role::Voter,
            leads: false,
            reached: Some(9),
            stalled,
        };
        let members = |decoded| match decoded {
            Ok((_, Reply::Manage(Ok(members)))) => members,
            other => panic!("{other:?}"),
        };
        let stalled = status(Some(Duration::from_secs(30)));
        let sent = encode_reply(&envelope(), &Reply::Manage(Ok(vec![stalled.clone()])));
        assert!(sent.starts_with(released), "{sent:?}");
        assert_eq!(members(decode(&sent)), [status(None)], "as that release reads it");
        assert_eq!(members(decode_reply(released)), [status(None)]);
        assert_eq!(members(decode_reply(&sent)), [stalled]);
    }

    #[test]
    fn votes_and_appends_keep_the_bytes_of_release_1_0_0() {
        let body = |bytes: Bytes| bytes[encode(&envelope(), &()).len()..].to_vec();
        let request = Request::Vote(transfer().into());
        assert_eq!(
            body(encode(&envelope(), &request)),
            b"\x01\x04\x01\x02\x00\x01\x03\x09\x01"
        );

        let (prev, last) = (Some(log_id(3, 7)), Some(log_id(3, 9)));
        let conflict = AppendError::Conflict {
            log_id: log_id(3, 7),
            hint: None,
        };
        let higher = AppendError::HigherVote(Vote::new(4, 2));
        for (result, bytes) in [
            (Ok(last), b"\x00\x00".as_slice()),
            (Ok(Some(log_id(3, 8))), b"\x00\x01\x01\x03\x08"),
            (Err(conflict), b"\x00\x02"),
            (Err(higher), b"\x00\x03\x04\x01\x02\x00"),
        ] {
            let reply = AppendReply::new(&result, last);
            assert_eq!(body(encode(&envelope(), &Reply::Append(reply.clone()))), bytes);
            assert_eq!(reply.into_result(prev, last), Some(result));
        }
        assert_eq!(AppendReply::Conflict.into_result(None, last), None);
    }

    /// Server 2 takes over from server 1, the leader of term 3.
    fn transfer() -> VoteRequest<Types> {
        VoteRequest {
            vote: Vote::new(4, 2),
            last_log_id: Some(log_id(3, 9)),
            leadership_transfer_from: Some(Vote::new_committed(3, 1)),
        }
    }

    #[test]
    fn a_transfer_overrides_only_the_lease_of_the_leader_that_has_handed_over() {
        let read = |request, own| Candidacy::from(request).into_request(own);
        let leader = Vote::new_committed(3, 1);
        assert_eq!(read(transfer(), leader), transfer());
        for other in [Vote::new_committed(2, 3), Vote::new_committed(4, 3)] {
            assert_eq!(read(transfer(), other).leadership_transfer_from, None);
        }
        let plain = VoteRequest::new(Vote::new(4, 2), None);
        assert_eq!(read(plain.clone(), leader), plain);
    }

    #[test]
    fn another_version_is_refused_by_name() {
        let error = decode::<Request>(&[9, 1, 2]).unwrap_err();
        assert!(error.contains("version 9"), "{error}");
    }

    proptest! {
        #[test]
        fn no_bytes_upset_the_reader(bytes: Vec<u8>) {
            decode::<Request>(&bytes).ok();
            decode_reply(&bytes).ok();
        }

        #[test]
        fn no_damage_upsets_the_reader(at in any::<prop::sample::Index>(), flip in 1u8..) {
            let mut bytes = encode(&envelope(), &append()).to_vec();
            let at = at.index(bytes.len());
            bytes[at] ^= flip;
            decode::<Request>(&bytes).ok();
        }
    }
}
