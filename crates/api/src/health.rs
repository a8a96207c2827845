//! The one answer to "is this workload healthy?", for applications, `skep status` and the reports of a fleet.

use crate::{
    Condition, DaemonSetUpdateStrategyType, Job, Object, StatefulSetUpdateStrategyType,
    rollout::{ROLLED_BACK, RolloutPhase},
};

/// From the best to the worst.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Health {
    /// The rollout is complete, and all wanted pods are available.
    Healthy,
    /// A rollout with enough available pods, or a Job that runs.
    Updating,
    /// It has fewer available pods than it wants.
    Unavailable,
    /// A Job has failed, or a rollout was given up.
    Failed,
}

impl Object {
    /// Kinds other than workloads are healthy.
    pub fn health(&self) -> Health {
        if has_failed(self) {
            Health::Failed
        } else if self
            .availability()
            .is_some_and(|(available, wanted)| available < wanted)
        {
            Health::Unavailable
        } else if is_ready(self) {
            Health::Healthy
        } else {
            Health::Updating
        }
    }

    /// The available and the wanted pods of a Deployment, StatefulSet or DaemonSet.
    pub fn availability(&self) -> Option<(i32, i32)> {
        match self {
            Self::Deployment(deployment) => {
                Some((deployment.status.available_replicas, deployment.spec.replicas))
            }
            Self::StatefulSet(set) => Some((set.status.available_replicas, set.spec.replicas)),
            Self::DaemonSet(set) => Some((set.status.number_available, set.status.desired_number_scheduled)),
            _ => None,
        }
    }
}

fn has_failed(object: &Object) -> bool {
    let is_given_up = object.rollout().is_some_and(|rollout| {
        rollout.phase == RolloutPhase::Failed
            || rollout.revision == rollout.stable_revision
                && object.meta().annotations.contains_key(ROLLED_BACK)
    });
    is_given_up
        || match object {
            Object::Job(job) => Condition::is_true(&job.status.conditions, Job::FAILED),
            Object::Deployment(deployment) => Condition::find(&deployment.status.conditions, "Progressing")
                .is_some_and(|condition| condition.reason == "ProgressDeadlineExceeded"),
            _ => false,
        }
}

/// As `kubectl rollout status` and `helm --wait-for-jobs` have it. Other kinds are ready when they exist.
fn is_ready(object: &Object) -> bool {
    let generation = object.meta().generation;
    match object {
        Object::Job(job) => job.end().is_some() || job.spec.is_suspended(),
        Object::Deployment(deployment) => {
            let status = &deployment.status;
            let wanted = deployment.spec.replicas;
            status.observed_generation >= generation
                && status.updated_replicas >= wanted.max(status.replicas)
                && status.available_replicas >= wanted
        }
        Object::StatefulSet(set) => {
            let status = &set.status;
            let strategy = &set.spec.update_strategy;
            let held = strategy
                .rolling_update
                .as_ref()
                .map_or(0, |update| update.partition);
            status.observed_generation >= generation
                && status.available_replicas >= set.spec.replicas
                && (strategy.r#type == StatefulSetUpdateStrategyType::OnDelete
                    || status.updated_replicas >= set.spec.replicas.saturating_sub(held))
        }
        Object::DaemonSet(set) => {
            let status = &set.status;
            let wanted = set.status.desired_number_scheduled;
            status.observed_generation >= generation
                && status.number_available >= wanted
                && (set.spec.update_strategy.r#type == DaemonSetUpdateStrategyType::OnDelete
                    || status.updated_number_scheduled >= wanted)
        }
        _ => true,
    }
}
