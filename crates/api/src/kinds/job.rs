//! Jobs.

use std::borrow::Cow;

use serde::{Deserialize, Serialize};

use crate::{
    Condition, LabelSelector, ObjectMeta, PodFailurePolicy, PodTemplateSpec, SuccessPolicy, Time, is_default,
    well_known,
};

/// Runs pods until enough of them have succeeded.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct Job {
    /// Name, labels and the like.
    pub metadata: ObjectMeta,
    /// Desired state.
    pub spec: JobSpec,
    /// Observed state.
    #[serde(skip_serializing_if = "is_default")]
    pub status: JobStatus,
}

/// Desired state of a job.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct JobSpec {
    /// The most pods that run at the same time; 1 where not stated, and 0 pauses the job.
    #[serde(skip_serializing_if = "is_default")]
    pub parallelism: Option<i32>,
    /// How many pods have to succeed. Where only `parallelism` is stated, the job is complete once one pod has succeeded and
    /// the others have ended.
    #[serde(skip_serializing_if = "is_default")]
    pub completions: Option<i32>,
    /// Whether each completion has an index of its own.
    #[serde(skip_serializing_if = "is_default")]
    pub completion_mode: Option<CompletionMode>,
    /// How many pods may fail before the job fails; 6 where not stated. With the restart policy OnFailure, restarts of
    /// containers count too.
    #[serde(skip_serializing_if = "is_default")]
    pub backoff_limit: Option<i32>,
    /// How many pods of one index may fail before the index fails; the others run on. For Indexed jobs.
    #[serde(skip_serializing_if = "is_default")]
    pub backoff_limit_per_index: Option<i32>,
    /// How many indexes may fail before the whole job fails; needs `backoffLimitPerIndex`.
    #[serde(skip_serializing_if = "is_default")]
    pub max_failed_indexes: Option<i32>,
    /// Seconds from the start of the job after which it fails. The time while it is suspended does not count.
    #[serde(skip_serializing_if = "is_default")]
    pub active_deadline_seconds: Option<i64>,
    /// Seconds after its end after which the job is deleted with its pods; it is kept where not stated.
    #[serde(skip_serializing_if = "is_default")]
    pub ttl_seconds_after_finished: Option<i32>,
    /// True stops the job's pods, until it is false again.
    #[serde(skip_serializing_if = "is_default")]
    pub suspend: Option<bool>,
    /// Another controller, such as `example.com/queue`, which runs the job and writes its status; it may not change.
    #[serde(skip_serializing_if = "is_default")]
    pub managed_by: String,
    /// The handling of failed pods, by exit code or condition.
    #[serde(skip_serializing_if = "is_default")]
    pub pod_failure_policy: Option<PodFailurePolicy>,
    /// When an Indexed job is complete before all indexes have succeeded.
    #[serde(skip_serializing_if = "is_default")]
    pub success_policy: Option<SuccessPolicy>,
    /// When a pod that is being deleted is replaced.
    #[serde(skip_serializing_if = "is_default")]
    pub pod_replacement_policy: Option<PodReplacementPolicy>,
    /// True if the job's pods are those that `selector` selects.
    #[serde(skip_serializing_if = "is_default")]
    pub manual_selector: Option<bool>,
    /// Selects the job's pods, where `manualSelector` is true. Otherwise each job has its own pods without a selector.
    #[serde(skip_serializing_if = "is_default")]
    pub selector: LabelSelector,
    /// Template for the pods, with the restart policy Never or OnFailure.
    pub template: PodTemplateSpec,
}

/// Whether each completion of a job has an index.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub enum CompletionMode {
    /// All pods are alike.
    #[default]
    NonIndexed,
    /// One pod has to succeed for each index from 0 to `completions` - 1. It finds its index in the environment variable
    /// JOB_COMPLETION_INDEX.
    Indexed,
}

/// When a pod that is being deleted is replaced.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub enum PodReplacementPolicy {
    /// As soon as it is being deleted.
    #[default]
    TerminatingOrFailed,
    /// Once it has ended.
    Failed,
}

/// Observed state of a job.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct JobStatus {
    /// Conditions: Suspended, SuccessCriteriaMet, FailureTarget, Complete, Failed.
    #[serde(skip_serializing_if = "is_default")]
    #[cfg_attr(test, schemars(extend("x-kubernetes-patch-merge-key" = "type")))]
    pub conditions: Vec<Condition>,
    /// When the job was started, or resumed.
    #[serde(skip_serializing_if = "is_default")]
    pub start_time: Option<Time>,
    /// When the job was complete.
    #[serde(skip_serializing_if = "is_default")]
    pub completion_time: Option<Time>,
    /// Number of pods that run or are about to.
    #[serde(skip_serializing_if = "is_default")]
    pub active: i32,
    /// Number of ready pods.
    #[serde(skip_serializing_if = "is_default")]
    pub ready: i32,
    /// Number of pods that are being deleted and have not ended.
    #[serde(skip_serializing_if = "is_default")]
    pub terminating: i32,
    /// Number of pods that have succeeded; of an Indexed job, of indexes.
    #[serde(skip_serializing_if = "is_default")]
    pub succeeded: i32,
    /// Number of pods that have failed.
    #[serde(skip_serializing_if = "is_default")]
    pub failed: i32,
    /// Written by the controller that `managedBy` names; skep's own needs no such lists.
    #[serde(skip_serializing_if = "is_default")]
    pub uncounted_terminated_pods: Option<Box<UncountedTerminatedPods>>,
    /// Indexes that have succeeded, such as `1,3-5,7`.
    #[serde(skip_serializing_if = "is_default")]
    pub completed_indexes: String,
    /// Indexes that have failed for good, where `backoffLimitPerIndex` is stated.
    #[serde(skip_serializing_if = "is_default")]
    pub failed_indexes: String,
    /// Indexes that have failed and are tried again, by number of failures.
    #[serde(skip_serializing_if = "is_default")]
    pub retried_indexes: Vec<RetriedIndexes>,
    /// Indexes that are tried again, by number of failures that `podFailurePolicy` has ignored.
    #[serde(skip_serializing_if = "is_default")]
    pub ignored_failures: Vec<RetriedIndexes>,
    /// Number of failures since a pod last succeeded; each doubles the wait for the next pod.
    #[serde(skip_serializing_if = "is_default")]
    pub failures_in_a_row: i32,
    /// When the last failure was counted.
    #[serde(skip_serializing_if = "is_default")]
    pub last_failure_time: Option<Time>,
}

/// Pods of a job that have ended and are not in its counts yet.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct UncountedTerminatedPods {
    /// The uids of those that have succeeded.
    #[serde(skip_serializing_if = "is_default")]
    pub succeeded: Vec<String>,
    /// The uids of those that have failed.
    #[serde(skip_serializing_if = "is_default")]
    pub failed: Vec<String>,
}

/// Indexes of a job that have failed equally often.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct RetriedIndexes {
    /// Number of failures.
    pub failures: i32,
    /// The indexes, such as `1,3-5,7`.
    pub indexes: String,
}

impl Job {
    /// Condition of a job whose pods have succeeded.
    pub const COMPLETE: &str = "Complete";

    /// Condition of a job that has failed.
    pub const FAILED: &str = "Failed";

    /// Selects the job's pods: by its uid, or by `selector` where `manualSelector` is true.
    pub fn selector(&self) -> Cow<'_, LabelSelector> {
        if self.spec.has_manual_selector() {
            return Cow::Borrowed(&self.spec.selector);
        }
        let uid = (well_known::JOB_UID.to_owned(), self.metadata.uid.clone());
        Cow::Owned(LabelSelector {
            match_labels: [uid].into(),
            ..LabelSelector::default()
        })
    }

    /// The labels with its name and uid that its pods get.
    pub fn generated_labels(&self) -> impl Iterator<Item = (String, String)> {
        well_known::OF_JOB.into_iter().map(|key| {
            let value = if key.ends_with("uid") {
                &self.metadata.uid
            } else {
                &self.metadata.name
            };
            (key.to_owned(), value.clone())
        })
    }

    /// The condition that ended the job: Complete or Failed.
    pub fn end(&self) -> Option<&Condition> {
        let conditions = &self.status.conditions;
        let end = [Self::COMPLETE, Self::FAILED]
            .into_iter()
            .find(|end| Condition::is_true(conditions, end));
        end.and_then(|end| Condition::find(conditions, end))
    }
}

impl JobSpec {
    /// The `managedBy` that means the same as none.
    pub const OWN_CONTROLLER: &str = "kubernetes.io/job-controller";

    /// True if the job's pods are stopped.
    pub fn is_suspended(&self) -> bool {
        self.suspend == Some(true)
    }

    /// True if the job's pods are those that `selector` selects.
    pub fn has_manual_selector(&self) -> bool {
        self.manual_selector == Some(true)
    }

    /// True if another controller runs the job.
    pub fn is_managed_elsewhere(&self) -> bool {
        !["", Self::OWN_CONTROLLER].contains(&self.managed_by.as_str())
    }

    /// True if each completion has an index.
    pub fn is_indexed(&self) -> bool {
        self.completion_mode == Some(CompletionMode::Indexed)
    }

    /// When pods that are being deleted are replaced. With a failure policy, it matters how they end.
    pub fn replaces(&self) -> PodReplacementPolicy {
        let otherwise = match self.pod_failure_policy {
            Some(_) => PodReplacementPolicy::Failed,
            None => PodReplacementPolicy::TerminatingOrFailed,
        };
        self.pod_replacement_policy.unwrap_or(otherwise)
    }
}
