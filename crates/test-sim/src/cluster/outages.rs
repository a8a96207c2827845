//! Failures of container engines, clocks, and all connections at once.

use std::time::Duration;

use tokio::time::sleep;

use super::Cluster;
use crate::{hermetic, random, trace::note};

/// Makes a node's engine unavailable; its containers keep running.
pub(super) fn stop_engine(cluster: &Cluster) -> &'static str {
    let Some(node) = random::choose(&cluster.agents.all()) else {
        return "nothing";
    };
    cluster.agents.engine(&node).set_away(true);
    "engine away"
}

/// Makes all engines available again.
pub(super) fn start_engines(cluster: &Cluster) {
    for engine in cluster
        .agents
        .engines()
        .values()
        .filter(|engine| engine.is_away())
    {
        engine.set_away(false);
    }
}

/// Sets the wall clocks of all machines ahead, or corrects them.
pub(super) fn skew_clocks() -> &'static str {
    if hermetic::ahead().is_zero() {
        let ahead = Duration::from_secs(random::range(60..20_000));
        note!("clocks are {ahead:?} ahead");
        hermetic::set_ahead(ahead);
        "clocks ahead"
    } else {
        reset_clocks();
        "clocks right"
    }
}

/// Corrects all clocks.
pub(super) fn reset_clocks() {
    note!("clocks are right");
    hermetic::set_ahead(Duration::ZERO);
}

/// Cuts all nodes off from all servers, for longer than a node's lease; sometimes also the servers from each other.
pub(super) async fn blackout(cluster: &mut Cluster) -> &'static str {
    let nodes = cluster.agents.all();
    let servers = cluster.servers.all();
    let among_servers = random::permille(300);
    note!("all nodes are cut off, and the servers from each other: {among_servers}");
    for (index, server) in servers.iter().enumerate() {
        nodes.iter().for_each(|node| cluster.wires.cut(node, server));
        let others = servers.iter().skip(index + 1).filter(|_| among_servers);
        others.for_each(|other| cluster.wires.cut(server, other));
    }
    cluster.observe().await;
    sleep(Duration::from_secs(random::range(30..200))).await;
    cluster.observe().await;
    cluster.wires.heal();
    "blackout"
}
