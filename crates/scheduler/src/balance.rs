//! Queries for rebalancing: utilization of nodes, pods that no longer belong on their node, and the effect of moving a pod.

use std::collections::BTreeSet;

use skep_api::{ConditionStatus, ObjectKey, Pod, PreemptionPolicy};

use crate::{
    Scheduler, Scoring,
    decision::Outcome,
    explain::Explanation,
    filter::Rejection,
    obstacle::Obstacle,
    resource::{CPU, MEMORY},
    rules::Rules,
    tables::Tables,
    template::Template,
};

/// Full utilization in [`Fullness`].
pub const WHOLE: u64 = 1_000_000;

/// Taints with this prefix reflect a node's condition; others are set by users.
const CONDITIONS: &str = "node.kubernetes.io/";

/// Utilization of a node in millionths of its allocatable resources; above a million if it is overcommitted. Pods without
/// requests count with the same defaults as in scores.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Fullness {
    /// CPU.
    pub cpu: u64,
    /// Memory.
    pub memory: u64,
}

/// The utilization of a schedulable node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NodeFullness {
    /// The node's name.
    pub node: String,
    /// Its utilization.
    pub fullness: Fullness,
    /// Whether pods are spread or packed on the node.
    pub scoring: Scoring,
}

/// A pod that the scheduler would no longer place on its node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Misplaced {
    /// Its namespace and name.
    pub pod: ObjectKey,
    /// The node it is on.
    pub node: String,
    /// Why the node is no longer feasible.
    pub why: Rejection,
}

/// The effect of moving a pod.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Relocation {
    /// The node the pod leaves.
    pub from: String,
    /// The node it goes to.
    pub to: String,
    /// Utilization of `from`, before and after.
    pub left: [Fullness; 2],
    /// Utilization of `to`, before and after.
    pub joined: [Fullness; 2],
}

/// Why a pod is not moved.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Unmoved {
    /// No node has room for its replacement while the pod still runs.
    NoFeasibleNode(Box<Explanation>),
    /// Its replacement would be placed on the same node.
    Stays,
    /// `accept` refused this move.
    Unwanted(Relocation),
    /// The move would violate affinity or spread constraints of other pods.
    Harms(Relocation),
}

impl Fullness {
    /// The utilization of the scarcer resource.
    pub fn most(self) -> u64 {
        self.cpu.max(self.memory)
    }

    /// The name of the scarcer resource.
    pub fn scarcer(self) -> &'static str {
        if self.memory > self.cpu { "memory" } else { "cpu" }
    }
}

impl Scheduler {
    /// The utilization of all nodes that are ready and not cordoned, ordered by name.
    pub fn fullness(&self) -> Vec<NodeFullness> {
        let nodes = &self.tables.nodes;
        let open = nodes
            .existing()
            .filter(|(_, row)| row.ready == ConditionStatus::True && !row.cordoned);
        open.map(|(index, row)| NodeFullness {
            node: row.name.to_string(),
            fullness: self.tables.fullness(index),
            scoring: row.scoring,
        })
        .collect()
    }

    /// The utilization of a node; `None` if it does not exist.
    pub fn fullness_of(&self, node: &str) -> Option<Fullness> {
        let index = self.tables.nodes.find(node)?;
        self.tables.nodes.rows[index]
            .exists
            .then(|| self.tables.fullness(index))
    }

    /// The pods on healthy nodes that would no longer be placed there, ordered by node. Ignores node conditions and their
    /// taints: they pass, or evict the pod.
    pub fn misplaced(&mut self) -> Vec<Misplaced> {
        let mut found = Vec::new();
        for (template, node, why) in self.tables.strained(|_, _| true) {
            let row = &self.tables.nodes.rows[node];
            let like = row.pods.iter().filter(|pod| {
                let row = &self.tables.pods.rows[**pod as usize];
                row.template as usize == template && !row.leaving
            });
            let template = &self.tables.templates.rows[template];
            let namespace = &self.tables.label_sets.rows[template.label_set].namespace;
            found.extend(like.map(|pod| Misplaced {
                pod: self.tables.pods.rows[*pod as usize].key(namespace),
                node: row.name.to_string(),
                why: why.clone(),
            }));
        }
        found
    }

    /// Simulates a move on these tables: places the replacement while the pod still runs, then removes the pod. If `accept`
    /// refuses, or the constraints of other pods would be violated, the tables are restored. Meant for a clone that a plan
    /// is made on.
    ///
    /// # Errors
    /// Why the pod is not moved.
    pub fn relocate(
        &mut self,
        pod: &Pod,
        accept: impl FnOnce(&Relocation) -> bool,
    ) -> Result<Relocation, Unmoved> {
        let from = pod.spec.node_name.clone();
        let bound = self.tables.has_bonds();
        let before = bound.then(|| self.tables.strained_bonds());
        let left = self.fullness_of(&from).unwrap_or_default();
        let probe = replacement(pod);
        let to = match self.schedule(&[&probe]).pop().map(|decision| decision.outcome) {
            Some(Outcome::Bind { node }) => node,
            outcome => {
                self.remove_pod(&probe.metadata.uid);
                let why = outcome.and_then(|outcome| outcome.explanation().cloned());
                return Err(why.map_or(Unmoved::Stays, |why| Unmoved::NoFeasibleNode(Box::new(why))));
            }
        };
        let there = self.fullness_of(&to).unwrap_or_default();
        self.remove_pod(&pod.metadata.uid);
        let move_ = Relocation {
            left: [left, self.fullness_of(&from).unwrap_or_default()],
            joined: [self.without(&probe, &to), there],
            from,
            to,
        };
        let harms = |scheduler: &mut Self| {
            before.is_some_and(|before| !scheduler.tables.strained_bonds().is_subset(&before))
        };
        let refused = if move_.from == move_.to {
            Some(Unmoved::Stays)
        } else if !accept(&move_) {
            Some(Unmoved::Unwanted(move_.clone()))
        } else if harms(self) {
            Some(Unmoved::Harms(move_.clone()))
        } else {
            None
        };
        let Some(refused) = refused else { return Ok(move_) };
        self.remove_pod(&probe.metadata.uid);
        self.pod(pod);
        Err(refused)
    }

    /// The utilization of the node without this pod.
    fn without(&mut self, pod: &Pod, node: &str) -> Fullness {
        let Some(placed) = self.tables.pods.find(&pod.metadata.uid) else {
            return self.fullness_of(node).unwrap_or_default();
        };
        self.tables.weigh(placed, -1);
        let fullness = self.fullness_of(node).unwrap_or_default();
        self.tables.weigh(placed, 1);
        fullness
    }
}

/// The pod as its owner would recreate it. It does not preempt others.
fn replacement(pod: &Pod) -> Pod {
    let mut probe = pod.clone();
    probe.metadata.uid = format!("{}/replacement", pod.metadata.uid);
    probe.spec.node_name.clear();
    probe.spec.preemption_policy = Some(PreemptionPolicy::Never);
    probe.status = Default::default();
    probe
}

impl Tables {
    fn fullness(&self, node: usize) -> Fullness {
        let share = |at: usize, id| {
            let whole = i128::from(self.nodes.allocatable(id, node)).max(1);
            let part = i128::from(self.nodes.in_use(at, node)).max(0) * i128::from(WHOLE);
            u64::try_from(part / whole).unwrap_or(u64::MAX)
        };
        Fullness {
            cpu: share(0, CPU),
            memory: share(1, MEMORY),
        }
    }

    /// True if any template has affinity or spread constraints on other pods.
    fn has_bonds(&self) -> bool {
        self.templates
            .rows
            .iter()
            .any(|(_, template)| template.has_bonds())
    }

    /// Templates with constraints on other pods, and the nodes on which these constraints are violated.
    fn strained_bonds(&mut self) -> BTreeSet<(usize, usize)> {
        let strained = self.strained(|_, template| template.has_bonds());
        strained
            .into_iter()
            .map(|(template, node, _)| (template, node))
            .collect()
    }

    /// Templates and nodes on which such a pod runs but would no longer be placed, with the reason. One pod of each
    /// template is checked as if it were unscheduled.
    fn strained(&mut self, requested: impl Fn(&Self, &Template) -> bool) -> Vec<(usize, usize, Rejection)> {
        let mut found = Vec::new();
        let nodes: Vec<usize> = self.nodes.existing().map(|(index, _)| index).collect();
        for node in nodes {
            let mut kinds: Vec<(usize, u32)> = self.nodes.rows[node]
                .pods
                .iter()
                .map(|pod| (self.pods.rows[*pod as usize].template as usize, *pod))
                .collect();
            kinds.sort_unstable();
            kinds.dedup_by_key(|(template, _)| *template);
            for (template, pod) in kinds {
                if !requested(self, &self.templates.rows[template]) || self.surely_fits(template, node) {
                    continue;
                }
                let promised_twice = |id| self.nodes.free(id, node) < 0;
                let overcommitted = self.templates.rows[template]
                    .load
                    .amounts
                    .iter()
                    .any(|(id, _)| promised_twice(*id));
                self.weigh(pod as usize, -1);
                let kind = &self.templates.rows[template];
                let rules = Rules::of(self, kind);
                let mut first = None;
                self.obstacles(kind, &rules, node, &mut |obstacle| {
                    first = first.or(Some(obstacle));
                });
                let why = first
                    .filter(|obstacle| !passes(obstacle, overcommitted))
                    .map(|obstacle| self.rejection(kind, obstacle));
                self.weigh(pod as usize, 1);
                found.extend(why.map(|why| (template, node, why)));
            }
        }
        found
    }

    /// A quick check: the node itself is feasible, nothing on it is overcommitted, and no constraint on other pods applies.
    fn surely_fits(&self, template: usize, node: usize) -> bool {
        let kind = &self.templates.rows[template];
        let enough = |(id, _): &(usize, i64)| self.nodes.free(*id, node) >= 0;
        let repelled = |term: &usize| self.terms.rows[*term].repelled.total() != 0;
        self.stands(kind, node)
            && kind.load.amounts.iter().all(enough)
            && !kind.has_bonds()
            && kind.load.ports.is_empty()
            && !self.nodes.reserved.get(node)
            && !self.label_sets.rows[kind.label_set].terms.iter().any(repelled)
    }
}

/// Obstacles that do not justify a move: node conditions, and resources or ports reserved for another pod.
fn passes(obstacle: &Obstacle<'_>, overcommitted: bool) -> bool {
    match obstacle {
        Obstacle::Resource(_) => !overcommitted,
        Obstacle::Cordoned | Obstacle::NotReady | Obstacle::OtherNode | Obstacle::HostPort(_) => true,
        Obstacle::Taint(key, ..) => key.starts_with(CONDITIONS),
        _ => false,
    }
}
