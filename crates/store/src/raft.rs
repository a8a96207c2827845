//! The type parameters of the consensus library.

use std::{
    fmt,
    sync::{Arc, Mutex},
};

use openraft::{impls::leader_id_std::LeaderId, type_config::alias};
use serde::{Deserialize, Deserializer, Serialize, Serializer, de};
use skep_state::{Entry, Outcome, TooNew};
use skep_sys::Locked;

use crate::{member::NodeInfo, pace::PacedRuntime};

openraft::declare_raft_types!(
    pub(crate) Types:
        D = Command,
        R = Vec<Vec<Outcome>>,
        Node = NodeInfo,
        LeaderId = LeaderId<u64, u64>,
        AsyncRuntime = PacedRuntime,
);

pub(crate) type LogId = alias::LogIdOf<Types>;
pub(crate) type Vote = alias::VoteOf<Types>;
pub(crate) type LogEntry = alias::EntryOf<Types>;
pub(crate) type Payload = alias::PayloadOf<Types>;
pub(crate) type Membership = alias::StoredMembershipOf<Types>;
pub(crate) type Members = openraft::Membership<u64, NodeInfo>;
pub(crate) type SnapshotMeta = alias::SnapshotMetaOf<Types>;

/// The payload of a log entry: a JSON list of entries, or a single one. The proposer's deserialized entries travel along
/// until they are applied, which saves decoding them; the log's cache keeps only the bytes.
#[derive(Clone)]
pub(crate) struct Command {
    json: Arc<[u8]>,
    entries: Arc<Mutex<Option<Vec<Entry>>>>,
}

impl Command {
    pub(crate) fn new(entries: Vec<Entry>, json: Arc<[u8]>) -> Self {
        Self {
            json,
            entries: Arc::new(Mutex::new(Some(entries))),
        }
    }

    /// A command whose entries are decoded when it is applied.
    pub(crate) fn from_json(json: Arc<[u8]>) -> Self {
        Self {
            json,
            entries: Arc::default(),
        }
    }

    pub(crate) fn json(&self) -> &[u8] {
        &self.json
    }

    /// The entries; they are moved out by the first call and decoded by later ones.
    pub(crate) fn take_entries(&self) -> Result<Vec<Entry>, ApplyError> {
        let taken = self.entries.locked().take();
        let entries = match taken {
            Some(entries) => entries,
            None if self.json.first() == Some(&b'[') => serde_json::from_slice(&self.json)?,
            None => vec![serde_json::from_slice(&self.json)?],
        };
        entries.iter().try_for_each(Entry::check)?;
        Ok(entries)
    }
}

/// Why this program cannot apply an entry of the log. It has to stop: its state would diverge from the cluster's.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ApplyError {
    #[error("an entry of the log cannot be read: {0}")]
    Unreadable(#[from] serde_json::Error),
    #[error(transparent)]
    TooNew(#[from] TooNew),
}

impl Serialize for Command {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_bytes(&self.json)
    }
}

impl<'de> Deserialize<'de> for Command {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_bytes(CommandVisitor)
    }
}

struct CommandVisitor;

impl de::Visitor<'_> for CommandVisitor {
    type Value = Command;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("the bytes of an entry")
    }

    fn visit_bytes<E: de::Error>(self, json: &[u8]) -> Result<Command, E> {
        Ok(Command::from_json(json.into()))
    }
}

impl fmt::Debug for Command {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Command({} bytes)", self.json.len())
    }
}

impl fmt::Display for Command {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(self, f)
    }
}

/// The id of the entry that the leader of `term` logged at `index`.
pub(crate) fn log_id(term: u64, index: u64) -> LogId {
    LogId::new(alias::CommittedLeaderIdOf::<Types>::new(term), index)
}
