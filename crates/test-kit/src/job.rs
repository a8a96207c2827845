//! Builders of jobs and cron jobs.

use skep_api::{
    CompletionMode, ConcurrencyPolicy, CronJob, CronJobSpec, CronJobStatus, Job, JobSpec, JobStatus,
    JobTemplateSpec, PodTemplateSpec, RestartPolicy,
};

use crate::{
    meta::{builder, meta},
    pod::pod_spec,
};

/// Builds a [`Job`] that runs one pod with the restart policy Never.
#[derive(Clone, Debug)]
pub struct JobBuilder(pub(crate) Job);

/// Builds a [`CronJob`] in UTC whose jobs run one pod.
#[derive(Clone, Debug)]
pub struct CronJobBuilder(pub(crate) CronJob);

builder!(JobBuilder, Job);
builder!(CronJobBuilder, CronJob);

/// A job in the namespace `default`, after admission.
pub fn job(name: &str) -> JobBuilder {
    JobBuilder(Job {
        metadata: meta("default", name),
        spec: job_spec(),
        status: JobStatus::default(),
    })
}

/// A cron job in the namespace `default`, after admission.
pub fn cron_job(name: &str, schedule: &str) -> CronJobBuilder {
    let spec = CronJobSpec {
        schedule: schedule.to_owned(),
        job_template: JobTemplateSpec {
            spec: job_spec(),
            ..JobTemplateSpec::default()
        },
        ..CronJobSpec::default()
    };
    CronJobBuilder(CronJob {
        metadata: meta("default", name),
        spec,
        status: CronJobStatus::default(),
    })
}

fn job_spec() -> JobSpec {
    let mut pod = pod_spec();
    pod.restart_policy = RestartPolicy::Never;
    JobSpec {
        parallelism: Some(1),
        completions: Some(1),
        backoff_limit: Some(6),
        template: PodTemplateSpec {
            spec: pod.into(),
            ..PodTemplateSpec::default()
        },
        ..JobSpec::default()
    }
}

impl JobBuilder {
    /// Sets how many pods have to succeed, and how many run at the same time.
    #[must_use]
    pub fn size(mut self, completions: i32, parallelism: i32) -> Self {
        self.0.spec.completions = Some(completions);
        self.0.spec.parallelism = Some(parallelism);
        self
    }

    /// Gives each completion an index.
    #[must_use]
    pub fn indexed(mut self) -> Self {
        self.0.spec.completion_mode = Some(CompletionMode::Indexed);
        self
    }

    /// Sets the image of its pods.
    #[must_use]
    pub fn image(mut self, image: &str) -> Self {
        self.0.spec.template.spec.containers[0].image = image.to_owned();
        self
    }

    /// Changes any field of its spec.
    #[must_use]
    pub fn with(mut self, change: impl FnOnce(&mut JobSpec)) -> Self {
        change(&mut self.0.spec);
        self
    }
}

impl CronJobBuilder {
    /// Sets the image of its pods.
    #[must_use]
    pub fn image(mut self, image: &str) -> Self {
        self.0.spec.job_template.spec.template.spec.containers[0].image = image.to_owned();
        self
    }

    /// Sets what happens while the job before still runs.
    #[must_use]
    pub fn concurrency(mut self, policy: ConcurrencyPolicy) -> Self {
        self.0.spec.concurrency_policy = policy;
        self
    }

    /// Changes any field of its spec.
    #[must_use]
    pub fn with(mut self, change: impl FnOnce(&mut CronJobSpec)) -> Self {
        change(&mut self.0.spec);
        self
    }
}
