//! [`Policy`]: a workload's rollout settings, read from its annotations.

use std::time::Duration;

use serde_json::Value;

use super::{
    AUTO_ROLLBACK, BLUE_GREEN, CANARY, MAX_FAILED_PODS, MIN_HEALTHY_TIME, PROGRESS_DEADLINE, RolloutStatus,
    Step, Strategy,
    fields::{self, Read, reported},
    is_on, steps,
};
use crate::{IntOrString, Object, ObjectMeta, errors::Errors, path::Path};

/// As a deployment's `progressDeadlineSeconds`.
const DEADLINE: Duration = Duration::from_secs(600);

/// Without a readiness probe, a pod that crashes soon after its start is ready until then.
const HEALTHY_AFTER: Duration = Duration::from_secs(10);

/// How a workload's rollouts proceed, and when they have failed.
#[derive(Clone, Debug, PartialEq)]
pub struct Policy {
    /// False without any setting: the rollout is Kubernetes' own, and only its revisions are recorded.
    pub supervised: bool,
    /// True if failed pods or the deadline cause a rollback. A failed check always does.
    pub auto_rollback: bool,
    /// Time without progress after which the rollout has failed.
    pub deadline: Duration,
    /// Time for which a pod has to stay ready to count as healthy.
    pub min_healthy: Duration,
    /// New pods that may fail; a percentage is of all pods, rounded down.
    pub max_failed_pods: IntOrString,
    /// The handling of the old pods during the steps.
    pub strategy: Strategy,
    /// After the last step, the workload's own strategy replaces the remaining pods.
    pub steps: Vec<Step>,
}

impl Policy {
    /// The policy of an admitted workload.
    pub fn of(workload: &Object) -> Self {
        Self::parse(workload, &Path::ROOT, &mut Errors::default())
    }

    /// Reads the annotations, which are found at `path`. A wrong one is reported and has its default.
    pub(crate) fn parse(workload: &Object, path: &Path<'_>, errors: &mut Errors) -> Self {
        let meta = workload.meta();
        let text = |key| meta.annotations.get(key).filter(|text| *text != "false");
        let canary = text(CANARY).and_then(|text| steps::canary(text, &path.key(CANARY), errors));
        let blue_green =
            text(BLUE_GREEN).and_then(|text| steps::blue_green(text, &path.key(BLUE_GREEN), errors));
        let (strategy, steps) = canary.or(blue_green).unwrap_or_default();
        let deadline = match workload {
            Object::Deployment(deployment) => {
                Duration::from_secs(deployment.spec.progress_deadline_seconds.unsigned_abs().into())
            }
            _ => setting(meta, PROGRESS_DEADLINE, fields::duration, path, errors).unwrap_or(DEADLINE),
        };
        let settings = [
            AUTO_ROLLBACK,
            CANARY,
            BLUE_GREEN,
            PROGRESS_DEADLINE,
            MIN_HEALTHY_TIME,
            MAX_FAILED_PODS,
        ];
        Self {
            supervised: settings.into_iter().any(|key| text(key).is_some()),
            auto_rollback: is_on(meta, AUTO_ROLLBACK),
            deadline,
            min_healthy: setting(meta, MIN_HEALTHY_TIME, fields::duration, path, errors)
                .unwrap_or(HEALTHY_AFTER.min(deadline / 2)),
            max_failed_pods: setting(meta, MAX_FAILED_PODS, fields::share, path, errors).unwrap_or_default(),
            strategy,
            steps,
        }
    }

    /// The step that a rollout is at; `None` after the last one, and for first rollouts and rollbacks, which have none.
    pub fn step(&self, status: &RolloutStatus) -> Option<&Step> {
        self.steps
            .get(usize::from(status.step))
            .filter(|_| status.is_leaving_stable())
    }

    /// True if steps, not the number of pods, determine how much traffic the new pods get.
    pub fn shifts_traffic(&self) -> bool {
        self.steps.iter().any(|step| matches!(step, Step::Traffic(_)))
    }

    /// The percentage of the last [`Step::Traffic`] that is done, 0 before the first; `None` without such steps, and after all steps.
    pub fn traffic(&self, status: &RolloutStatus) -> Option<u8> {
        self.step(status).filter(|_| self.shifts_traffic())?;
        let mut done = self.steps[..usize::from(status.step)].iter().rev();
        let last = done.find_map(|step| match step {
            Step::Traffic(percent) => Some(*percent),
            _ => None,
        });
        Some(last.unwrap_or(0))
    }

    /// True if the old pods stay until the last step is done.
    pub fn is_blue_green(&self) -> bool {
        matches!(self.strategy, Strategy::BlueGreen { .. })
    }
}

fn setting<T>(
    meta: &ObjectMeta,
    key: &str,
    read: fn(&Value) -> Read<T>,
    path: &Path<'_>,
    errors: &mut Errors,
) -> Option<T> {
    reported(
        read(&meta.annotations.get(key)?.as_str().into()),
        &path.key(key),
        errors,
    )
}
