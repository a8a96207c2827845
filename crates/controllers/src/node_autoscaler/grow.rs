//! Scale-up: packs all pending pods, largest first, onto the nodes that are on their way, and then onto new ones.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
};

use skep_api::{Condition, ConditionStatus, Machine, Pod};
use skep_state::State;

use super::{COMPONENT, NodeAutoscaler, Pool, Trial, new_node};
use crate::{EventNote, events::is_recorded, node::stranded_pods, pods::is_active};

/// The most pending pods that a pass considers: the newest, so that hopeless ones cannot crowd out the others.
const PENDING_MAX: usize = 2000;

/// The most machines that a pass orders for pods.
const ORDERS_MAX: usize = 100;

/// The most pods that get an event for one machine, or for the lack of one.
const EVENTS_MAX: usize = 10;

const NOT_TRIGGERED: &str = "NotTriggerScaleUp";

/// By the uid of a pod: why each pool adds no node for it.
type Obstacles<'a> = BTreeMap<&'a str, BTreeSet<String>>;

pub(super) fn grow(input: &NodeAutoscaler<'_>, pools: &mut [Pool<'_>], trial: &mut Trial<'_>) {
    pools.iter_mut().for_each(fill_to_minimum);
    let mut pending = pending(input);
    trial.place(&mut pending);
    for pool in &*pools {
        let upcoming = pool
            .status
            .machines
            .iter()
            .filter(|machine| machine.phase.is_upcoming());
        for node in upcoming.filter_map(|machine| new_node(pool.state, pool.stored, machine)) {
            if pending.is_empty() {
                return;
            }
            trial.add(&node);
            trial.place(&mut pending);
        }
    }
    for _ in 0..ORDERS_MAX {
        let mut obstacles = Obstacles::new();
        if !pools
            .iter_mut()
            .any(|pool| add_node(pool, trial, &mut pending, &mut obstacles))
        {
            return pools[0].events.extend(explain(input.state, &pending, &obstacles));
        }
    }
}

fn fill_to_minimum(pool: &mut Pool<'_>) {
    let min = pool.stored.spec.min_per_zone;
    for zone in pool.zones() {
        while pool.size(zone) < min
            && let Some(machine) = pool.offers(zone).into_iter().flatten().next()
        {
            pool.accept(machine, &format!("for the minimum of {min} a zone"));
        }
    }
}

/// Pods for which the scheduler has found neither a node nor victims, and those that wait on a lost node for room.
fn pending<'a>(input: &NodeAutoscaler<'a>) -> Vec<&'a Pod> {
    let stranded = stranded_pods(input.state, input.settings, input.now);
    let waits = |pod: &&Pod| {
        is_active(pod)
            && !pod.is_daemon()
            && pod.spec.scheduling_gates.is_empty()
            && pod.status.nominated_node_name.is_empty()
    };
    // Another scheduler marks the pod itself if it is unschedulable.
    let unplaced = input.state.unbound_pods().filter(|pod| {
        pod.spec.other_scheduler().is_none()
            || Condition::find(&pod.status.conditions, "PodScheduled").is_some()
    });
    let mut pods: Vec<&Pod> = unplaced.chain(stranded).filter(waits).collect();
    pods.sort_by_key(|pod| Reverse(pod.metadata.creation_timestamp));
    pods.truncate(PENDING_MAX);
    pods.sort_by_cached_key(|pod| {
        let requests = pod.requests();
        Reverse(["cpu", "memory"].map(|name| requests.get(name).copied()))
    });
    pods
}

fn has_waited(pool: &Pool<'_>, pod: &Pod) -> bool {
    let is_stranded = !pod.spec.node_name.is_empty();
    let refused = Condition::find(&pod.status.conditions, "PodScheduled")
        .filter(|one| one.status == ConditionStatus::False);
    let since = refused.and_then(|refused| refused.last_transition_time.or(pod.metadata.creation_timestamp));
    is_stranded || since.is_some_and(|since| pool.has_passed(since, pool.settings.scale_up_after_seconds))
}

/// Orders one machine if a pod that has waited long enough would fit on it.
fn add_node<'p>(
    pool: &mut Pool<'_>,
    trial: &mut Trial<'_>,
    pending: &mut Vec<&'p Pod>,
    obstacles: &mut Obstacles<'p>,
) -> bool {
    let due: Vec<&Pod> = pending
        .iter()
        .copied()
        .filter(|pod| has_waited(pool, pod))
        .collect();
    let mut refuse = |pod: &'p Pod, why: &str| {
        obstacles
            .entry(&pod.metadata.uid)
            .or_default()
            .insert(format!("{}: {why}", pool.name()));
    };
    let mut zones = pool.zones().into_iter().filter(|_| !due.is_empty());
    let Some(machine) = zones.find_map(|zone| choose(pool, zone, trial, &due, &mut refuse)) else {
        return false;
    };
    let placed = trial.place(pending);
    let message = format!(
        "Pool {} adds the machine {} for this pod",
        pool.name(),
        machine.name
    );
    pool.events.extend(
        placed
            .iter()
            .take(EVENTS_MAX)
            .map(|pod| EventNote::normal(*pod, COMPONENT, "TriggeredScaleUp", &message)),
    );
    pool.accept(machine, &format!("for {} of the pending pods", placed.len()));
    true
}

/// A machine of the zone on which one of the pods fits; its node stays in the trial.
fn choose<'p>(
    pool: &Pool<'_>,
    zone: &str,
    trial: &mut Trial<'_>,
    due: &[&'p Pod],
    refuse: &mut impl FnMut(&'p Pod, &str),
) -> Option<Machine> {
    let offers = pool
        .offers(zone)
        .map_err(|why| due.iter().for_each(|pod| refuse(pod, &why)))
        .ok()?;
    for machine in offers {
        let Some(node) = new_node(pool.state, pool.stored, &machine) else {
            due.iter()
                .for_each(|pod| refuse(pod, "it has no node to copy; state autoscaling.resources"));
            continue;
        };
        trial.add(&node);
        if due.iter().any(|pod| {
            trial
                .check(pod, &node.metadata.name)
                .map_err(|why| refuse(pod, &why))
                .is_ok()
        }) {
            return Some(machine);
        }
        trial.withdraw(&node);
    }
    None
}

/// Reports why pods get no node: for one pod of each owner, and not again while the event exists.
fn explain(state: &State, pending: &[&Pod], obstacles: &Obstacles<'_>) -> Vec<EventNote> {
    let mut owners = BTreeSet::new();
    let refused = pending
        .iter()
        .filter_map(|pod| Some((*pod, obstacles.get(pod.metadata.uid.as_str())?)));
    let firsts = refused.filter(|(pod, _)| {
        owners.insert(
            pod.metadata
                .controller()
                .map_or(&pod.metadata.uid, |owner| &owner.uid)
                .clone(),
        )
    });
    let notes = firsts.take(EVENTS_MAX).map(|(pod, reasons)| {
        let reasons: Vec<&str> = reasons.iter().map(String::as_str).collect();
        EventNote::normal(
            pod,
            COMPONENT,
            NOT_TRIGGERED,
            format!("No node is added: {}", reasons.join("; ")),
        )
    });
    notes.filter(|note| !is_recorded(state, note)).collect()
}
