//! Replica sets and deployments.

use std::cmp::Ordering;

use skep_api::{
    Condition, Deployment, DeploymentStrategyType, ObjectMeta, Pod, PodPhase, PodTemplate, PodTemplateSpec,
    ReplicaSet, Resource, Time,
    rollout::{Policy, ROLLED_BACK},
};
use skep_state::State;

use super::{container, controlled_by, labels, lookup, names, page::Page, volume, waiting};
use crate::{age::date, cells};

pub(super) fn deployment(page: &mut Page, state: &State, deployment: &Deployment, now: Time) {
    let meta = &deployment.metadata;
    let spec = &deployment.spec;
    let status = &deployment.status;
    names(page, meta);
    page.field(0, "CreationTimestamp", date(meta.creation_timestamp));
    labels(page, 0, meta);
    page.field(0, "Selector", cells::selector(&spec.selector));
    let replicas = format!(
        "{} desired | {} updated | {} total | {} available | {} unavailable",
        spec.replicas,
        status.updated_replicas,
        status.replicas,
        status.available_replicas,
        status.unavailable_replicas
    );
    page.field(0, "Replicas", replicas);
    page.field(0, "StrategyType", format!("{:?}", spec.strategy.r#type));
    page.field(0, "MinReadySeconds", spec.min_ready_seconds.to_string());
    if spec.strategy.r#type == DeploymentStrategyType::RollingUpdate {
        let bounds = spec.strategy.rolling_update.clone().unwrap_or_default();
        let bounds = format!(
            "{} max unavailable, {} max surge",
            bounds.max_unavailable, bounds.max_surge
        );
        page.field(0, "RollingUpdateStrategy", bounds);
    }
    if spec.paused {
        page.field(0, "Paused", "true");
    }
    rollout(page, deployment);
    let waits = waiting::messages(waiting::deployment(state, deployment, now));
    if !waits.is_empty() {
        page.list(0, "Waiting for", waits);
    }
    template(page, &spec.template);
    conditions(page, &status.conditions);
    let (new, old) = lookup::replica_sets(state, deployment);
    let list = |sets: &[&ReplicaSet]| {
        cells::or_none(sets.iter().map(|set| created(set)).collect::<Vec<_>>().join(", "))
    };
    page.field(0, "OldReplicaSets", list(&old));
    page.field(0, "NewReplicaSet", list(new.as_slice()));
}

/// The last rollback, and the revisions and steps of a supervised rollout.
pub(super) fn rollout(page: &mut Page, workload: &impl Resource) {
    if let Some(why) = workload.meta().annotations.get(ROLLED_BACK) {
        page.field(0, "Rolled Back", why);
    }
    let workload = workload.clone().into_object();
    let policy = Policy::of(&workload);
    let Some(status) = workload.rollout().filter(|_| policy.supervised) else {
        return;
    };
    page.field(0, "Rollout", format!("{:?}", status.phase));
    page.field_if(1, "Reason", &status.message);
    page.field(1, "Revision", &status.revision);
    page.field(1, "Stable", cells::or_none(&status.stable_revision));
    page.field_if(1, "Serving", &status.serving_revision);
    if policy.step(status).is_some() {
        let steps = (0..)
            .zip(&policy.steps)
            .map(|(index, step)| match status.step.cmp(&index) {
                Ordering::Greater => format!("{step} (done)"),
                Ordering::Equal => format!("{step} (now)"),
                Ordering::Less => step.to_string(),
            });
        page.list(1, "Steps", steps);
    }
}

/// `web-5d4f (3/3 replicas created)`.
fn created(replica_set: &ReplicaSet) -> String {
    let name = &replica_set.metadata.name;
    let status = &replica_set.status;
    format!(
        "{name} ({}/{} replicas created)",
        status.replicas, replica_set.spec.replicas
    )
}

pub(super) fn replica_set(page: &mut Page, state: &State, replica_set: &ReplicaSet, now: Time) {
    let meta = &replica_set.metadata;
    let spec = &replica_set.spec;
    names(page, meta);
    page.field(0, "Selector", cells::selector(&spec.selector));
    labels(page, 0, meta);
    controlled_by(page, meta);
    page.field(
        0,
        "Replicas",
        format!(
            "{} current / {} desired",
            replica_set.status.replicas, spec.replicas
        ),
    );
    pods_status(page, state, meta);
    let waits = waiting::messages(waiting::replica_set(state, replica_set, now));
    if !waits.is_empty() {
        page.list(0, "Waiting for", waits);
    }
    template(page, &spec.template);
    conditions(page, &replica_set.status.conditions);
}

pub(super) fn pod_template(page: &mut Page, one: &PodTemplate) {
    names(page, &one.metadata);
    labels(page, 0, &one.metadata);
    template(page, &one.template);
}

/// How many of the owner's pods are in which phase.
pub(super) fn pods_status(page: &mut Page, state: &State, owner: &ObjectMeta) {
    let pods = lookup::dependents::<Pod>(state, owner);
    let in_phase = |phase| pods.iter().filter(|pod| pod.status.phase == phase).count();
    let phases = format!(
        "{} Running / {} Waiting / {} Succeeded / {} Failed",
        in_phase(PodPhase::Running),
        in_phase(PodPhase::Pending),
        in_phase(PodPhase::Succeeded),
        in_phase(PodPhase::Failed)
    );
    page.field(0, "Pods Status", phases);
}

pub(super) fn template(page: &mut Page, template: &PodTemplateSpec) {
    page.heading(0, "Pod Template");
    labels(page, 1, &template.metadata);
    container::containers(page, 1, "Init Containers", &template.spec.init_containers, &[]);
    container::containers(page, 1, "Containers", &template.spec.containers, &[]);
    volume::volumes(page, 1, &template.spec.volumes);
}

pub(super) fn conditions(page: &mut Page, conditions: &[Condition]) {
    if conditions.is_empty() {
        return;
    }
    page.heading(0, "Conditions");
    let row = |condition: &Condition| {
        vec![
            condition.r#type.clone(),
            format!("{:?}", condition.status),
            condition.reason.clone(),
        ]
    };
    page.table(1, &["Type", "Status", "Reason"], conditions.iter().map(row));
}
