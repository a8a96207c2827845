//! Warns of networks of the machine that overlap the cluster's address ranges. The first server refuses such ranges, but knows only
//! its own machine.

use skep_agent_node::Events;
use skep_net_kernel::NodeNetwork;

use super::Network;

/// Logs each overlap, and records it as an event of the node.
pub(super) async fn report(events: &Events, network: &Network, node: &NodeNetwork) {
    let networks = match network.dataplane.networks().await {
        Ok(networks) => networks,
        Err(error) => return tracing::warn!(%error, "cannot check for overlapping networks"),
    };
    for (interface, network) in networks {
        for (kind, range) in [("pod", node.cluster), ("service", node.services)] {
            if network.overlaps(range) {
                let message = format!(
                    "this machine's network {network} at {interface} overlaps the {kind} CIDR {range}: pods do not reach \
                     machines with addresses in both; renumber the network, or create the cluster with another --{kind}-cidr"
                );
                tracing::warn!("{message}");
                events.node(true, "NetworkOverlap", message);
            }
        }
    }
}
