//! Which other nodes this one reaches, judged by probes over the pod network that their kernels answer.
//!
//! A node that has never answered counts as reachable: a firewall may drop the probes and nothing else. The agent keeps the
//! names of those that have answered across its restarts, as no server may be left to say that one of them is gone.

mod path;

use std::{
    collections::{BTreeMap, BTreeSet},
    net::{IpAddr, Ipv4Addr},
    time::Duration,
};

use skep_api::{Node, ObjectKey, tunnels::is_awaited};

use self::path::Path;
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
/// Rounds without an answer after which a silent node is a fault. A node that joins or restarts has its routes sooner.
const FAULT_ROUNDS: u64 = 60;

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
    rounds: u64,
    /// The names of the nodes that have ever answered.
    answered: BTreeSet<String>,
}

/// A probe to send.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Probe {
    /// The node's address in its pod CIDR.
    pub to: Ipv4Addr,
    /// For [`Liveness::on_reply`].
    pub sequence: u16,
    /// A second probe of full size goes with it.
    pub with_large: bool,
}

/// What is wrong with the path to a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PathFault {
    /// No probe is answered.
    Silent,
    /// Many probes are lost.
    Lossy,
    /// Probes of full size are lost, and small ones are not.
    Narrow,
}

#[derive(Debug, Default)]
struct Probed {
    name: String,
    has_answered: bool,
    is_awaited: bool,
    misses: u8,
    answers: u8,
    is_unreachable: bool,
    /// The node has skep's pod network, and the servers know of no reason why it should not answer.
    is_expected: bool,
    /// The last round in which it has answered, or was not expected to.
    excused: u64,
    path: Path,
}

impl Liveness {
    /// Goes on from the [`Self::answered`] of an earlier process.
    pub fn resume(answered: BTreeSet<String>) -> Self {
        Self {
            answered,
            ..Self::default()
        }
    }

    /// Takes in the nodes of the cluster; those on the machine of `node` are not probed.
    pub fn watch(&mut self, facts: &Facts, node: &str) {
        let own = facts.get::<Node>(&ObjectKey::cluster(node));
        let machine = own.and_then(address_of);
        let others = facts.list::<Node>(None).map(|(_, other)| other);
        let others = others.filter(|other| machine.is_some() && address_of(other) != machine);
        self.own = own.and_then(probed_at);
        self.set_nodes(others.filter_map(|other| {
            let is_expected = is_awaited(other) && !other.is_shutting_down();
            Some((probed_at(other)?, other.metadata.name.as_str(), is_expected))
        }));
        if facts.is_complete() {
            self.answered
                .retain(|name| facts.get::<Node>(&ObjectKey::cluster(name)).is_some());
        }
    }

    fn set_nodes<'a>(&mut self, nodes: impl Iterator<Item = (Ipv4Addr, &'a str, bool)>) {
        let mut before = std::mem::take(&mut self.nodes);
        let probed = |(index, (address, name, is_expected)): (usize, (Ipv4Addr, &str, bool))| {
            let known = before.remove(&address).filter(|known| known.name == name);
            let new = || Probed {
                name: name.to_owned(),
                has_answered: self.answered.contains(name),
                excused: self.rounds,
                path: Path::new(index),
                ..Probed::default()
            };
            let mut node = known.unwrap_or_else(new);
            node.is_expected = is_expected;
            (address, node)
        };
        self.nodes = nodes.enumerate().map(probed).collect();
    }

    /// The source address of probes; `None` while there is nobody to probe.
    pub fn source(&self) -> Option<Ipv4Addr> {
        self.own.filter(|_| !self.nodes.is_empty())
    }

    /// Ends a round and begins the next; returns its probes.
    pub fn round(&mut self) -> Vec<Probe> {
        self.rounds += 1;
        let count = self.nodes.len().max(1);
        let first = self.cursor % count;
        self.cursor = first + ROUTINE_MAX;
        let mut targets = Vec::new();
        for (index, (address, node)) in self.nodes.iter_mut().enumerate() {
            if node.is_awaited {
                node.miss();
            }
            node.is_awaited = node.is_in_doubt() || (index + count - first) % count < ROUTINE_MAX;
            if !node.is_expected {
                node.excused = self.rounds;
            }
            if node.is_awaited {
                let (sequence, with_large) = node.path.probe();
                targets.push(Probe {
                    to: *address,
                    sequence,
                    with_large,
                });
            }
        }
        targets
    }

    /// Takes in an answer, also a late one.
    pub fn on_reply(&mut self, from: Ipv4Addr, sequence: u16) {
        if let Some(node) = self.nodes.get_mut(&from) {
            if !node.has_answered {
                self.answered.insert(node.name.clone());
            }
            node.excused = self.rounds;
            node.path.on_reply(sequence);
            (node.has_answered, node.is_awaited, node.misses) = (true, false, 0);
            node.answers = node.answers.saturating_add(1);
            node.is_unreachable &= node.answers < ANSWERS_MIN;
        }
    }

    /// Takes in the answer to a probe of full size.
    pub fn on_large_reply(&mut self, from: Ipv4Addr) {
        if let Some(node) = self.nodes.get_mut(&from) {
            node.path.on_large_reply();
        }
    }

    /// The names of the nodes that have ever answered.
    pub fn answered(&self) -> &BTreeSet<String> {
        &self.answered
    }

    /// The faults of the paths to the nodes that should answer, by their names.
    pub fn faults(&self) -> BTreeMap<String, PathFault> {
        let expected = self.nodes.values().filter(|node| node.is_expected);
        let faults =
            expected.filter_map(|node| node.fault(self.rounds).map(|fault| (node.name.clone(), fault)));
        faults.collect()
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
    fn fault(&self, round: u64) -> Option<PathFault> {
        if self.misses >= SILENT_MISSES && round - self.excused >= FAULT_ROUNDS {
            Some(PathFault::Silent)
        } else if self.path.is_lossy() {
            Some(PathFault::Lossy)
        } else {
            self.path.is_narrow().then_some(PathFault::Narrow)
        }
    }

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
        let mut liveness = Liveness::default();
        set_nodes(&mut liveness, count, true);
        liveness
    }

    fn set_nodes(liveness: &mut Liveness, count: u32, is_expected: bool) {
        let names = Vec::from_iter((0..count).map(|number| format!("n{number}")));
        let nodes = (0..).zip(&names);
        liveness.set_nodes(nodes.map(|(bits, name)| (Ipv4Addr::from_bits(bits), name.as_str(), is_expected)));
    }

    fn miss(liveness: &mut Liveness, rounds: u64) {
        (0..rounds).for_each(|_| drop(liveness.round()));
    }

    /// Plays a round for each letter, `+` with an answer; `x` stands for each round in which the node is avoided.
    fn verdicts(answers: &str) -> String {
        let mut liveness = of_nodes(1);
        let play = |letter| {
            let targets = liveness.round();
            if letter == '+' {
                liveness.on_reply(targets[0].to, targets[0].sequence);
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
            let answering = targets
                .into_iter()
                .filter(|target| round < 10 || target.to != dead);
            answering.for_each(|target| liveness.on_reply(target.to, target.sequence));
        }
        assert_eq!(liveness.unreachable(), BTreeSet::from(["n950".to_owned()]));
    }

    #[test]
    fn a_node_that_has_answered_before_a_restart_is_avoided_after_it() {
        let mut before = of_nodes(2);
        let first = before.round()[0];
        before.on_reply(first.to, first.sequence);
        let mut after = Liveness::resume(before.answered().clone());
        after.watch(&Facts::default(), "own");
        set_nodes(&mut after, 2, true);
        miss(&mut after, 5);
        assert_eq!(after.unreachable(), BTreeSet::from(["n0".to_owned()]));
    }

    #[test]
    fn silence_is_a_fault_once_the_node_has_been_expected_to_answer_for_a_while() {
        let mut liveness = of_nodes(1);
        let silent = BTreeMap::from([("n0".to_owned(), PathFault::Silent)]);
        miss(&mut liveness, FAULT_ROUNDS);
        assert_eq!(liveness.faults(), silent);
        set_nodes(&mut liveness, 1, false);
        miss(&mut liveness, 1000);
        assert!(liveness.faults().is_empty());
        set_nodes(&mut liveness, 1, true);
        miss(&mut liveness, FAULT_ROUNDS - 1);
        assert!(liveness.faults().is_empty());
        miss(&mut liveness, 1);
        assert_eq!(liveness.faults(), silent);
    }
}
