//! Decides which pods may be moved.

use std::time::Duration;

use skep_admission::owners::controller_of;
use skep_admission_pod_security::is_added_tmp;
use skep_api::{
    Deployment, DeploymentStrategyType, Pod, PodDisruptionBudget, ReplicaSet, Resource, Time, Volume,
    duration,
    health::{Progress, Rule},
    well_known,
};
use skep_state::State;

use crate::{
    Replicated,
    pods::{dependents, is_active, is_replaced},
    replacement::replaceable,
    storage::holds_image_volume,
};

/// How long a pod must have been ready before it is moved.
const SETTLED: Duration = Duration::from_secs(60);

/// The replica set of a movable pod.
///
/// # Errors
/// Why the pod may not be moved, for people.
pub(super) fn check<'a>(state: &'a State, pod: &Pod, now: Time) -> Result<Replicated<'a>, String> {
    let annotations = &pod.metadata.annotations;
    if annotations
        .get(well_known::REBALANCE)
        .is_some_and(|opt_in| opt_in == "false")
    {
        return Err(format!(
            "it is not to be moved (annotation {})",
            well_known::REBALANCE
        ));
    }
    let Some(owner) = pod.metadata.controller() else {
        return Err("nobody makes it again".to_owned());
    };
    if !Replicated::is_kind(&owner.kind) {
        return Err(format!("no {} starts a replacement first", owner.kind));
    }
    if let Some(scheduler) = pod.spec.other_scheduler() {
        return Err(format!(
            "the scheduler {scheduler} chooses the node of its replacement"
        ));
    }
    pod.spec
        .volumes
        .iter()
        .try_for_each(|volume| stays(pod, volume))?;
    if holds_image_volume(state, pod) {
        return Err("the data of its image's volume is on its node".to_owned());
    }
    let after = annotations.get(well_known::REBALANCE_AFTER);
    if let Some(after) = after
        .and_then(|after| after.parse::<Time>().ok())
        .filter(|after| *after > now)
    {
        let left = duration::human(after.since(now));
        return Err(format!("moving it came to nothing: it is tried again in {left}"));
    }
    if is_replaced(pod, now) {
        return Err("it is being replaced already".to_owned());
    }
    let ready_at = pod.available_at(0).filter(|_| pod.is_ready());
    let Some(ready_at) = ready_at.filter(|_| is_active(pod)) else {
        return Err("it is not ready".to_owned());
    };
    if now.since(ready_at) < SETTLED {
        return Err(format!(
            "it has been ready for less than {}",
            duration::human(SETTLED)
        ));
    }
    if crate::attachment::has_networks(pod) {
        return Err("its second interface cannot be on two nodes at once".to_owned());
    }
    let set = replaceable(state, pod).ok_or("its replica set is gone, or is to have no pods")?;
    at_rest(state, &set, now)?;
    within_budget(state, pod)?;
    Ok(set)
}

/// Refuses volumes whose data exists only on the node. Data that any node can provide again is no obstacle.
fn stays(pod: &Pod, volume: &Volume) -> Result<(), String> {
    let Volume {
        name,
        config_map,
        secret,
        empty_dir,
        host_path: _,
        projected,
        downward_api,
        persistent_volume_claim,
        ephemeral,
        nfs,
        image,
        foreign,
    } = volume;
    if persistent_volume_claim.is_some() || ephemeral.is_some() || nfs.is_some() || foreign.name().is_some() {
        return Err(format!(
            "its replacement would use its persistent volume {name} at the same time"
        ));
    }
    if config_map.is_some()
        || secret.is_some()
        || projected.is_some()
        || downward_api.is_some()
        || image.is_some()
        || is_added_tmp(volume)
    {
        return Ok(());
    }
    if empty_dir.is_none() {
        return Err(format!("the data of its volume {name} is on its node (hostPath)"));
    }
    let opt_in = pod.metadata.annotations.get(well_known::REBALANCE);
    if opt_in.is_some_and(|opt_in| opt_in == "true") {
        return Ok(());
    }
    Err(format!(
        "the data of its volume {name} would be lost (emptyDir; annotation {}: \"true\" on the pod allows that)",
        well_known::REBALANCE
    ))
}

/// Refuses workloads that are rolled out, scaled or unhealthy.
fn at_rest(state: &State, set: &ReplicaSet, now: Time) -> Result<(), String> {
    let spec = &set.spec;
    let status = &set.status;
    let seen = status.observed_generation >= set.metadata.generation;
    if !seen || status.replicas != spec.replicas || status.available_replicas != spec.replicas {
        return Err(format!(
            "replica set {} is not at rest: {} of {} pods are available",
            set.metadata.name, status.available_replicas, spec.replicas
        ));
    }
    if dependents::<Pod>(state, &set.metadata.uid).any(|pod| is_replaced(pod, now) || !is_active(pod)) {
        return Err(format!(
            "another pod of replica set {} is being replaced",
            set.metadata.name
        ));
    }
    let owner = controller_of(state, &set.metadata);
    let Some(deployment) = owner.and_then(|owner| Deployment::from_object(owner)) else {
        return Ok(());
    };
    let name = &deployment.metadata.name;
    let size = deployment.spec.replicas;
    let status = &deployment.status;
    if deployment.spec.strategy.r#type == DeploymentStrategyType::Recreate {
        return Err(format!(
            "deployment {name} never runs one pod more than it is to have (Recreate)"
        ));
    }
    if Progress::of_deployment(deployment).is_complete(Rule::Controller) {
        return Ok(());
    }
    Err(format!(
        "deployment {name} is not at rest: {} of {size} pods are up to date, {} available",
        status.updated_replicas, status.available_replicas
    ))
}

/// True if the disruption budgets will allow the eviction once there is an additional pod.
fn within_budget(state: &State, pod: &Pod) -> Result<(), String> {
    let budgets = state.list::<PodDisruptionBudget>(Some(&pod.metadata.namespace));
    for budget in budgets.filter(|budget| budget.selects(&pod.metadata.labels)) {
        let status = &budget.status;
        if status.observed_generation < budget.metadata.generation
            || status.current_healthy < status.desired_healthy
        {
            return Err(format!(
                "disruption budget {} needs {} healthy pods and has {}",
                budget.metadata.name, status.desired_healthy, status.current_healthy
            ));
        }
    }
    Ok(())
}
