//! Cleans up after the address blocks that a node has given back.

use skep_net_plan::Cidr;

use super::{
    addresses,
    routes::{unset_route, with_metric},
    socket,
};
use crate::{Error, error::OperationContext, node::Node};

/// Removes the unreachable routes of blocks that are no longer the node's.
pub(crate) fn remove_routes(node: &Node) -> Result<(), Error> {
    let doing = "remove the routes of returned address blocks";
    let mut socket = socket()?;
    let network = &node.network;
    let own = network.blocks();
    let ipv6 = network.ipv6.map(|prefix| prefix.block(network.cluster));
    let is_of_pods = |block: Cidr| network.cluster.covers(block) || ipv6.is_some_and(|all| all.covers(block));
    let addresses = addresses::all(&mut socket).doing(doing)?;
    // The teardown finds the node's address in a former pod CIDR by that block's route.
    let has_address = |block: Cidr| addresses.iter().any(|(_, address)| *address == block.address);
    for route in with_metric(&mut socket, node.tag.metric).doing(doing)? {
        let is_block = route.via.is_none() && route.source.is_none() && is_of_pods(route.to);
        if is_block && !own.contains(&route.to) && !has_address(route.to) {
            unset_route(&mut socket, &route).doing(doing)?;
        }
    }
    Ok(())
}
