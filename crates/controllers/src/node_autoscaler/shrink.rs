//! Scale-down: finds the nodes that the cluster could do without, all together, and begins to drain those that have been idle
//! for long enough.

use std::{cmp::Reverse, collections::BTreeMap};

use skep_api::{Machine, MachinePhase, Node, ResourceList, Time};
use skep_state::State;

use super::{
    NodeAutoscaler, Pool, Trial,
    blockers::{self, pods_to_move},
};
use crate::node_pool::is_ready;

/// The most nodes that are drained at once. Only one of them may have pods.
const DRAINS_MAX: usize = 10;

/// The least time for which a node is not ready before it is removed.
const UNREADY_SECONDS: i32 = 1200;

/// Limits the drains across all pools.
struct Pace {
    grown_at: Option<Time>,
    is_growing: bool,
    drains: usize,
    moves_pods: bool,
}

pub(super) fn shrink(input: &NodeAutoscaler<'_>, pools: &mut [Pool<'_>], trial: &mut Trial<'_>) {
    let machines = || pools.iter().flat_map(|pool| &pool.status.machines);
    let draining = || machines().filter(|machine| machine.phase == MachinePhase::Draining);
    let mut pace = Pace {
        grown_at: pools
            .iter()
            .filter_map(|pool| pool.status.last_scale_up_time)
            .max(),
        is_growing: pools.iter().any(|pool| {
            pool.check_provider().is_ok()
                && pool
                    .status
                    .machines
                    .iter()
                    .any(|machine| machine.phase.is_upcoming())
        }),
        drains: draining().count(),
        moves_pods: false,
    };
    // While pods move, they exist twice: the cluster would look fuller than it is.
    if draining().any(|machine| pods_to_move(input.state, &machine.node).next().is_some()) {
        return;
    }
    for pool in pools.iter_mut().rev() {
        shrink_pool(pool, trial, &mut pace);
    }
}

fn shrink_pool(pool: &mut Pool<'_>, trial: &mut Trial<'_>, pace: &mut Pace) {
    let mut spare: BTreeMap<&str, i32> = pool
        .zones()
        .into_iter()
        .map(|zone| (zone, pool.serving(zone) - pool.stored.spec.min_per_zone))
        .collect();
    for index in candidates(pool) {
        let mut machine = pool.status.machines[index].clone();
        let is_empty =
            pods_to_move(pool.state, &machine.node).next().is_none() && !trial.has_guests(&machine.node);
        match check_idle(pool, &machine, spare.get_mut(machine.zone.as_str()), trial) {
            Ok(()) => retire_when_due(pool, &mut machine, is_empty, pace),
            Err(why) => (machine.idle_since, machine.message) = (None, format!("kept: {why}")),
        }
        pool.status.machines[index] = machine;
    }
}

/// Indexes of the running machines. Those that are idle already come first, so that the choice is stable; then the emptiest.
fn candidates(pool: &Pool<'_>) -> Vec<usize> {
    let machines = &pool.status.machines;
    let mut running: Vec<usize> = (0..machines.len())
        .filter(|index| machines[*index].phase == MachinePhase::Running)
        .collect();
    running.sort_by_cached_key(|index| {
        let machine = &machines[*index];
        (
            machine.idle_since.is_none(),
            pool.node(machine).map(|node| requested_percent(pool.state, node)),
            Reverse(*index),
        )
    });
    running
}

/// `spare` counts the zone's nodes above the minimum; `None` for a zone that the pool no longer lists.
fn check_idle(
    pool: &Pool<'_>,
    machine: &Machine,
    spare: Option<&mut i32>,
    trial: &mut Trial<'_>,
) -> Result<(), String> {
    blockers::check(pool, machine)?;
    let Some(node) = pool.node(machine).filter(|node| is_ready(node)) else {
        return match pods_to_move(pool.state, &machine.node).next() {
            _ if pool.wakes => Err("it is not ready".to_owned()),
            Some(_) => Err("it is not ready, and its pods may still run".to_owned()),
            None => Ok(()),
        };
    };
    let threshold = pool.settings.idle_below_percent;
    if requested_percent(pool.state, node) >= threshold {
        return Err(format!("its pods request at least {threshold}% of it"));
    }
    if spare.as_deref().is_some_and(|spare| *spare <= 0) {
        return Err(format!("the minimum is {} a zone", pool.stored.spec.min_per_zone));
    }
    pods_to_move(pool.state, &machine.node).try_for_each(|pod| blockers::check_budgets(pool.state, pod))?;
    trial.vacate(node)?;
    if let Some(spare) = spare {
        *spare -= 1;
    }
    Ok(())
}

fn retire_when_due(pool: &mut Pool<'_>, machine: &mut Machine, is_empty: bool, pace: &mut Pace) {
    let since = *machine.idle_since.get_or_insert(pool.now.whole_secs());
    let after = pool.settings.scale_down_after_seconds;
    let cooldown = pool.settings.cooldown_seconds;
    let (what, after) = if pool.node(machine).is_some_and(is_ready) {
        ("idle", after)
    } else {
        ("not ready", after.max(UNREADY_SECONDS))
    };
    let wait = if !pool.has_lasted(since, after) {
        format!("removed after {after} s of that")
    } else if pace.is_growing
        || pace
            .grown_at
            .is_some_and(|grown| !pool.has_passed(grown, cooldown))
    {
        format!("no node is removed within {cooldown} s of growing")
    } else if let Err(why) = pool.check_provider() {
        why
    } else if pace.drains >= DRAINS_MAX || pace.moves_pods {
        "other nodes are drained first".to_owned()
    } else {
        pace.drains += 1;
        pace.moves_pods = !is_empty;
        pool.note("ScaleDown", format!("Draining {}, which is {what}", machine.name));
        return machine.enter(MachinePhase::Draining, pool.now);
    };
    machine.message = format!("{what}; {wait}");
}

/// Requests in percent of the scarcest resource. Daemons do not count: they go with the node.
fn requested_percent(state: &State, node: &Node) -> i32 {
    let mut requested = ResourceList::new();
    for (name, amount) in pods_to_move(state, &node.metadata.name).flat_map(skep_api::Pod::requests) {
        *requested.entry(name).or_default() += amount;
    }
    let shares = requested
        .iter()
        .filter_map(|(name, amount)| Some(amount.ratio(node.status.allocatable.get(name)?)));
    shares.map(|share| (share * 100.0) as i32).max().unwrap_or(0)
}
