//! Probes the other nodes, so that Services avoid the endpoints of an unreachable one long before the servers notice. The
//! probes are also the evidence for the paths to them.

use std::{
    collections::BTreeSet,
    net::{IpAddr, Ipv4Addr},
    sync::Arc,
};

use skep_api::{Node, ObjectKey};
use skep_net_kernel::Echoes;
use skep_net_plan::liveness::{Liveness, Probe, ROUND};
use skep_sys::Locked;
use tokio::time::sleep;

use super::{Command, Handles, Network, paths::PathFaults};

/// The most nodes that an event names.
const NAMED_MAX: usize = 5;

/// Runs as long as the agent.
pub(crate) async fn probe_nodes(handles: Arc<Handles>) {
    let network = &handles.network;
    let mut kept = handles.checkpoint.take_answered();
    let mut liveness = Liveness::resume(kept.clone());
    let mut faults = PathFaults::default();
    let mut mtu = 0;
    let mut avoided = BTreeSet::new();
    let mut socket: Option<(Ipv4Addr, Echoes)> = None;
    let mut known = network.known();
    known.mark_changed();
    loop {
        let is_idle = liveness.source().is_none();
        if (is_idle || known.has_changed().unwrap_or(false)) && known.changed().await.is_ok() {
            network.with_facts(|facts| liveness.watch(facts, &handles.config.node_name));
        }
        socket.take_if(|(from, _)| liveness.source() != Some(*from));
        if let (None, Some(from)) = (&socket, liveness.source()) {
            match network.dataplane.echoes(from, rand::random()) {
                Ok(Some(echoes)) => socket = Some((from, echoes)),
                Ok(None) => return std::future::pending().await,
                // The address is set when the node's network is prepared.
                Err(error) => tracing::debug!(%error, "cannot probe the other nodes yet"),
            }
        }
        if let Some((_, echoes)) = &socket {
            let probes = liveness.round();
            if probes.iter().any(|probe| probe.with_large) {
                mtu = network.dataplane.pod_mtu().await.unwrap_or(mtu);
            }
            probes.into_iter().for_each(|probe| send(echoes, probe, mtu));
        }
        faults.set(&handles.health.evidence, liveness.faults(), mtu);
        if kept != *liveness.answered() {
            kept.clone_from(liveness.answered());
            handles.checkpoint.put_answered(&kept);
        }
        *handles.silent.locked() = liveness.silent();
        let unreachable = liveness.unreachable();
        if unreachable != avoided {
            network.command(Command::Avoid(unreachable.clone())).await;
            handles.link.set_unreachable(addresses(network, &unreachable));
            report(&handles, &avoided, &unreachable);
            avoided = unreachable;
        }
        match &socket {
            Some((_, echoes)) => listen(echoes, &mut liveness).await,
            None => sleep(ROUND).await,
        }
    }
}

/// `mtu` is 0 until the node is prepared.
fn send(echoes: &Echoes, probe: Probe, mtu: u32) {
    echoes.send(probe.to, probe.sequence, 0);
    if probe.with_large && mtu > 0 {
        echoes.send(probe.to, probe.sequence, mtu as usize);
    }
}

fn addresses(network: &Network, nodes: &BTreeSet<String>) -> BTreeSet<IpAddr> {
    network.with_facts(|facts| {
        let nodes = nodes
            .iter()
            .filter_map(|name| facts.get::<Node>(&ObjectKey::cluster(name)));
        let addresses = nodes.flat_map(|node| &node.status.addresses);
        addresses.filter_map(|one| one.address.parse().ok()).collect()
    })
}

/// Takes in replies for a round.
async fn listen(echoes: &Echoes, liveness: &mut Liveness) {
    let replies = async {
        loop {
            let reply = echoes.reply().await;
            if reply.is_large {
                liveness.on_large_reply(reply.from);
            } else {
                liveness.on_reply(reply.from, reply.sequence);
            }
        }
    };
    // The replies are polled first, so a process that was held up reads them before it judges.
    drop(tokio::time::timeout(ROUND, replies).await);
}

fn report(handles: &Handles, before: &BTreeSet<String>, after: &BTreeSet<String>) {
    let lost = "no answer over the pod network, so Services here prefer the endpoints of other nodes";
    for (nodes, warning, reason, meaning) in [
        (after - before, true, "PeerUnreachable", lost),
        (
            before - after,
            false,
            "PeerReachable",
            "no longer avoided by Services here",
        ),
    ] {
        if nodes.is_empty() {
            continue;
        }
        let mut names = Vec::from_iter(nodes.iter().take(NAMED_MAX).cloned());
        names.extend((nodes.len() > NAMED_MAX).then(|| format!("{} more", nodes.len() - NAMED_MAX)));
        let message = format!("{}: {meaning}", names.join(", "));
        tracing::info!(reason, "{message}");
        handles.events.node(warning, reason, message);
    }
}
