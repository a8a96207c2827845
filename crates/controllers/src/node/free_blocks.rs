//! Chooses free blocks of pod addresses for all nodes that wait for one in the same pass.

use std::collections::{BTreeMap, BTreeSet};

use skep_api::{Cidr, Node};
use skep_state::State;

use crate::Settings;

/// The free block for each node that needs one, as an index into the cluster's range.
#[derive(Debug, Default)]
pub(crate) struct FreeBlocks(BTreeMap<String, u64>);

impl FreeBlocks {
    pub(super) fn of(state: &State, settings: &Settings) -> Self {
        let cluster = settings.cluster_cidr;
        let prefix = settings.node_cidr_prefix;
        let nodes = || state.list::<Node>(None);
        let waiting: Vec<&str> = nodes()
            .filter(|node| node.spec.pod_cidr.is_empty())
            .map(|node| node.metadata.name.as_str())
            .collect();
        let blocks = nodes().flat_map(|node| node.spec.pod_cidrs.iter().chain([&node.spec.pod_cidr]));
        let blocks = blocks.filter_map(|block| Cidr::parse_ipv4(block).ok());
        let mut taken: BTreeSet<u64> = blocks
            .flat_map(|block| cluster.overlapping_subnets(prefix, block))
            .collect();
        let mut given = BTreeMap::new();
        for node in &waiting {
            // A node that was deleted and has returned still runs pods with addresses of its former block.
            if let Some(index) = former(state, settings, node).filter(|index| taken.insert(*index)) {
                given.insert((*node).to_owned(), index);
            }
        }
        let mut free = (0..cluster.blocks(prefix)).filter(|index| !taken.contains(index));
        for node in waiting {
            if !given.contains_key(node)
                && let Some(index) = free.next()
            {
                given.insert(node.to_owned(), index);
            }
        }
        Self(given)
    }

    pub(super) fn block_of(&self, settings: &Settings, node: &str) -> Option<Cidr> {
        let index = *self.0.get(node)?;
        settings.cluster_cidr.block(settings.node_cidr_prefix, index)
    }
}

/// The index of the block that contains the address of one of the node's pods.
fn former(state: &State, settings: &Settings, node: &str) -> Option<u64> {
    let cluster = settings.cluster_cidr;
    let prefix = settings.node_cidr_prefix;
    let running = state.pods_on(node).filter(|pod| !pod.is_terminal());
    let mut addresses = running.filter_map(|pod| Cidr::new(pod.status.address_number()?.into(), 32));
    addresses.find_map(|address| cluster.overlapping_subnets(prefix, address).next())
}
