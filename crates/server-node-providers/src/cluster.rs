//! The interface through which provisioning reads and writes the cluster.

use serde::Serialize;
use skep_api::{Node, NodePool, Time};

use crate::ProviderError;

/// The cluster, as the provisioner of one pool sees it.
#[async_trait::async_trait]
pub trait Cluster: Send + Sync {
    /// The wall clock.
    fn now(&self) -> Time;

    /// The pool, read linearizably.
    async fn pool(&self) -> Result<NodePool, ProviderError>;

    /// Writes the pool's status; false if the pool has changed since it was read.
    async fn write(&self, pool: NodePool) -> Result<bool, ProviderError>;

    /// The node with this name or provider id.
    fn node(&self, id: &str) -> Option<Node>;

    /// A new token for so many agents; `None` for a server that no machine can join.
    async fn join(&self, uses: u32, lifetime_seconds: u64) -> Result<Option<Join>, ProviderError>;

    /// Removes the node of a deleted machine, and revokes its certificate.
    async fn remove_node(&self, name: &str) -> Result<(), ProviderError>;
}

/// The parameters with which an agent joins.
#[derive(Clone, Serialize)]
pub struct Join {
    /// `host:port`.
    pub servers: Vec<String>,
    /// A join token.
    pub token: String,
}
