//! Ends connections to UDP endpoints that have gone, and those that policies no longer allow.
//!
//! A sweep reads the whole conntrack table, which can take seconds on a busy node. It has its own task because rule changes
//! must not wait for it: a terminating pod gets SIGTERM after 2 s, whether or not it has left the rules.

use std::{
    sync::{Arc, RwLock},
    time::Duration,
};

use futures::FutureExt;
use skep_net_kernel::Stale;
use skep_net_plan::Planner;
use skep_sys::RwLocked;

use super::Network;

const DEBOUNCE: Duration = Duration::from_millis(500);
const UDP: u8 = 17;

/// Runs for ever. A change during a sweep causes another.
pub(crate) async fn sweep_connections(network: Arc<Network>) {
    let network = &network;
    loop {
        network.rules_changed.notified().await;
        tokio::time::sleep(DEBOUNCE).await;
        // This sweep also covers the changes during the debounce.
        network.rules_changed.notified().now_or_never();
        if let Err(error) = network
            .dataplane
            .forget_connections(stale(&network.planner))
            .await
        {
            let error = &error as &dyn std::error::Error;
            tracing::warn!(error, "cannot delete stale conntrack entries");
        }
    }
}

fn stale(planner: &Arc<RwLock<Planner>>) -> Vec<Stale> {
    let services = Arc::clone(planner);
    let policies = Arc::clone(planner);
    vec![
        Stale::Udp(Box::new(move |frontend, endpoint| {
            fails(&services, |planner| planner.serves(frontend, endpoint, UDP))
        })),
        Stale::Refused(Box::new(move |client, server, protocol| {
            fails(&policies, |planner| planner.allows(client, server, protocol))
        })),
    ]
}

/// Locks for one connection at a time, so the manager may replace the planner in between. An empty one ends nothing.
fn fails(planner: &RwLock<Planner>, check: impl FnOnce(&Planner) -> bool) -> bool {
    let planner = planner.read_locked();
    planner.facts().is_complete() && !check(&planner)
}
