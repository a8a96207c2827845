//! Simulates the store alone: servers crash and return, the network is partitioned, slow and lossy, disks are slow, members
//! and leaders change, while clients read, write and watch.

mod chaos;
mod clients;
mod history;
mod invariants;
mod servers;

use std::{
    path::Path,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering::Relaxed},
    },
    time::Duration,
};

use chaos::Chaos;
use clients::{Clients, REGISTERS};
use invariants::{linearizable, no_write_lost, one_leader_a_term, watch_order};
use skep_state::Change;
use skep_store::Store;
use skep_test_kit::config_map;
use skep_test_net::Servers;
use tokio::sync::RwLock;

use crate::{
    hermetic, random,
    world::{entry, until},
};

/// Duration of the phase with failures.
const FAULT_PHASE: Duration = Duration::from_secs(20);

/// The fewest successful calls of a run.
const DONE_MIN: usize = 20;

/// The servers, shared by clients and failures.
type Shared = Arc<RwLock<Servers>>;

/// Runs a seed; returns its statistics.
pub(crate) async fn run(root: &Path) -> String {
    let count = if random::permille(250) { 5 } else { 3 };
    let servers = servers::start(count, root).await;
    prepare(&servers.store(1)).await;
    let from = servers.store(1).state().revision();
    let servers: Shared = Arc::new(RwLock::new(servers));
    let stop = Arc::new(AtomicBool::new(false));

    let leaders = tokio::spawn(one_leader_a_term::observe(servers.clone(), stop.clone()));
    let watchers = watch_order::observe(&servers, from, &stop);
    let clients = Clients::start(&servers, &stop);
    let mut chaos = Chaos::new(servers.clone(), count);
    chaos.take_image().await;
    chaos.inject_faults(FAULT_PHASE).await;
    chaos.heal_all().await;
    chaos.restore_image().await;
    // Some seeds leave no quorum for most of the fault phase, and a short history proves little.
    until("enough calls have succeeded", async || clients.done() >= DONE_MIN).await;
    stop.store(true, Relaxed);

    let history = clients.finish().await;
    let mut servers = servers.write().await;
    servers::settle(&mut servers).await;
    let summary = format!(
        "{count} servers, {:.1} s, {} messages; {}; {}",
        hermetic::elapsed().as_secs_f64(),
        servers.net.messages(),
        history.summary(),
        chaos.summary()
    );
    one_leader_a_term::check(leaders.await.unwrap(), &summary);
    for store in servers.stores() {
        no_write_lost::check(&history, store.server_id(), &store.state(), &summary);
    }
    linearizable::check(&history, &summary);
    watch_order::check(watchers, &servers, from, &summary).await;
    summary
}

async fn prepare(store: &Store) {
    let registers =
        (0..REGISTERS).map(|number| Change::create(config_map(&format!("r{number}")).data("v", "0")));
    for outcome in store.propose(entry("", registers)).await.unwrap() {
        outcome.unwrap();
    }
}
