//! The one answer to "is this workload healthy?", for applications, `skep status` and the reports of a fleet;
//! and to "is it rolled out?", also for controllers, `skep rollout status` and stacks.

use crate::{
    Condition, DaemonSet, DaemonSetUpdateStrategyType, Deployment, DeploymentStatus, Job, Object,
    StatefulSet, StatefulSetUpdateStrategyType,
    rollout::{ROLLED_BACK, RolloutPhase},
    stack::{Ending, RUNS_ONCE},
};

/// From the best to the worst.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Health {
    /// The rollout is complete, and all wanted pods are available or have completed.
    Healthy,
    /// A rollout with enough available pods, or a Job that runs.
    Updating,
    /// The workload has fewer available pods than it wants.
    Unavailable,
    /// A Job has failed, a rollout was given up, or a service of a stack has failed and is not restarted.
    Failed,
}

/// How far the rollout of a Deployment, StatefulSet or DaemonSet is, in pods.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Progress {
    /// True if the status describes the current spec.
    pub is_observed: bool,
    /// True if the strategy is `OnDelete`: the controller replaces no pod.
    pub is_on_delete: bool,
    /// The pods that the workload should have.
    pub desired: i32,
    /// The desired pods of a StatefulSet that keep their old template.
    pub partition: i32,
    /// The pods of all templates.
    pub total: i32,
    /// The pods of the current template.
    pub updated: i32,
    /// The available pods of all templates.
    pub available: i32,
    workload: Workload,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Workload {
    Deployment,
    StatefulSet { has_one_revision: bool },
    DaemonSet,
}

/// When a rollout counts as complete. The programs that skep stands in for disagree on that.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Rule {
    /// For [`Health`]: the desired pods are available, and as many are updated as the strategy asks for.
    Health,
    /// As `kubectl rollout status`: a Deployment's surplus pods have to be available too, and a StatefulSet without a partition
    /// is judged by its revisions.
    Kubectl,
    /// As `DeploymentComplete` in kube-controller-manager: each count equals the desired one.
    Controller,
    /// For the services of a stack: all pods are updated whatever the strategy, and a scale-down has ended.
    Stack,
}

/// The reason why a rollout is incomplete.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Pending {
    /// The controller has not seen the current spec.
    Observation,
    /// Too few pods have the current template.
    Update,
    /// Old or surplus pods remain.
    Termination,
    /// Too few pods are available.
    Availability,
}

impl Progress {
    /// The progress of a Deployment.
    pub fn of_deployment(deployment: &Deployment) -> Self {
        Self {
            is_observed: deployment.status.observed_generation >= deployment.metadata.generation,
            ..Self::of_new_status(&deployment.status, deployment.spec.replicas)
        }
    }

    /// The progress in a status that the Deployment's controller has just counted.
    pub fn of_new_status(status: &DeploymentStatus, desired: i32) -> Self {
        Self {
            is_observed: true,
            is_on_delete: false,
            desired,
            partition: 0,
            total: status.replicas,
            updated: status.updated_replicas,
            available: status.available_replicas,
            workload: Workload::Deployment,
        }
    }

    /// The progress of a StatefulSet.
    pub fn of_stateful_set(set: &StatefulSet) -> Self {
        let status = &set.status;
        let strategy = &set.spec.update_strategy;
        let desired = set.spec.replicas;
        Self {
            is_observed: status.observed_generation >= set.metadata.generation,
            is_on_delete: strategy.r#type == StatefulSetUpdateStrategyType::OnDelete,
            desired,
            partition: strategy
                .rolling_update
                .as_ref()
                .map_or(0, |update| update.partition.min(desired)),
            total: status.replicas,
            updated: status.updated_replicas,
            available: status.available_replicas,
            workload: Workload::StatefulSet {
                has_one_revision: status.current_revision == status.update_revision,
            },
        }
    }

    /// The progress of a DaemonSet.
    pub fn of_daemon_set(set: &DaemonSet) -> Self {
        let status = &set.status;
        Self {
            is_observed: status.observed_generation >= set.metadata.generation,
            is_on_delete: set.spec.update_strategy.r#type == DaemonSetUpdateStrategyType::OnDelete,
            desired: status.desired_number_scheduled,
            partition: 0,
            total: status.current_number_scheduled,
            updated: status.updated_number_scheduled,
            available: status.number_available,
            workload: Workload::DaemonSet,
        }
    }

    /// True if the workload is rolled out.
    pub fn is_complete(&self, rule: Rule) -> bool {
        self.pending(rule).is_none()
    }

    /// The first thing that the rollout waits for, in the order in which kubectl reports them.
    pub fn pending(&self, rule: Rule) -> Option<Pending> {
        if !self.is_observed {
            return Some(Pending::Observation);
        }
        let update = (!self.is_updated(rule)).then_some(Pending::Update);
        let termination = self.has_surplus(rule).then_some(Pending::Termination);
        let availability = (!self.is_available(rule)).then_some(Pending::Availability);
        match self.workload {
            Workload::StatefulSet { .. } => availability.or(update).or(termination),
            Workload::Deployment | Workload::DaemonSet => update.or(termination).or(availability),
        }
    }

    fn is_updated(&self, rule: Rule) -> bool {
        match (rule, self.workload) {
            (Rule::Health, _) if self.is_on_delete => true,
            (Rule::Kubectl, Workload::StatefulSet { has_one_revision }) if self.partition == 0 => {
                has_one_revision
            }
            (Rule::Health | Rule::Kubectl, _) => self.updated >= self.desired.saturating_sub(self.partition),
            (Rule::Controller | Rule::Stack, _) => self.updated >= self.desired,
        }
    }

    fn has_surplus(&self, rule: Rule) -> bool {
        match (rule, self.workload) {
            (Rule::Health | Rule::Kubectl, Workload::Deployment) => self.total > self.updated,
            (Rule::Health | Rule::Kubectl, _) | (Rule::Stack, Workload::DaemonSet) => false,
            (Rule::Controller | Rule::Stack, _) => self.total != self.desired || self.updated > self.desired,
        }
    }

    fn is_available(&self, rule: Rule) -> bool {
        match (rule, self.workload) {
            (Rule::Kubectl, Workload::Deployment) => self.available >= self.updated,
            (Rule::Controller, _) => self.available == self.desired,
            _ => self.available >= self.desired,
        }
    }
}

impl Object {
    /// Kinds other than workloads are healthy.
    pub fn health(&self) -> Health {
        if has_failed(self) {
            Health::Failed
        } else if self.ending() == Some(Ending::Completed) {
            Health::Healthy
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
        self.progress()
            .map(|progress| (progress.available, progress.desired))
    }

    /// The progress of a Deployment, StatefulSet or DaemonSet.
    pub fn progress(&self) -> Option<Progress> {
        match self {
            Self::Deployment(deployment) => Some(Progress::of_deployment(deployment)),
            Self::StatefulSet(set) => Some(Progress::of_stateful_set(set)),
            Self::DaemonSet(set) => Some(Progress::of_daemon_set(set)),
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
            // Pods that have completed never become available, so their rollout passes its deadline.
            _ if object.ending().is_some() => object.ending() != Some(Ending::Completed),
            Object::Deployment(deployment) => Condition::find(&deployment.status.conditions, "Progressing")
                .is_some_and(|condition| condition.reason == "ProgressDeadlineExceeded"),
            _ => false,
        }
}

/// A Job is judged as by `helm --wait-for-jobs`. Kinds other than workloads are ready when they exist.
fn is_ready(object: &Object) -> bool {
    match object {
        Object::Job(job) => job.end().is_some() || job.spec.is_suspended() || is_running_service(job),
        _ => object
            .progress()
            .is_none_or(|progress| progress.is_complete(Rule::Health)),
    }
}

/// A service with `restart: "no"` is a Job that need not end.
fn is_running_service(job: &Job) -> bool {
    job.metadata.annotations.contains_key(RUNS_ONCE)
        && job.status.ready.saturating_add(job.status.succeeded) >= job.spec.completions.unwrap_or(1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_rules_differ_only_while_a_deployment_scales_down() {
        let complete = |replicas, updated_replicas, available_replicas| {
            let status = DeploymentStatus {
                replicas,
                updated_replicas,
                available_replicas,
                ..DeploymentStatus::default()
            };
            [Rule::Health, Rule::Kubectl, Rule::Controller, Rule::Stack]
                .map(|rule| Progress::of_new_status(&status, 3).is_complete(rule))
        };
        assert_eq!(complete(3, 3, 3), [true; 4]);
        assert_eq!(complete(3, 3, 2), [false; 4]);
        assert_eq!(complete(4, 3, 3), [false; 4]);
        assert_eq!(complete(4, 4, 4), [true, true, false, false]);
        assert_eq!(complete(4, 4, 3), [true, false, false, false]);
    }
}
