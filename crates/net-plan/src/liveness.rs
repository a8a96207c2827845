//! Which other nodes this one reaches, judged by probes over the pod network that their kernels answer.
//!
//! A node that has never answered counts as reachable: a firewall may drop the probes and nothing else.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::{IpAddr, Ipv4Addr},
    time::Duration,
};

use skep_api::{Node, ObjectKey};

use crate::{
    facts::Facts,
    planner::{address_of, gateway_of},
};

/// The time between two rounds of probes.
pub const ROUND: Duration = Duration::from_millis(400);

/// Probes in a row without an answer after which a node is unreachable.
const MISSES_MAX: u8 = 4;

/// Probes in a row without an answer after which a node is silent, also if it has never answered.
const SILENT_MISSES: u8 = 12;
/// Answers in a row after which it is reachable again.
const ANSWERS_MIN: u8 = 3;

/// Nodes that are probed in a round without a suspicion; in a larger cluster they take turns.
const ROUTINE_MAX: usize = 100;

/// The probes of one node.
#[derive(Debug, Default)]
pub struct Liveness {
    own: Option<Ipv4Addr>,
    /// By the first address of their pod CIDRs.
    nodes: BTreeMap<Ipv4Addr, Probed>,
    /// The place of the first node whose turn is next.
    cursor: usize,
}

#[derive(Debug, Default)]
struct Probed {
    name: String,
    has_answered: bool,
    is_awaited: bool,
    misses: u8,
    answers: u8,
    is_unreachable: bool,
}

impl Liveness {
    /// Takes in the nodes of the cluster; those on the machine of `node` are not probed.
    pub fn watch(&mut self, facts: &Facts, node: &str) {
        let own = facts.get::<Node>(&ObjectKey::cluster(node));
        let machine = own.and_then(address_of);
        let others = facts.list::<Node>(None).map(|(_, other)| other);
        let others = others.filter(|other| machine.is_some() && address_of(other) != machine);
        self.own = own.and_then(probed_at);
        self.set_nodes(others.filter_map(|other| Some((probed_at(other)?, other.metadata.name.as_str()))));
    }

    fn set_nodes<'a>(&mut self, nodes: impl Iterator<Item = (Ipv4Addr, &'a str)>) {
        let mut before = std::mem::take(&mut self.nodes);
        let probed = |(address, name): (Ipv4Addr, &str)| {
            let known = before.remove(&address).filter(|known| known.name == name);
            let new = || Probed {
                name: name.to_owned(),
                ..Probed::default()
            };
            (address, known.unwrap_or_else(new))
        };
        self.nodes = nodes.map(probed).collect();
    }

    /// The source address of probes; `None` while there is nobody to probe.
    pub fn source(&self) -> Option<Ipv4Addr> {
        self.own.filter(|_| !self.nodes.is_empty())
    }

    /// Ends a round and begins the next; returns the addresses to probe.
    pub fn round(&mut self) -> Vec<Ipv4Addr> {
        let count = self.nodes.len().max(1);
        let first = self.cursor % count;
        self.cursor = first + ROUTINE_MAX;
        let mut targets = Vec::new();
        for (index, (address, node)) in self.nodes.iter_mut().enumerate() {
            if node.is_awaited {
                node.miss();
            }
            node.is_awaited = node.is_in_doubt() || (index + count - first) % count < ROUTINE_MAX;
            targets.extend(node.is_awaited.then_some(*address));
        }
        targets
    }

    /// Takes in an answer, also a late one.
    pub fn on_reply(&mut self, from: Ipv4Addr) {
        if let Some(node) = self.nodes.get_mut(&from) {
            (node.has_answered, node.is_awaited, node.misses) = (true, false, 0);
            node.answers = node.answers.saturating_add(1);
            node.is_unreachable &= node.answers < ANSWERS_MIN;
        }
    }

    /// The names of the nodes that have not answered for some seconds, or ever.
    pub fn silent(&self) -> BTreeSet<String> {
        let nodes = self.nodes.values().filter(|node| node.misses >= SILENT_MISSES);
        nodes.map(|node| node.name.clone()).collect()
    }

    /// The names of the nodes that have stopped answering.
    pub fn unreachable(&self) -> BTreeSet<String> {
        let nodes = self.nodes.values().filter(|node| node.is_unreachable);
        nodes.map(|node| node.name.clone()).collect()
    }
}

impl Probed {
    fn miss(&mut self) {
        (self.misses, self.answers) = (self.misses.saturating_add(1), 0);
        self.is_unreachable |= self.has_answered && self.misses >= MISSES_MAX;
    }

    /// True while the next probes may change the verdict.
    fn is_in_doubt(&self) -> bool {
        if self.is_unreachable {
            self.answers > 0
        } else {
            self.has_answered && self.misses > 0
        }
    }
}

fn probed_at(node: &Node) -> Option<Ipv4Addr> {
    match gateway_of(node)? {
        IpAddr::V4(address) => Some(address),
        IpAddr::V6(_) => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn of_nodes(count: u32) -> Liveness {
        let names = Vec::from_iter((0..count).map(|number| format!("n{number}")));
        let mut liveness = Liveness::default();
        liveness.set_nodes(
            (0..)
                .map(Ipv4Addr::from_bits)
                .zip(names.iter().map(String::as_str)),
        );
        liveness
    }

    /// Plays a round for each letter, `+` with an answer; `x` stands for each round in which the node is avoided.
    fn verdicts(answers: &str) -> String {
        let mut liveness = of_nodes(1);
        let play = |letter| {
            let targets = liveness.round();
            if letter == '+' {
                liveness.on_reply(targets[0]);
            }
            if liveness.unreachable().is_empty() {
                '.'
            } else {
                'x'
            }
        };
        answers.chars().map(play).collect()
    }

    #[test]
    fn a_node_is_avoided_after_four_lost_probes_until_three_answers() {
        assert_eq!(verdicts("+-----++-++++"), ".....xxxxxx..");
    }

    #[test]
    fn a_lossy_link_and_a_firewall_are_no_failures() {
        assert_eq!(verdicts("+---+---+---+"), ".............");
        assert_eq!(verdicts("--------"), "........");
    }

    #[test]
    fn a_large_cluster_is_probed_round_robin_and_a_suspect_in_every_round() {
        let mut liveness = of_nodes(1000);
        let dead = Ipv4Addr::from_bits(950);
        for round in 0..24 {
            let targets = liveness.round();
            assert!(targets.len() <= ROUTINE_MAX + 1);
            let answering = targets.into_iter().filter(|target| round < 10 || *target != dead);
            answering.for_each(|target| liveness.on_reply(target));
        }
        assert_eq!(liveness.unreachable(), BTreeSet::from(["n950".to_owned()]));
    }
}
