//! Cron jobs.

use serde::{Deserialize, Serialize};

use crate::{JobSpec, ObjectMeta, ObjectReference, ParseScheduleError, Schedule, Time, is_default};

/// Starts jobs on a schedule.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct CronJob {
    /// Name, labels and the like.
    pub metadata: ObjectMeta,
    /// Desired state.
    pub spec: CronJobSpec,
    /// Observed state.
    #[serde(skip_serializing_if = "is_default")]
    pub status: CronJobStatus,
}

/// Desired state of a cron job.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct CronJobSpec {
    /// When jobs start: minute, hour, day of the month, month and weekday, such as `30 4 * * mon-fri`; or `@daily` and the
    /// like.
    pub schedule: String,
    /// The time zone of the schedule, such as `Europe/Berlin`; UTC where not stated.
    #[serde(skip_serializing_if = "is_default")]
    pub time_zone: String,
    /// How many seconds late a job may start; however late where not stated. Of several missed times, only the last one
    /// counts.
    #[serde(skip_serializing_if = "is_default")]
    pub starting_deadline_seconds: Option<i64>,
    /// The action while the previous job still runs.
    #[serde(skip_serializing_if = "is_default")]
    pub concurrency_policy: ConcurrencyPolicy,
    /// True starts no new jobs; those that run are left alone.
    #[serde(skip_serializing_if = "is_default")]
    pub suspend: bool,
    /// The jobs.
    pub job_template: JobTemplateSpec,
    /// Number of complete jobs that are kept; 3 where not stated.
    pub successful_jobs_history_limit: i32,
    /// Number of failed jobs that are kept; 1 where not stated.
    pub failed_jobs_history_limit: i32,
}

impl Default for CronJobSpec {
    fn default() -> Self {
        Self {
            schedule: String::new(),
            time_zone: String::new(),
            starting_deadline_seconds: None,
            concurrency_policy: ConcurrencyPolicy::Allow,
            suspend: false,
            job_template: JobTemplateSpec::default(),
            successful_jobs_history_limit: 3,
            failed_jobs_history_limit: 1,
        }
    }
}

/// Template for jobs.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct JobTemplateSpec {
    /// Labels and annotations of the jobs.
    #[serde(skip_serializing_if = "is_default")]
    pub metadata: ObjectMeta,
    /// Their desired state.
    pub spec: JobSpec,
}

/// The action of a cron job while its previous job still runs.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub enum ConcurrencyPolicy {
    /// Both run.
    #[default]
    Allow,
    /// The new job waits until the other has ended, and starts then if it is not too late.
    Forbid,
    /// The other job is deleted.
    Replace,
}

/// Observed state of a cron job.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct CronJobStatus {
    /// The jobs that run.
    #[serde(skip_serializing_if = "is_default")]
    pub active: Vec<ObjectReference>,
    /// The scheduled time of the last job.
    #[serde(skip_serializing_if = "is_default")]
    pub last_schedule_time: Option<Time>,
    /// When a job was last complete.
    #[serde(skip_serializing_if = "is_default")]
    pub last_successful_time: Option<Time>,
    /// The schedule and time zone that `scheduledFrom` is about.
    #[serde(skip_serializing_if = "is_default")]
    pub observed_schedule: String,
    /// Since when the schedule applies: no job starts for an earlier time.
    #[serde(skip_serializing_if = "is_default")]
    pub scheduled_from: Option<Time>,
}

impl CronJobSpec {
    /// The parsed schedule.
    ///
    /// # Errors
    /// The error states whether the schedule or the time zone is wrong, and why.
    pub fn parsed(&self) -> Result<Schedule, ParseScheduleError> {
        Schedule::new(&self.schedule, &self.time_zone)
    }
}
