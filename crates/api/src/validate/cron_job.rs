//! Validates cron jobs.

use super::{job, meta};
use crate::{CronJob, ParseScheduleError, Reason, Schedule, errors::Errors, path::Path};

/// The longest name: jobs append 11 characters to it.
const NAME_MAX: usize = 52;

/// Checks a cron job.
pub(crate) fn check(cron_job: &CronJob, root: &Path<'_>, errors: &mut Errors) {
    let length = cron_job.metadata.name.len();
    if length > NAME_MAX {
        let message =
            format!("is {length} characters long, {NAME_MAX} are allowed, as jobs append the time to it");
        errors.push(&root.field("metadata").field("name"), Reason::TooLong, message);
    }
    let spec = &cron_job.spec;
    let path = root.field("spec");
    schedule(&spec.schedule, &spec.time_zone, &path, errors);
    for (field, number) in [
        (
            "startingDeadlineSeconds",
            spec.starting_deadline_seconds.unwrap_or(0),
        ),
        (
            "successfulJobsHistoryLimit",
            spec.successful_jobs_history_limit.into(),
        ),
        ("failedJobsHistoryLimit", spec.failed_jobs_history_limit.into()),
    ] {
        meta::non_negative(number, &path.field(field), errors);
    }
    let path = path.field("jobTemplate");
    meta::template(&spec.job_template.metadata, &path.field("metadata"), errors);
    let path = path.field("spec");
    let spec = &spec.job_template.spec;
    if spec.has_manual_selector() {
        let message = "must be left out: several jobs cannot share a selector";
        errors.forbidden(&path.field("manualSelector"), message);
    }
    job::spec(spec, &path, errors);
}

/// Checks the fields `schedule` and `timeZone` of the spec at `path`.
pub(super) fn schedule(text: &str, time_zone: &str, path: &Path<'_>, errors: &mut Errors) {
    if text.is_empty() {
        let message = "is missing; write for example `30 4 * * *` or `@daily`";
        errors.required(&path.field("schedule"), message);
    } else {
        match Schedule::new(text, time_zone) {
            Err(ParseScheduleError::Schedule(problem)) => {
                errors.about(&path.field("schedule"), text, Some(problem));
            }
            Err(ParseScheduleError::TimeZone(problem)) => {
                errors.about(&path.field("timeZone"), time_zone, Some(problem));
            }
            Ok(schedule) if !schedule.ever_runs() => {
                errors.warn(&path.field("schedule"), "never runs: no such day exists");
            }
            Ok(_) => {}
        }
    }
}
