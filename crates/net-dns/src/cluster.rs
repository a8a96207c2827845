//! The resolver's view of the cluster.

use std::{net::IpAddr, sync::Arc, time::Duration};

use async_trait::async_trait;
use skep_net_plan::{
    dns_config::DnsConfig,
    names::{Answer, NotReady, RecordType},
};

/// Answers queries for cluster names.
#[async_trait]
pub trait Cluster: Send + Sync + 'static {
    /// See [`skep_net_plan::names::Names::lookup`]; `None` for names outside the cluster.
    ///
    /// # Errors
    /// Until the first snapshot of services has arrived.
    fn lookup(&self, client: &Client, name: &str, wanted: RecordType) -> Result<Option<Answer>, NotReady>;

    /// See [`skep_net_plan::names::Names::lookup_in_stack`]; called for names outside the cluster.
    fn lookup_in_stack(&self, client: &Client, name: &str, wanted: RecordType) -> Option<Answer>;

    /// The cluster's name servers and hosts; called for each query that is to be forwarded.
    fn config(&self) -> Option<Arc<DnsConfig>> {
        None
    }

    /// Called before a client receives the addresses of a name outside the cluster; `keep` is their TTL. The answer is sent after
    /// this returns, so that egress policies allow the connection before it is made.
    async fn answered(&self, client: &Client, name: &str, addresses: &[IpAddr], keep: Duration);
}

/// The pod that asks.
#[derive(Clone, Debug)]
pub struct Client {
    /// The pod's namespace.
    pub namespace: String,
    /// Its name.
    pub pod: String,
    /// Its uid.
    pub uid: String,
    /// The search domains that it has besides the cluster's.
    pub searches: Vec<String>,
    /// Its own name servers, for names outside the cluster.
    pub servers: Option<crate::PodServers>,
}
