//! Follows machines through their phases by what their nodes do, and marks the nodes accordingly.

use std::{collections::BTreeMap, time::Duration};

use skep_api::{
    Machine, MachinePhase, Node, NodePool, PoolAutoscaling, Taint,
    autoscaling::{POWER_OFF, SCALE_DOWN},
};
use skep_state::{Change, State};

use super::{Pool, drain, template::CONDITION_TAINTS};
use crate::{
    clock::is_ahead,
    node::is_retired,
    node_pool::{is_ready, pool_of},
};

/// A node that is still ready after this time has not powered off.
const POWER_OFF_SECONDS: i32 = 300;

/// The longest back-off of a zone: one that ends later is from a clock that was ahead.
const BACKOFF_MAX: Duration = Duration::from_secs(1800);

pub(super) fn scale_down_taint() -> Taint {
    Taint {
        key: SCALE_DOWN.to_owned(),
        ..Taint::default()
    }
}

/// Derives the taint and the request to power off from the phases, so that neither outlives its machine or pool.
pub(super) fn mark_nodes(state: &State) -> Vec<Change> {
    let machines = state
        .list::<NodePool>(None)
        .flat_map(|pool| &pool.status.machines);
    let phases: BTreeMap<&String, MachinePhase> =
        machines.map(|machine| (&machine.node, machine.phase)).collect();
    let change = |node: &Node| {
        let phase = phases.get(&node.metadata.name).copied().unwrap_or_default();
        // A waking node is not ready yet, which is no outage.
        let retired = phase.is_retired() || phase == MachinePhase::Waking && !is_ready(node);
        let off = phase == MachinePhase::PoweringOff;
        if (retired, off)
            == (
                is_retired(node),
                node.metadata.annotations.contains_key(POWER_OFF),
            )
        {
            return None;
        }
        let mut node = node.clone();
        node.spec.taints.retain(|taint| taint.key != SCALE_DOWN);
        node.spec.taints.extend(retired.then(scale_down_taint));
        node.metadata.annotations.remove(POWER_OFF);
        node.metadata
            .annotations
            .extend(off.then(|| (POWER_OFF.to_owned(), node.status.node_info.boot_id.clone())));
        Some(Change::update(node))
    };
    state.list::<Node>(None).filter_map(change).collect()
}

/// `is_paused` during a widespread outage, in which no machine is given up or emptied.
pub(super) fn advance(pool: &mut Pool<'_>, is_paused: bool, changes: &mut Vec<Change>) {
    if pool.wakes {
        enrol(pool);
    }
    let provider = &pool.settings.provider;
    let stored = pool.stored;
    pool.status.machines.retain(|machine| {
        machine.provider == *provider
            || !matches!(machine.phase, MachinePhase::Ordered | MachinePhase::Foreign)
    });
    pool.status
        .backoffs
        .retain(|backoff| backoff.zone.is_empty() || stored.spec.zones.contains(&backoff.zone));
    let latest = pool.now.plus(BACKOFF_MAX);
    pool.status
        .backoffs
        .retain(|backoff| !is_ahead(backoff.until, latest));
    for index in 0..pool.status.machines.len() {
        let mut machine = pool.status.machines[index].clone();
        let ready = pool.node(&machine).is_some_and(is_ready);
        match machine.phase {
            MachinePhase::Requested | MachinePhase::Starting | MachinePhase::Waking => {
                await_node(pool, &mut machine, is_paused);
            }
            MachinePhase::Draining if is_paused => {
                drain::abort(pool, &mut machine, "too many nodes are not ready", changes);
            }
            MachinePhase::Draining => drain::advance(pool, &mut machine, changes),
            MachinePhase::PoweringOff if !ready => machine.enter(MachinePhase::Asleep, pool.now),
            MachinePhase::PoweringOff if pool.has_lasted(machine.since, POWER_OFF_SECONDS) => {
                drain::abort(
                    pool,
                    &mut machine,
                    "it has not powered off; see its agent's log",
                    changes,
                );
            }
            MachinePhase::Asleep if ready => machine.enter(MachinePhase::Running, pool.now),
            _ => {}
        }
        pool.status.machines[index] = machine;
    }
}

/// Wake-on-LAN: the pool's machines are those of its nodes whose agents offer to power off.
fn enrol(pool: &mut Pool<'_>) {
    let address = |node: &Node| {
        Some(node.status.node_info.wake_on_lan_address.clone()).filter(|address| !address.is_empty())
    };
    let mut machines = std::mem::take(&mut pool.status.machines);
    let offered = pool
        .unmanaged
        .iter()
        .filter(|node| is_ready(node) && address(node).is_some());
    let slots = PoolAutoscaling::MACHINES_MAX.saturating_sub(machines.len());
    machines.extend(offered.take(slots).map(|node| Machine {
        name: node.metadata.name.clone(),
        node: node.metadata.name.clone(),
        provider: pool.settings.provider.clone(),
        phase: MachinePhase::Running,
        since: pool.now.whole_secs(),
        ..Machine::default()
    }));
    machines.retain_mut(|machine| {
        if machine.provider != pool.settings.provider {
            return true;
        }
        let member = pool
            .node(machine)
            .filter(|node| pool_of(node) == Some(pool.name()));
        let Some((node, address)) = member.zip(member.and_then(address)) else {
            return false;
        };
        (machine.id, machine.zone) = (address, pool.zone_of(node).to_owned());
        true
    });
    pool.status.machines = machines;
}

fn await_node(pool: &mut Pool<'_>, machine: &mut Machine, is_paused: bool) {
    if machine.node.is_empty() {
        machine.node = find_node(pool, machine).unwrap_or_default();
    }
    let is_usable = |node: &&Node| {
        is_ready(node)
            && !is_retired(node)
            && !node
                .spec
                .taints
                .iter()
                .any(|taint| taint.key.starts_with(CONDITION_TAINTS))
    };
    let timeout = pool.settings.provision_timeout_seconds;
    if let Some(node) = pool.node(machine).filter(is_usable) {
        machine.enter(MachinePhase::Running, pool.now);
        pool.status.last_scale_up_time = Some(machine.since);
        if pool_of(node) != Some(pool.name()) || pool.zone_of(node) != machine.zone {
            return fail(
                pool,
                machine,
                "has joined without the pool and zone of its order; give its agent --pool and --zone",
            );
        }
        pool.status
            .backoffs
            .retain(|backoff| backoff.zone != machine.zone);
        pool.note("MachineReady", format!("Node {} is ready", machine.node));
    } else if pool.has_lasted(machine.since, timeout) && !is_paused {
        fail(
            pool,
            machine,
            &format!("has not become a ready node within {timeout} s"),
        );
        let next = match machine.phase {
            MachinePhase::Waking => MachinePhase::Asleep,
            _ if machine.node.is_empty() => MachinePhase::Deleting,
            _ => MachinePhase::Draining,
        };
        machine.enter(next, pool.now);
    }
}

fn fail(pool: &mut Pool<'_>, machine: &Machine, what: &str) {
    let message = format!("{} {what}", machine.name);
    pool.status.back_off(&machine.zone, message.clone(), pool.now);
    pool.warn("FailedToScaleUpGroup", message);
}

/// The node with the machine's name, with its provider id, or named as the last part of that id.
fn find_node(pool: &Pool<'_>, machine: &Machine) -> Option<String> {
    let mut nodes = pool.state.list::<Node>(None);
    let node = nodes.find(|node| node.metadata.name == machine.name || node.is_instance(&machine.id))?;
    let is_taken = pool
        .status
        .machines
        .iter()
        .any(|other| other.node == node.metadata.name);
    (!is_taken).then(|| node.metadata.name.clone())
}
