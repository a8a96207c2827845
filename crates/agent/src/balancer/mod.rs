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
use crate::{membership::Membership, shared::Shared};

/// The interval at which changes of the network's facts are looked at.
const LOOK_EVERY: Duration = Duration::from_millis(100);

/// Runs as long as the agent.
pub(crate) async fn run(shared: Arc<Shared>, membership: Option<Arc<Membership>>) {
    tokio::join!(announce(&shared, membership), health::serve(Arc::clone(&shared)));
}

/// Starts over when the node's address changes: sockets are bound to it, and elections depend on it.
async fn announce(shared: &Arc<Shared>, membership: Option<Arc<Membership>>) {
    loop {
        let own = shared.machine.address();
        let announcer = Announcer::new(
            Arc::clone(shared),
            membership.clone(),
            own.unwrap_or(Ipv4Addr::UNSPECIFIED),
        );
        tokio::select! {
            biased;
            () = shared.machine.address_differs(own) => shared.set_announced(Vec::new()),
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
