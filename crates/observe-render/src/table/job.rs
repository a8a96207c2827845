//! Jobs and cron jobs as table rows.

use skep_api::{Condition, CronJob, Job, Time, duration};

use super::{
    AGE, Column, NAME, shown, wide,
    workload::{CONTAINERS, IMAGES, wide_cells},
};
use crate::{age::age, cells::NONE};

pub(super) const JOB_COLUMNS: &[Column] = &[
    NAME,
    shown("STATUS", "string", "Whether it runs, or how it has ended."),
    shown(
        "COMPLETIONS",
        "string",
        "Pods that have succeeded, of those that have to.",
    ),
    shown("DURATION", "string", "How long it has run."),
    AGE,
    CONTAINERS,
    IMAGES,
];

pub(super) const CRON_JOB_COLUMNS: &[Column] = &[
    NAME,
    shown("SCHEDULE", "string", "When jobs start."),
    shown("TIMEZONE", "string", "The time zone of the schedule."),
    shown("SUSPEND", "boolean", "Whether it starts no jobs at present."),
    shown("ACTIVE", "integer", "Jobs that run."),
    shown("LAST SCHEDULE", "string", "How long ago the last job was due."),
    AGE,
    wide("NEXT SCHEDULE", "string", "In which time the next job is due."),
    CONTAINERS,
    IMAGES,
];

pub(super) fn job_row(job: &Job, now: Time) -> Vec<String> {
    let meta = &job.metadata;
    let spec = &job.spec;
    let [containers, images, _] = wide_cells(&spec.template, &spec.selector);
    vec![
        meta.name.clone(),
        status(job).to_owned(),
        completions(job),
        duration(job, now).unwrap_or_default(),
        age(now, meta.creation_timestamp),
        containers,
        images,
    ]
}

/// The state of a job in one word.
fn status(job: &Job) -> &str {
    let is_true = |condition: &&str| Condition::is_true(&job.status.conditions, condition);
    let decided = [
        "Complete",
        "Failed",
        "FailureTarget",
        "SuccessCriteriaMet",
        "Suspended",
    ];
    match decided.into_iter().find(is_true) {
        _ if job.metadata.is_deleting() => "Terminating",
        Some(condition) => condition,
        None => "Running",
    }
}

/// `2/5`, or `0/1 of 3` for a job that is done with the first success.
fn completions(job: &Job) -> String {
    let succeeded = job.status.succeeded;
    match (job.spec.completions, job.spec.parallelism.unwrap_or(1)) {
        (Some(completions), _) => format!("{succeeded}/{completions}"),
        (None, parallelism) if parallelism > 1 => format!("{succeeded}/1 of {parallelism}"),
        (None, _) => format!("{succeeded}/1"),
    }
}

/// How long the job has run; `None` before its start.
pub(crate) fn duration(job: &Job, now: Time) -> Option<String> {
    let end = job.end().and_then(|end| end.last_transition_time);
    let end = job.status.completion_time.or(end).unwrap_or(now);
    Some(duration::human(end.since(job.status.start_time?)))
}

pub(super) fn cron_job_row(cron_job: &CronJob, now: Time) -> Vec<String> {
    let meta = &cron_job.metadata;
    let spec = &cron_job.spec;
    let status = &cron_job.status;
    let job = &spec.job_template.spec;
    let [containers, images, _] = wide_cells(&job.template, &job.selector);
    let last = status
        .last_schedule_time
        .map(|time| duration::human(now.since(time)));
    let next = next_run(cron_job, now).map(|time| duration::human(time.since(now)));
    vec![
        meta.name.clone(),
        spec.schedule.clone(),
        time_zone(cron_job).to_owned(),
        if spec.suspend { "True" } else { "False" }.to_owned(),
        status.active.len().to_string(),
        last.unwrap_or_else(|| NONE.to_owned()),
        age(now, meta.creation_timestamp),
        next.unwrap_or_else(|| NONE.to_owned()),
        containers,
        images,
    ]
}

/// The time zone of the schedule.
pub(crate) fn time_zone(cron_job: &CronJob) -> &str {
    match cron_job.spec.time_zone.as_str() {
        "" => "UTC",
        zone => zone,
    }
}

/// When the next job is due; `None` while the cron job is suspended.
pub(crate) fn next_run(cron_job: &CronJob, now: Time) -> Option<Time> {
    let schedule = cron_job.spec.parsed().ok().filter(|_| !cron_job.spec.suspend)?;
    let status = &cron_job.status;
    let since = status.last_schedule_time.max(status.scheduled_from);
    schedule.next(since.or(cron_job.metadata.creation_timestamp)?, now)
}

#[cfg(test)]
mod tests {
    use skep_api::ConditionStatus;
    use skep_test_kit::{at, cron_job, job, start};

    use super::*;

    #[test]
    fn a_job_reports_how_far_it_is() {
        let mut job = job("sum").size(5, 2).created(start()).build();
        job.status.start_time = Some(start());
        job.status.succeeded = 2;
        let cells = |job: &Job| job_row(job, at(90))[..5].join(" ");
        assert_eq!(cells(&job), "sum Running 2/5 90s 90s");
        job.status.conditions = vec![Condition {
            last_transition_time: Some(at(60)),
            ..Condition::new("Failed", ConditionStatus::True, "BackoffLimitExceeded", "")
        }];
        assert_eq!(cells(&job), "sum Failed 2/5 60s 90s");
        (job.spec.completions, job.spec.parallelism) = (None, Some(3));
        assert_eq!(cells(&job), "sum Failed 2/1 of 3 60s 90s");
    }

    #[test]
    fn a_cron_job_reports_when_it_runs() {
        let mut cron_job = cron_job("sum", "0 3 * * *").created(start()).build();
        cron_job.status.scheduled_from = Some(start());
        let cells = |cron_job: &CronJob| cron_job_row(cron_job, at(3600))[..8].join(" | ");
        assert_eq!(
            cells(&cron_job),
            "sum | 0 3 * * * | UTC | False | 0 | <none> | 60m | 120m"
        );
        cron_job.spec.suspend = true;
        cron_job.status.last_schedule_time = Some(at(1800));
        assert_eq!(
            cells(&cron_job),
            "sum | 0 3 * * * | UTC | True | 0 | 30m | 60m | <none>"
        );
    }
}
