//! The node's part in load balancing: announces addresses of AddressPools, and answers the health checks of balancers outside
//! of the cluster.
//!
//! [`skep_net_plan::balancer`] decides which node announces an address; the nodes exchange heartbeats over UDP.

mod addresses;
mod announcer;
mod health;
mod heartbeats;

use std::{
    collections::BTreeSet,
    net::{IpAddr, Ipv4Addr},
    sync::{Arc, Mutex},
    time::Duration,
};

use skep_net_plan::balancer::watches;
use skep_pki::{Bundle, Credentials, KeyPairFile, Tls};
use skep_sys::Locked;
use tokio::{sync::watch, time::Instant};

use self::announcer::Announcer;
use crate::{Certificate, Report, node::Node};

/// The interval at which changes of the network's facts are looked at.
const REFRESH_INTERVAL: Duration = Duration::from_millis(100);

pub(crate) struct Balancer {
    node: Arc<Node>,
    /// Empty on a machine without certificates, which is a cluster of its own.
    tls: Tls,
    announced: Mutex<Vec<IpAddr>>,
    unreachable: Mutex<BTreeSet<String>>,
}

impl Balancer {
    pub(crate) fn new(node: Arc<Node>) -> Self {
        Self {
            node,
            tls: Tls::default(),
            announced: Mutex::default(),
            unreachable: Mutex::default(),
        }
    }

    /// Never returns.
    pub(crate) async fn run(&self) {
        tokio::join!(self.announce(), health::serve(&self.node));
    }

    pub(crate) fn set_credentials(&self, pem: &Certificate) {
        let replace = || {
            let key = KeyPairFile::from_pem(&pem.key)?;
            let bundle = Bundle::from_pem(&pem.bundle)?;
            self.tls.replace(Credentials::new(key, &pem.chain, bundle)?)
        };
        if let Err(error) = replace() {
            tracing::warn!(%error, "cannot use the node's credentials for heartbeats");
        }
    }

    pub(crate) fn set_unreachable(&self, nodes: BTreeSet<String>) {
        *self.unreachable.locked() = nodes;
    }

    pub(crate) fn announced(&self) -> Vec<IpAddr> {
        self.announced.locked().clone()
    }

    /// Goes on announcing the addresses of a predecessor, without an election. To be called before [`Self::run`].
    pub(crate) fn resume(&self, addresses: Vec<IpAddr>) {
        *self.announced.locked() = addresses;
    }

    /// True if the cluster has neither an address to announce nor a health check to answer.
    pub(crate) fn is_idle(&self) -> bool {
        let known = self.node.known();
        watches(&known.facts).is_empty() && health::wanted(&known.facts).is_empty()
    }

    fn set_announced(&self, addresses: Vec<IpAddr>) {
        self.announced.locked().clone_from(&addresses);
        self.node.report(Report::Announced(addresses));
    }

    /// Starts over when the node's address changes: sockets are bound to it, and elections depend on it.
    async fn announce(&self) {
        let mut state = self.node.state.subscribe();
        loop {
            let own = self.node.state().readiness.address;
            let differs = async {
                state
                    .wait_for(|state| state.readiness.address != own)
                    .await
                    .is_ok()
            };
            tokio::select! {
                biased;
                _ = differs => self.set_announced(Vec::new()),
                () = Announcer::new(self, own.unwrap_or(Ipv4Addr::UNSPECIFIED.into())).run() => return,
            }
        }
    }
}

/// Waits until the network's facts have changed since they were looked at.
async fn change(known: &mut watch::Receiver<()>, last_refresh: Instant) {
    tokio::time::sleep_until(last_refresh + REFRESH_INTERVAL).await;
    // The sender lives as long as the process.
    drop(known.changed().await);
}
