//! The servers of a cluster.

use std::time::Duration;

use serde::{Deserialize, Serialize};

/// A server of the cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Member {
    /// Unique number. Never reused, not even by the same machine after its directory was emptied.
    pub id: u64,
    /// Name, for people. A promoted learner replaces an unreachable voter of the same name.
    pub name: String,
    /// Address for the other servers, as `host:port`; empty for a single server.
    pub address: String,
}

/// A server's role in Raft.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Role {
    /// Votes, and can become leader.
    Voter,
    /// Receives the log, but does not count for the quorum.
    Learner,
}

/// A server and its replication status.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct MemberStatus {
    /// The server.
    pub member: Member,
    /// Its role.
    pub role: Role,
    /// True for the leader.
    pub leads: bool,
    /// Log entries that the server lacks, as last reported to the leader. `None` if the leader has had no response from it
    /// lately, or this server cannot reach the leader.
    pub reached: Option<u64>,
    /// For how long the server has lacked entries of the leader without making progress, from 5 s on. `None` if it keeps up or is
    /// unreachable, and if the leader is of release 1.0.0.
    // Older servers cannot read a further field here: `peers::message` sends it behind the reply.
    #[serde(skip)]
    pub stalled: Option<Duration>,
}

/// Name and address of a server in the log.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct NodeInfo {
    #[serde(default)]
    pub(crate) name: String,
    pub(crate) addr: String,
}

impl Member {
    /// A server with this number, name and address (`host:port`).
    pub fn new(id: u64, name: impl Into<String>, address: impl Into<String>) -> Self {
        Self {
            id,
            name: name.into(),
            address: address.into(),
        }
    }

    pub(crate) fn at(id: u64, node_info: &NodeInfo) -> Self {
        Self::new(id, &node_info.name, &node_info.addr)
    }

    pub(crate) fn node_info(&self) -> NodeInfo {
        NodeInfo {
            name: self.name.clone(),
            addr: self.address.clone(),
        }
    }
}
