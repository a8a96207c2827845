//! The node's part in load balancing: announces addresses of AddressPools, and answers the health checks of balancers outside
//! of the cluster.
//!
//! [`skep_network::balancer`] decides which node announces an address; the agents of the nodes tell each other by UDP.

mod addresses;
mod announcer;
mod health;
mod heartbeats;

use std::{net::Ipv4Addr, sync::Arc, time::Duration};

use tokio::{sync::watch, time::Instant};

use self::announcer::Announcer;
use super::Network;
use crate::{
    config::AgentConfig,
    membership::Membership,
    node::{Link, Machine, Outbox, PodAddresses},
};

/// The interval at which changes of the network's facts are looked at.
const LOOK_EVERY: Duration = Duration::from_millis(100);

/// The handles used by the load balancer.
pub(crate) struct Handles {
    pub(crate) config: Arc<AgentConfig>,
    pub(crate) machine: Arc<Machine>,
    pub(crate) addresses: Arc<PodAddresses>,
    pub(crate) outbox: Arc<Outbox>,
    pub(crate) link: Arc<Link>,
    pub(crate) network: Arc<Network>,
}

/// Runs as long as the agent.
pub(crate) async fn run(handles: Arc<Handles>, membership: Option<Arc<Membership>>) {
    tokio::join!(
        announce(&handles, membership),
        health::serve(Arc::clone(&handles))
    );
}

/// Starts over when the node's address changes: sockets are bound to it, and elections depend on it.
async fn announce(handles: &Arc<Handles>, membership: Option<Arc<Membership>>) {
    loop {
        let own = handles.machine.address();
        let announcer = Announcer::new(
            Arc::clone(handles),
            membership.clone(),
            own.unwrap_or(Ipv4Addr::UNSPECIFIED),
        );
        tokio::select! {
            biased;
            () = handles.machine.address_differs(own) => handles.addresses.set_announced(Vec::new()),
            () = announcer.run() => return,
        }
    }
}

/// Waits until the network's facts have changed since they were looked at.
async fn change(known: &mut watch::Receiver<u64>, looked: Instant) {
    tokio::time::sleep_until(looked + LOOK_EVERY).await;
    // The sender lives as long as the agent.
    drop(known.changed().await);
}
