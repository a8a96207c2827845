//! The settings of the simulated stores, and the wait for their final state.

use std::{path::Path, sync::Arc, time::Duration};

use skep_store::{Store, StoreConfig};
use skep_test_net::{Net, Servers};

use crate::{
    random, trace,
    world::{TIMEOUT, until},
};

/// The number of the server that hands the lead on.
const WITNESS: u64 = 3;

/// A cluster with this number of voters and the namespace `default`.
pub(super) async fn start(count: u64, root: &Path) -> Servers {
    Servers::simulated(count, Net::traced(trace::add), settings, root, TIMEOUT).await
}

/// Waits until all members have the same state, and no other server runs.
pub(super) async fn settle(servers: &mut Servers) {
    until("all servers have the same state", async || {
        stop_non_members(servers).await;
        let states: Vec<_> = servers.stores().iter().map(Store::state).collect();
        // Not the revision alone: entries that change no object are still remembered.
        states.windows(2).all(|pair| pair[0] == pair[1])
    })
    .await;
}

/// Stops servers that turn out to be no members: an interrupted membership change may or may not have taken effect.
async fn stop_non_members(servers: &mut Servers) {
    let leader = servers.leader().await;
    let members = servers.store(leader).members().await;
    for id in servers.up() {
        if members.iter().all(|status| status.member.id != id) {
            servers.crash(id);
        }
    }
}

/// Small limits, so that snapshots occur within seconds, and a disk that is slow now and then.
fn settings(config: StoreConfig) -> StoreConfig {
    StoreConfig {
        snapshot_entries: 150,
        is_witness: config.member.id == WITNESS,
        heartbeat: Duration::from_millis(60),
        disk_delay: Some(Arc::new(|| {
            let micros = if random::permille(20) { 0..200_000 } else { 0..2000 };
            Duration::from_micros(random::range(micros))
        })),
        ..config
    }
}
