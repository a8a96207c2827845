//! Recognizes the node on whose machine the client runs. That decides for good whether a stack's relative paths are those of the
//! project's directory, or claims.

use std::{
    net::{IpAddr, UdpSocket},
    time::Duration,
};

use anyhow::ensure;
use skep_api::{Node, NodeConditionType};
use skep_client::{Context, errors::if_permitted, reads};
use tokio::time::{Instant, sleep};

use super::inventory::POLL;

/// How long a ready node may take to set up its pod network.
const NETWORK_TIMEOUT: Duration = Duration::from_secs(60);

/// How long a node that has just been started may take to report.
const START_TIMEOUT: Duration = Duration::from_secs(30);

/// The nodes; none for a user who may not list them.
pub(super) async fn visible_nodes(ctx: &Context) -> anyhow::Result<Vec<Node>> {
    Ok(if_permitted(reads::list::<Node>(ctx).await)?.unwrap_or_default())
}

/// As [`visible_nodes`], once [`is_this_machine`] can judge them.
pub(super) async fn settled_nodes(ctx: &Context, uses_machine: bool) -> anyhow::Result<Vec<Node>> {
    if uses_machine {
        until_started(ctx).await?;
    }
    let start = Instant::now();
    loop {
        let nodes = visible_nodes(ctx).await?;
        let Some(node) = undecided(&nodes) else {
            return Ok(nodes);
        };
        let name = &node.metadata.name;
        ensure!(
            start.elapsed() < NETWORK_TIMEOUT,
            "cannot tell whether this machine is node {name}, which has not set up its pod network: see `skep describe node {name}`, and deploy again"
        );
        sleep(POLL).await;
    }
}

/// Waits for a node of this machine that may be starting.
async fn until_started(ctx: &Context) -> anyhow::Result<()> {
    let start = Instant::now();
    let mut is_announced = false;
    while if_permitted(reads::list::<Node>(ctx).await)?.is_some_and(|nodes| may_be_starting(&nodes)) {
        if start.elapsed() >= START_TIMEOUT {
            ctx.warn("this machine is no ready node, so the project's directory is not mounted from here: see `skep get nodes`");
            break;
        }
        if !std::mem::replace(&mut is_announced, true) {
            ctx.note("waiting for this machine's node");
        }
        sleep(POLL).await;
    }
    Ok(())
}

/// A new cluster has no node at first, and then one that is not ready. After a reboot, the node still has its old boot id.
fn may_be_starting(nodes: &[Node]) -> bool {
    let is_candidate = |node: &Node| {
        shares_kernel(node) && !node.is_ready() && !has_tried_network(node) || has_local_address(node)
    };
    !nodes.iter().any(is_this_machine) && (nodes.is_empty() || nodes.iter().any(is_candidate))
}

/// A container has the boot id of its machine, but not its addresses.
pub(super) fn is_this_machine(node: &Node) -> bool {
    shares_kernel(node) && has_local_address(node)
}

fn has_local_address(node: &Node) -> bool {
    let mut addresses = node
        .status
        .addresses
        .iter()
        .filter_map(|known| known.address.parse::<IpAddr>().ok());
    addresses.any(|address| UdpSocket::bind((address, 0)).is_ok())
}

/// A node that may yet turn out to be this machine. Without an uplink, a node is ready before it has an address: that comes with
/// the pod network, whose condition is missing until the agent has tried to set it up.
fn undecided(nodes: &[Node]) -> Option<&Node> {
    if nodes.iter().any(is_this_machine) {
        return None;
    }
    nodes
        .iter()
        .find(|node| shares_kernel(node) && node.is_ready() && !has_tried_network(node))
}

fn has_tried_network(node: &Node) -> bool {
    let mut conditions = node.status.conditions.iter();
    conditions.any(|condition| condition.r#type == NodeConditionType::NetworkUnavailable)
}

fn shares_kernel(node: &Node) -> bool {
    !skep_sys::boot_id().is_empty() && node.status.node_info.boot_id == skep_sys::boot_id()
}

#[cfg(test)]
mod tests {
    use skep_api::ConditionStatus;
    use skep_test_kit::{NodeBuilder, node};

    use super::*;

    fn on_this_kernel(builder: NodeBuilder) -> Node {
        let mut built = builder.build();
        skep_sys::boot_id().clone_into(&mut built.status.node_info.boot_id);
        built
    }

    #[test]
    fn a_node_on_this_kernel_is_awaited_until_it_has_an_address_or_a_network() {
        assert!(undecided(&[on_this_kernel(node("a"))]).is_some());

        let mut here = on_this_kernel(node("b"));
        "127.0.0.1".clone_into(&mut here.status.addresses[0].address);
        assert!(undecided(&[on_this_kernel(node("a")), here]).is_none());

        let connected = node("a").condition(NodeConditionType::NetworkUnavailable, ConditionStatus::False);
        assert!(undecided(&[on_this_kernel(connected)]).is_none());
    }

    #[test]
    fn a_node_is_awaited_before_its_first_report() {
        assert!(may_be_starting(&[]));
        assert!(may_be_starting(&[on_this_kernel(node("a").not_ready())]));
        let mut rebooted = node("a").build();
        "127.0.0.1".clone_into(&mut rebooted.status.addresses[0].address);
        assert!(may_be_starting(&[rebooted]));
        assert!(!may_be_starting(&[node("a").not_ready().build()]));
    }

    #[test]
    fn other_machines_and_unready_nodes_are_not_awaited() {
        assert!(undecided(&[node("a").build(), on_this_kernel(node("b").not_ready())]).is_none());
    }
}
