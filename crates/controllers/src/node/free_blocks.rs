//! Chooses free blocks of pod addresses for all nodes that wait for one in the same pass.

use std::collections::{BTreeMap, BTreeSet};

use skep_api::{Cidr, Node};
use skep_state::State;

use super::block_demand::{ADDITIONAL_MAX, Demand, can_run_out, obstacle, older_agent, strays};
use crate::Settings;

/// One in this many blocks of the range is kept for nodes that join or are full.
const RESERVE_ONE_IN: u64 = 8;

/// The new blocks of each node that needs any, as indexes into the cluster's range.
#[derive(Debug, Default)]
pub(crate) struct FreeBlocks {
    given: BTreeMap<String, Vec<u64>>,
    taken: BTreeSet<u64>,
}

impl FreeBlocks {
    /// Serves pods that already have their addresses, then nodes without a block, then full nodes, then nearly full ones.
    pub(super) fn of(state: &State, settings: &Settings) -> Self {
        let cluster = settings.cluster_cidr;
        let prefix = settings.node_cidr_prefix;
        let nodes = || state.list::<Node>(None);
        let blocks = nodes().flat_map(|node| {
            let spec = &node.spec;
            spec.pod_cidrs
                .iter()
                .chain([&spec.pod_cidr])
                .chain(&spec.additional_pod_cidrs)
        });
        let blocks = blocks.filter_map(|block| Cidr::parse_ipv4(block).ok());
        let mut this = Self {
            given: BTreeMap::new(),
            taken: blocks
                .flat_map(|block| cluster.overlapping_subnets(prefix, block))
                .collect(),
        };
        let waiting = Vec::from_iter(nodes().filter(|node| node.spec.pod_cidr.is_empty()));
        let growing =
            Vec::from_iter(nodes().filter(|node| can_run_out(node) && obstacle(state, node).is_none()));
        for node in waiting.iter().chain(&growing) {
            this.give_former(state, settings, node);
        }
        let count = cluster.blocks(prefix);
        let mut upwards = 0..count;
        for node in waiting {
            this.give_next(node, &mut upwards);
        }
        if older_agent(state).is_some() {
            return this;
        }
        // From the far end, so that the lowest block of a returning node is its former podCIDR.
        let mut downwards = upwards.rev();
        for (demand, reserve) in [
            (Demand::Full, 0),
            (Demand::NearlyFull, count.div_ceil(RESERVE_ONE_IN)),
        ] {
            for node in &growing {
                if this.taken.len() as u64 + reserve < count && Demand::of(state, node) == demand {
                    this.give_next(node, &mut downwards);
                }
            }
        }
        this
    }

    /// The new blocks of a node, lowest first.
    pub(super) fn blocks_of(&self, settings: &Settings, node: &str) -> Vec<Cidr> {
        let indexes = self.given.get(node).into_iter().flatten();
        indexes
            .filter_map(|index| settings.cluster_cidr.block(settings.node_cidr_prefix, *index))
            .collect()
    }

    /// A node that was deleted and has returned still runs pods with addresses of its former blocks.
    fn give_former(&mut self, state: &State, settings: &Settings, node: &Node) {
        let mut room = usize::from(node.spec.pod_cidr.is_empty());
        if obstacle(state, node).is_none() {
            room += ADDITIONAL_MAX - node.spec.additional_pod_cidrs.len();
        }
        let former: BTreeSet<u64> = strays(state, node)
            .into_iter()
            .filter_map(|address| Cidr::new(address, 32))
            .flat_map(|address| {
                settings
                    .cluster_cidr
                    .overlapping_subnets(settings.node_cidr_prefix, address)
            })
            .filter(|index| !self.taken.contains(index))
            .collect();
        for index in former.into_iter().take(room) {
            self.give(node, index);
        }
    }

    /// Gives the first free candidate to a node that has got no block in this pass.
    fn give_next(&mut self, node: &Node, candidates: &mut impl Iterator<Item = u64>) {
        if !self.given.contains_key(&node.metadata.name)
            && let Some(index) = candidates.find(|index| !self.taken.contains(index))
        {
            self.give(node, index);
        }
    }

    fn give(&mut self, node: &Node, index: u64) {
        self.taken.insert(index);
        self.given
            .entry(node.metadata.name.clone())
            .or_default()
            .push(index);
    }
}
