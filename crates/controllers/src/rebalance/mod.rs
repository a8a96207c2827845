//! The rebalancer: moves pods to better nodes, within disruption budgets, rate limits and the state of their workloads.
//!
//! Two kinds of pods are moved. A *misplaced* pod would no longer be scheduled to its node, because of labels, taints,
//! affinity, spread, or because the node is overcommitted. A pod on an *overfull* node is moved if the scheduler prefers
//! another node that, even with the pod, is emptier by a margin. A move never makes another pod misplaced.
//!
//! Rebalancing terminates: each move either reduces the number of misplaced pods, or leaves it unchanged and moves load to
//! a node that stays less full than the first one was, by the margin. Both quantities are bounded below.
//!
//! A move is an annotation on the pod, which makes its replica set create a replacement, as for a drain; the pod is evicted
//! once the replacement is ready. The annotation holds the complete state of a move, so a new leader can continue it.

mod choose;
mod mark;
mod movable;
mod progress;

use skep_api::{Kind, Namespace, ObjectKey, Pod, Resource, Time, well_known};
use skep_scheduler::Fullness;
use skep_state::State;

use crate::Settings;

pub(crate) use choose::{Choice, choose};
pub use mark::Moving;
pub(crate) use progress::{advance, started, stopped};

/// Component name in events.
pub(crate) const COMPONENT: &str = "rebalancer";

/// The margin, in millionths of utilization: how much emptier the new node has to be than the old one, the pod included.
pub(crate) const MARGIN: u64 = 100_000;

/// The most moves in a plan.
const PLANNED_MAX: usize = 100;

/// A pod that is to be moved.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Move {
    /// The pod.
    pub pod: ObjectKey,
    /// Its uid.
    pub uid: String,
    /// Its topmost owner.
    pub owner: (Kind, ObjectKey),
    /// The uid of its replica set.
    pub(crate) set: String,
    /// Its current node.
    pub from: String,
    /// The node expected for the replacement.
    pub to: String,
    /// The reason with figures, for people.
    pub why: String,
    /// True if the reason is an overfull node, not a misplaced pod.
    pub overfull: bool,
    /// Why the move does not start at once; empty if it does.
    pub held_by: String,
}

/// A pod that should be moved but cannot be.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Held {
    /// The pod.
    pub pod: ObjectKey,
    /// Its current node.
    pub node: String,
    /// Why it should be moved.
    pub why: String,
    /// Why it cannot be moved.
    pub by: String,
}

/// The rebalancer's plan.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RebalancePlan {
    /// The namespaces with rebalancing enabled; `None` for all.
    pub namespaces: Option<Vec<String>>,
    /// Moves in progress: the pod, its current node, and its annotation.
    pub in_progress: Vec<(ObjectKey, String, Moving)>,
    /// Planned moves, in order.
    pub moves: Vec<Move>,
    /// Pods that are held back, by name.
    pub held: Vec<Held>,
}

/// Plans rebalancing for this state, first where it is enabled and then everywhere else; nothing is changed.
pub fn plan(state: &State, settings: &Settings, now: Time) -> RebalancePlan {
    let mut scheduler = crate::manager::scheduler_of(state, settings);
    let in_progress: Vec<_> = state
        .list::<Pod>(None)
        .filter_map(|pod| Some((pod.key(), pod.spec.node_name.clone(), Moving::of(pod)?)))
        .collect();
    let limits = settings.rebalancing;
    let open = limits
        .at_once
        .saturating_sub(in_progress.len())
        .min(limits.per_minute);
    let mut plan = RebalancePlan {
        namespaces: (!limits.everywhere).then(|| opted_in(state)),
        in_progress,
        ..RebalancePlan::default()
    };
    let mut choice = Choice::new(PLANNED_MAX, true);
    choose(
        state,
        &mut scheduler,
        &|pod| is_enabled(state, settings, pod),
        now,
        &mut choice,
    );
    let enabled = choice.moves.len();
    choose(
        state,
        &mut scheduler,
        &|pod| !is_enabled(state, settings, pod),
        now,
        &mut choice,
    );
    let mut sets = std::collections::BTreeSet::new();
    let mut begun = 0;
    for (index, one) in choice.moves.iter_mut().enumerate() {
        one.held_by = if index >= enabled {
            "rebalancing is off here".to_owned()
        } else if !sets.insert(one.set.clone()) {
            "one pod of a replica set at a time".to_owned()
        } else if begun >= open {
            let many = limits.at_once;
            let pace = limits.per_minute;
            format!("{many} are under way at most, {pace} begin in a minute")
        } else {
            begun += 1;
            String::new()
        };
    }
    (plan.moves, plan.held) = (choice.moves, choice.held.into_values().collect());
    plan
}

/// True if rebalancing is enabled for the pod's namespace.
pub(crate) fn is_enabled(state: &State, settings: &Settings, pod: &Pod) -> bool {
    let namespace = state.get::<Namespace>(&ObjectKey::cluster(&pod.metadata.namespace));
    match namespace.and_then(opt_in) {
        Some(opt_in) => opt_in,
        None => settings.rebalancing.everywhere,
    }
}

/// The setting of a namespace, if it has one.
pub(crate) fn opt_in(namespace: &Namespace) -> Option<bool> {
    let value = namespace.metadata.annotations.get(well_known::REBALANCE)?;
    value.parse().ok()
}

fn opted_in(state: &State) -> Vec<String> {
    let opted_in = state
        .list::<Namespace>(None)
        .filter(|one| opt_in(one) == Some(true));
    opted_in.map(|one| one.metadata.name.clone()).collect()
}

/// `92% of its memory`.
pub(crate) fn describe_fullness(fullness: Fullness) -> String {
    let percent = fullness.most() * 100 / skep_scheduler::WHOLE;
    format!("{percent}% of its {}", fullness.scarcer())
}

/// True if moving a pod between nodes with these utilizations is worthwhile.
pub(crate) fn is_better(left: Fullness, joined: Fullness) -> bool {
    joined.most().saturating_add(MARGIN) <= left.most()
}
