//! The progress of a rollout, as stored in a workload's status.

use serde::{Deserialize, Serialize};

use crate::{Object, Pod, Time, is_default};

/// Progress of the rollout of the current template. Revisions are names of replica sets or controller revisions.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct RolloutStatus {
    /// The phase of the rollout.
    pub phase: RolloutPhase,
    /// The revision of the current template.
    pub revision: String,
    /// The last revision whose every pod was healthy: the target of a rollback.
    #[serde(skip_serializing_if = "is_default")]
    pub stable_revision: String,
    /// The stable revision before that one: a return to it skips pauses and checks.
    #[serde(skip_serializing_if = "is_default")]
    pub previous_revision: String,
    /// During a blue/green rollout, the only revision that gets the traffic of Services.
    #[serde(skip_serializing_if = "is_default")]
    pub serving_revision: String,
    /// Number of steps that are done.
    #[serde(skip_serializing_if = "is_default")]
    pub step: u16,
    /// Hash of the steps: if they are edited, they start over.
    #[serde(skip_serializing_if = "is_default")]
    pub steps_hash: String,
    /// When the current step began.
    #[serde(skip_serializing_if = "is_default")]
    pub step_start_time: Option<Time>,
    /// True if the remaining pauses and checks are skipped.
    #[serde(skip_serializing_if = "is_default")]
    pub promoted: bool,
    /// When the rollout last made progress: the deadline runs from here.
    #[serde(skip_serializing_if = "is_default")]
    pub progress_time: Option<Time>,
    /// The highest sum of available and healthy new pods in this step: a higher one is progress.
    #[serde(skip_serializing_if = "is_default")]
    pub progress: i32,
    /// Measurements of the current step.
    #[serde(skip_serializing_if = "is_default")]
    pub check: CheckStatus,
    /// The current step and what it waits for, or why the rollout has failed.
    #[serde(skip_serializing_if = "is_default")]
    pub message: String,
}

/// The phase of a rollout.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub enum RolloutPhase {
    /// Pods are being replaced, or new ones are not healthy yet.
    #[default]
    Progressing,
    /// The rollout waits for a time or for a person.
    Paused,
    /// A check is running.
    Checking,
    /// The rollout has failed and is not rolled back. It continues if the pods recover.
    Failed,
    /// Nothing rolls.
    Complete,
}

/// Measurements of an HTTP or Prometheus check.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct CheckStatus {
    /// Number of measurements that have passed.
    pub passed: u16,
    /// Number of measurements that have failed.
    pub failed: u16,
    /// When the last measurement was taken.
    #[serde(skip_serializing_if = "is_default")]
    pub last_time: Option<Time>,
    /// The result of the last measurement.
    #[serde(skip_serializing_if = "is_default")]
    pub message: String,
}

impl RolloutStatus {
    /// True while the stable revision is being replaced: only then are there steps, and a way back.
    pub fn is_leaving_stable(&self) -> bool {
        self.phase != RolloutPhase::Complete
            && !self.stable_revision.is_empty()
            && self.stable_revision != self.revision
    }

    /// The hash at the end of the revision's name.
    pub fn hash(&self) -> &str {
        self.revision.rsplit('-').next().unwrap_or_default()
    }

    /// True if this pod of the workload has the current template.
    pub fn is_new(&self, pod: &Pod) -> bool {
        let label = pod.metadata.labels.get("controller-revision-hash");
        label.is_some_and(|label| *label == self.revision || label == self.hash())
            || pod
                .metadata
                .controller()
                .is_some_and(|owner| owner.name == self.revision)
    }
}

impl Object {
    /// The progress of a workload's rollout; `None` for other kinds, and until its controller has reported.
    pub fn rollout(&self) -> Option<&RolloutStatus> {
        match self {
            Self::Deployment(deployment) => deployment.status.rollout.as_ref(),
            Self::StatefulSet(set) => set.status.rollout.as_ref(),
            Self::DaemonSet(set) => set.status.rollout.as_ref(),
            _ => None,
        }
    }

    /// As [`Object::rollout`], mutable.
    pub fn rollout_mut(&mut self) -> Option<&mut RolloutStatus> {
        match self {
            Self::Deployment(deployment) => deployment.status.rollout.as_mut(),
            Self::StatefulSet(set) => set.status.rollout.as_mut(),
            Self::DaemonSet(set) => set.status.rollout.as_mut(),
            _ => None,
        }
    }
}
