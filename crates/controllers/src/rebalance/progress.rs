//! Moves in progress: the pod is evicted once its replacement is ready elsewhere, or stays if the move fails.

use std::time::Duration;

use skep_admission::owners::controllers_of;
use skep_api::{EventType, ObjectKey, Pod, PodDisruptionBudget, ReplicaSet, Resource, Time, well_known};
use skep_scheduler::Scheduler;
use skep_state::{Change, DeleteOptions, Precondition, State, Verb};

use super::{COMPONENT, Move, Moving, describe_fullness, is_better};
use crate::{
    EventNote, Replicated,
    clock::is_ahead,
    pods::{dependents, is_active},
    replacement::{self, Replacement, replaceable},
};

/// How long a replacement may take to become ready.
const MOVE_TIMEOUT: Duration = Duration::from_secs(300);

/// How long a pod is left alone after a failed move.
const PAUSE: Duration = Duration::from_secs(600);

impl Move {
    /// Starts a move by marking the pod for replacement.
    pub(crate) fn begin(&self, state: &State, now: Time) -> Option<Change> {
        let mut pod = state
            .get::<Pod>(&self.pod)
            .filter(|pod| pod.metadata.uid == self.uid)?
            .clone();
        Moving::begin(self, now).put(&mut pod);
        replacement::mark(&mut pod, now);
        Some(Change::update(pod))
    }
}

/// The next step for a pod that is being moved.
pub(crate) fn advance(
    state: &State,
    scheduler: &Scheduler,
    key: &ObjectKey,
    now: Time,
) -> (Option<Change>, Option<EventNote>) {
    let found = state.get::<Pod>(key).filter(|pod| is_active(pod));
    let Some((pod, moving)) = found.and_then(|pod| Some((pod, Moving::of(pod)?))) else {
        return (None, None);
    };
    match next(state, scheduler, pod, &moving, now) {
        Next::Wait => (replacement::keep_up(pod, now), None),
        Next::Go => (Some(evict(pod)), None),
        Next::Abort(why) => {
            let message = format!("Stays on {}: {why}", pod.spec.node_name);
            let note = EventNote::warning(pod, COMPONENT, "RebalancingGivenUp", message);
            (Some(abort(pod, now)), Some(note))
        }
    }
}

enum Next {
    Wait,
    Go,
    Abort(String),
}

fn next(state: &State, scheduler: &Scheduler, pod: &Pod, moving: &Moving, now: Time) -> Next {
    let Some(set) = &replaceable(state, pod) else {
        return Next::Abort("it is not ready any more, or its replica set is gone".to_owned());
    };
    if now.since(moving.since) > MOVE_TIMEOUT || is_ahead(moving.since, now) {
        let waited = skep_api::duration::human(MOVE_TIMEOUT);
        return Next::Abort(format!("its replacement did not serve within {waited}"));
    }
    match replacement::replacement(state, set, pod, now) {
        Replacement::Awaited(_) => Next::Wait,
        Replacement::Unschedulable(why) => Next::Abort(why),
        Replacement::Ready => match is_still_better(state, scheduler, set, pod, moving) {
            Err(why) => Next::Abort(why),
            Ok(()) if budgets_allow(state, pod) => Next::Go,
            Ok(()) => Next::Wait,
        },
    }
}

/// True if the replacement's node is still the better one.
fn is_still_better(
    state: &State,
    scheduler: &Scheduler,
    set: &ReplicaSet,
    pod: &Pod,
    moving: &Moving,
) -> Result<(), String> {
    let Some(new) = newest(state, set, pod) else {
        return Ok(());
    };
    let from = &pod.spec.node_name;
    let to = &new.spec.node_name;
    if from == to {
        return Err(format!(
            "its replacement {} came to the same node",
            new.metadata.name
        ));
    }
    let full = |node: &str| scheduler.fullness_of(node).unwrap_or_default();
    let left = full(from);
    let joined = full(to);
    if moving.overfull && !is_better(left, joined) {
        return Err(format!(
            "things have changed: {from} uses {}, and {to} {} with its replacement {}",
            describe_fullness(left),
            describe_fullness(joined),
            new.metadata.name
        ));
    }
    Ok(())
}

/// The most recently created other pod of the set.
fn newest<'a>(state: &'a State, set: &'a ReplicaSet, pod: &Pod) -> Option<&'a Pod> {
    dependents::<Pod>(state, &set.metadata.uid)
        .filter(|one| is_active(one) && one.metadata.uid != pod.metadata.uid)
        .max_by_key(|one| {
            (
                one.metadata.creation_timestamp,
                one.available_at(0),
                &one.metadata.name,
            )
        })
}

fn budgets_allow(state: &State, pod: &Pod) -> bool {
    let budgets = state.list::<PodDisruptionBudget>(Some(&pod.metadata.namespace));
    let mut selecting = budgets.filter(|budget| budget.selects(&pod.metadata.labels));
    selecting.all(|budget| {
        budget.status.disruptions_allowed > 0
            && budget.status.observed_generation >= budget.metadata.generation
    })
}

fn evict(pod: &Pod) -> Change {
    Change {
        only_if: Precondition {
            uid: Some(pod.metadata.uid.clone()),
            revision: None,
        },
        verb: Verb::Evict {
            pod: pod.key(),
            options: DeleteOptions::default(),
        },
    }
}

/// Removes the mark: the replica set deletes the surplus pod, and this one is left alone for a while.
fn abort(pod: &Pod, now: Time) -> Change {
    let mut pod = pod.clone();
    let annotations = &mut pod.metadata.annotations;
    annotations.remove(well_known::REBALANCE_MOVE);
    annotations.remove(well_known::REPLACED_UNTIL);
    let after = now.plus(PAUSE).whole_secs().to_string();
    annotations.insert(well_known::REBALANCE_AFTER.to_owned(), after);
    Change::update(pod)
}

/// Events for the start of a move, on the pod and its topmost owner.
pub(crate) fn started(state: &State, pod: &Pod, moving: &Moving) -> Vec<EventNote> {
    let from = &pod.spec.node_name;
    let to = &moving.to;
    let why = &moving.why;
    let first = "a replacement is started first";
    let of_pod = format!("Moves from {from} to {to}: {why}; {first}");
    let of_owner = format!(
        "Moves pod {} from {from} to {to}: {why}; {first}",
        pod.metadata.name
    );
    events_for_both(state, pod, "Rebalancing", of_pod, of_owner)
}

/// Events for the eviction of a moved pod.
pub(crate) fn stopped(state: &State, pod: &Pod) -> Vec<EventNote> {
    let set = Replicated::owning(state, pod);
    let from = &pod.spec.node_name;
    let new = set.as_ref().and_then(|set| newest(state, set, pod));
    let destination = new.map_or_else(String::new, |new| {
        format!(
            ": {} serves on {} in its place",
            new.metadata.name, new.spec.node_name
        )
    });
    let of_pod = format!("Leaves {from}{destination}");
    let of_owner = format!("Pod {} leaves {from}{destination}", pod.metadata.name);
    events_for_both(state, pod, "Rebalanced", of_pod, of_owner)
}

fn events_for_both(
    state: &State,
    pod: &Pod,
    reason: &str,
    of_pod: String,
    of_owner: String,
) -> Vec<EventNote> {
    let owner = controllers_of(state, &pod.metadata).last();
    let of_owner = owner.map(|owner| EventNote::about(owner, EventType::Normal, COMPONENT, reason, of_owner));
    [EventNote::normal(pod, COMPONENT, reason, of_pod)]
        .into_iter()
        .chain(of_owner)
        .collect()
}
