//! The conditions that keep a node from being removed, apart from a lack of room elsewhere. Errors are clauses for people.

use skep_admission_pod_security::is_added_tmp;
use skep_api::{
    Machine, Node, ObjectMeta, PersistentVolume, Pod, PodDisruptionBudget, Resource, StorageMedium,
    autoscaling::{SAFE_TO_EVICT, SCALE_DOWN_DISABLED},
    well_known::REBALANCE,
};
use skep_state::State;

use super::Pool;
use crate::{SYSTEM_NAMESPACE, node_pool::pool_of, pods::is_active, replaceable};

const DO_NOT_DISRUPT: (&str, &str) = ("karpenter.sh/do-not-disrupt", "true");
const NODE_MARKS: [(&str, &str); 2] = [(SCALE_DOWN_DISABLED, "true"), DO_NOT_DISRUPT];
const POD_MARKS: [(&str, &str); 3] = [(SAFE_TO_EVICT, "false"), (REBALANCE, "false"), DO_NOT_DISRUPT];

pub(super) fn pods_to_move<'a>(state: &'a State, node: &str) -> impl Iterator<Item = &'a Pod> + use<'a> {
    state
        .pods_on(node)
        .filter(|pod| is_active(pod) && !pod.is_daemon())
}

/// Checks ownership, marks and data; before a drain, and again at each of its steps.
pub(super) fn check(pool: &Pool<'_>, machine: &Machine) -> Result<(), String> {
    if machine.provider != pool.settings.provider {
        return Err(format!(
            "the pool no longer uses its provider {}",
            machine.provider
        ));
    }
    if machine.node.is_empty() {
        return Ok(());
    }
    if let Some(node) = pool.node(machine) {
        check_node(pool, node)?;
    }
    if let Some(volume) = pool.state.volumes_on(&machine.node).next() {
        return Err(format!("it holds the persistent volume {}", volume.metadata.name));
    }
    pods_to_move(pool.state, &machine.node)
        .try_for_each(|pod| check_pod(pool.state, pod).map_err(|why| format!("pod {} {why}", pod.key())))
}

fn check_node(pool: &Pool<'_>, node: &Node) -> Result<(), String> {
    check_marks(&node.metadata, &NODE_MARKS).map_err(|why| format!("it {why}"))?;
    if node.spec.unschedulable {
        return Err("it was cordoned by hand".to_owned());
    }
    let is_only_here = |volume: &&PersistentVolume| {
        let mut others = pool
            .state
            .list::<Node>(None)
            .filter(|other| other.metadata.name != node.metadata.name);
        volume.spec.node_affinity.is_some()
            && volume.is_reachable_from(node)
            && !others.any(|other| volume.is_reachable_from(other))
    };
    if let Some(volume) = pool
        .state
        .list::<PersistentVolume>(None)
        .filter(|volume| volume.manager().is_none())
        .find(is_only_here)
    {
        return Err(format!(
            "no other node reaches the persistent volume {}",
            volume.metadata.name
        ));
    }
    match pool_of(node).filter(|name| *name != pool.name()) {
        Some(other) => Err(format!("its node is in pool {other}")),
        None => Ok(()),
    }
}

fn check_marks(meta: &ObjectMeta, marks: &[(&str, &str)]) -> Result<(), String> {
    match marks.iter().find(|(key, value)| is_marked(meta, key, value)) {
        Some((key, value)) => Err(format!("has the annotation {key}={value}")),
        None => Ok(()),
    }
}

fn is_marked(meta: &ObjectMeta, key: &str, value: &str) -> bool {
    meta.annotations.get(key).is_some_and(|stated| stated == value)
}

fn check_pod(state: &State, pod: &Pod) -> Result<(), String> {
    let meta = &pod.metadata;
    if is_marked(meta, SAFE_TO_EVICT, "true") {
        return Ok(());
    }
    check_marks(meta, &POD_MARKS)?;
    let mut volumes = pod.spec.volumes.iter().filter(|one| !is_added_tmp(one));
    let local = volumes.find(|one| {
        one.host_path.is_some()
            || one
                .empty_dir
                .as_ref()
                .is_some_and(|dir| dir.medium != StorageMedium::Memory)
    });
    let why = if meta.controller().is_none() {
        "has no controller to recreate it".to_owned()
    } else if let Some(volume) = local {
        format!("has local data in its volume {}", volume.name)
    } else if meta.namespace == SYSTEM_NAMESPACE && budgets(state, pod).next().is_none() {
        "is a system pod without a disruption budget".to_owned()
    } else {
        return Ok(());
    };
    Err(format!("{why} ({SAFE_TO_EVICT}=true overrides this)"))
}

/// Checks that the pod's budgets allow its eviction now, or will once its replacement has started.
pub(super) fn check_budgets(state: &State, pod: &Pod) -> Result<(), String> {
    let extra = i32::from(replaceable(state, pod).is_some() || !pod.is_ready());
    match budgets(state, pod)
        .find(|budget| budget.status.current_healthy + extra <= budget.status.desired_healthy)
    {
        Some(budget) => Err(format!(
            "disruption budget {} forbids evicting pod {}",
            budget.metadata.name,
            pod.key()
        )),
        None => Ok(()),
    }
}

fn budgets<'a>(state: &'a State, pod: &'a Pod) -> impl Iterator<Item = &'a PodDisruptionBudget> {
    state
        .list::<PodDisruptionBudget>(Some(&pod.metadata.namespace))
        .filter(|budget| budget.selects(&pod.metadata.labels))
}
