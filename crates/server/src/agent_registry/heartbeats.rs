//! Reports heartbeats of nodes to the leader, and redirects agents if this server is cut off from it.

use std::{
    collections::BTreeSet,
    sync::{Arc, Mutex},
    time::Duration,
};

use skep_grpc::peer_client::PeerClient;
use skep_proto::HeardRequest;
use skep_sys::Locked;
use tokio::time::Instant;

use crate::{agent_registry::Agents, failure::Failure};

/// Interval between reports: well within the lease of a node.
const EVERY: Duration = Duration::from_secs(5);

/// Timeout of a report.
const TIMEOUT: Duration = Duration::from_secs(3);

/// How long a server may fail to reach the leader before it sends its agents to others. It fits into a node's lease
/// together with the interval between heartbeats and one report.
const PARTITION_TIMEOUT: Duration = Duration::from_secs(12);

/// Nodes with heartbeats that have not been reported yet.
#[derive(Debug, Default)]
pub(crate) struct PendingHeartbeats(Mutex<BTreeSet<String>>);

impl PendingHeartbeats {
    /// Records a heartbeat.
    pub(crate) fn note(&self, node: &str) {
        let mut nodes = self.0.locked();
        if !nodes.contains(node) {
            nodes.insert(node.to_owned());
        }
    }

    fn take(&self) -> BTreeSet<String> {
        std::mem::take(&mut *self.0.locked())
    }

    fn requeue(&self, nodes: impl IntoIterator<Item = String>) {
        self.0.locked().extend(nodes);
    }
}

/// Reports heartbeats to the leader until the server ends.
pub(crate) async fn report_heartbeats(agents: Arc<Agents>) {
    let mut last = Instant::now();
    loop {
        tokio::select! {
            () = tokio::time::sleep(EVERY) => {}
            () = agents.replica.shutdown.cancelled() => return,
        }
        if agents.sessions.is_empty() {
            last = Instant::now();
            continue;
        }
        let nodes = agents.heartbeats.take();
        match flush_heartbeats(&agents, nodes.iter().cloned().collect()).await {
            Ok(()) => last = Instant::now(),
            Err(failure) => {
                tracing::warn!(
                    why = tonic::Status::from(failure).message(),
                    "cannot reach the leader"
                );
                agents.heartbeats.requeue(nodes);
            }
        }
        if last.elapsed() > PARTITION_TIMEOUT {
            tracing::warn!("cut off from the leader: redirecting agents to other servers");
            agents.sessions.redirect_all();
        }
    }
}

/// Reports heartbeats of nodes; returns once a leader with a quorum has received them.
///
/// # Errors
/// If no such leader can be reached.
pub(crate) async fn flush_heartbeats(agents: &Agents, nodes: Vec<String>) -> Result<(), Failure> {
    let Some(peers) = &agents.membership.peers else {
        return Ok(());
    };
    if agents.replica.leads() {
        return receive_heartbeats(agents, nodes).await;
    }
    let unknown = || Failure::Unavailable("no server is known to lead".to_owned());
    let leader = agents.replica.store.leader().ok_or_else(unknown)?;
    let channel = peers.calls(&leader.address).map_err(Failure::Unavailable)?;
    let mut peer = PeerClient::new(channel);
    let response = tokio::time::timeout(TIMEOUT, peer.heard(HeardRequest { nodes })).await;
    let late = |_| Failure::Unavailable(format!("server {} does not answer", leader.name));
    response
        .map_err(late)?
        .map(drop)
        .map_err(|status| Failure::Unavailable(format!("server {}: {}", leader.name, status.message())))
}

/// Renews the leases of nodes, on the leader.
///
/// # Errors
/// If this server is not the leader, or has no quorum.
pub(crate) async fn receive_heartbeats(agents: &Agents, nodes: Vec<String>) -> Result<(), Failure> {
    if !agents.replica.leads() {
        return Err(Failure::Unavailable("this server does not lead".to_owned()));
    }
    // A leader that was cut off may not know yet that there is another one.
    let late = |_| Failure::Unavailable("too few servers answer".to_owned());
    tokio::time::timeout(TIMEOUT, agents.replica.read(false))
        .await
        .map_err(late)??;
    for node in &nodes {
        agents.leases.renew(node);
    }
    Ok(())
}
