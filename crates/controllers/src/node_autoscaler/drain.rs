//! Drains a node as `skep drain` does: replacements start first, and evictions respect disruption budgets.

use std::collections::BTreeSet;

use skep_api::{Machine, MachinePhase, Pod, Resource, well_known::REPLACED_UNTIL};
use skep_state::{Change, DeleteOptions, Precondition, Verb};

use super::{
    Pool,
    blockers::{self, pods_to_move},
};
use crate::{Replacement, keep_up, node::is_retired, node_pool::is_ready, replaceable, replacement};

/// A drain that has not evicted all pods by then is given up. Evicted pods get their whole grace period.
const TIMEOUT_SECONDS: i32 = 600;

pub(super) fn advance(pool: &mut Pool<'_>, machine: &mut Machine, changes: &mut Vec<Change>) {
    match blockers::check(pool, machine).and_then(|()| evictions(pool, machine)) {
        Ok(next) => changes.extend(next),
        Err(why) => return abort(pool, machine, &why, changes),
    }
    let node = pool.node(machine);
    // No agent confirms the end of the evicted pods of an unready node.
    let is_left = |pod: &&Pod| {
        !pod.is_daemon() && !pod.is_terminal() && (!pod.metadata.is_deleting() || node.is_some_and(is_ready))
    };
    if let Some(pod) = pool.state.pods_on(&machine.node).find(is_left) {
        machine.message = format!("waiting for pod {}", pod.key());
    } else if node.is_none_or(is_retired) {
        let (phase, verb) = if pool.wakes {
            (MachinePhase::PoweringOff, "Powering off")
        } else {
            (MachinePhase::Deleting, "Deleting")
        };
        machine.enter(phase, pool.now);
        pool.note("ScaleDownEmpty", format!("{verb} {}", machine.name));
    }
}

/// Returns the node to service.
pub(super) fn abort(pool: &mut Pool<'_>, machine: &mut Machine, why: &str, changes: &mut Vec<Change>) {
    machine.enter(MachinePhase::Running, pool.now);
    pool.warn("ScaleDownFailed", format!("Keeping {}: {why}", machine.name));
    for mut pod in pods_to_move(pool.state, &machine.node).cloned() {
        if pod.metadata.annotations.remove(REPLACED_UNTIL).is_some() {
            changes.push(Change::update(pod));
        }
    }
}

/// The next step for one pod of each owner, once the node is tainted.
fn evictions(pool: &Pool<'_>, machine: &Machine) -> Result<Vec<Change>, String> {
    let mut changes = Vec::new();
    let mut owners = BTreeSet::new();
    if !pool.node(machine).is_some_and(is_retired) {
        return Ok(changes);
    }
    for pod in pods_to_move(pool.state, &machine.node) {
        if pool.has_lasted(machine.since, TIMEOUT_SECONDS) {
            return Err(format!(
                "pod {} could not be moved within {TIMEOUT_SECONDS} s",
                pod.key()
            ));
        }
        if pod
            .metadata
            .controller()
            .is_none_or(|owner| owners.insert(&owner.uid))
        {
            changes.extend(step(pool, pod)?);
        }
    }
    Ok(changes)
}

fn step(pool: &Pool<'_>, pod: &Pod) -> Result<Option<Change>, String> {
    match replaceable(pool.state, pod).map(|set| replacement(pool.state, &set, pod, pool.now)) {
        Some(Replacement::Unschedulable(why)) => Err(format!("pod {} stays, as {why}", pod.key())),
        Some(Replacement::Awaited(_)) => Ok(keep_up(pod, pool.now)),
        Some(Replacement::Ready) | None => {
            Ok(blockers::check_budgets(pool.state, pod).ok().map(|()| Change {
                only_if: Precondition {
                    uid: Some(pod.metadata.uid.clone()),
                    revision: None,
                },
                verb: Verb::Evict {
                    pod: pod.key(),
                    options: DeleteOptions::default(),
                },
            }))
        }
    }
}
