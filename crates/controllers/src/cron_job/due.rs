//! The time for which a job is due.

use std::time::Duration;

use skep_api::{CronJob, Schedule, Time};

use super::NAME;
use crate::{EventNote, Reconciled, clock};

/// Since when times of the schedule count: since the last run, or since the schedule was changed. Updates the status.
fn since(cron_job: &mut CronJob, now: Time) -> Time {
    let spec = &cron_job.spec;
    let schedule = format!("{} {}", spec.schedule, spec.time_zone)
        .trim_end()
        .to_owned();
    let status = &mut cron_job.status;
    if status.observed_schedule != schedule {
        let is_new = status.observed_schedule.is_empty();
        let created = cron_job.metadata.creation_timestamp.filter(|_| is_new);
        status.scheduled_from = Some(created.unwrap_or(now));
        status.observed_schedule = schedule;
    }
    // A clock that is set back by a little repeats no run.
    let is_ahead = |time: &Time| clock::is_ahead(*time, now);
    if status.last_schedule_time.as_ref().is_some_and(is_ahead) {
        status.last_schedule_time = None;
        status.scheduled_from = Some(now);
    }
    if status.scheduled_from.as_ref().is_some_and(is_ahead) {
        status.scheduled_from = Some(now);
    }
    status
        .last_schedule_time
        .max(status.scheduled_from)
        .unwrap_or(now)
}

/// The last time for which no job was started yet and may still be, and the next one.
pub(super) fn times(
    cron_job: &mut CronJob,
    schedule: &Schedule,
    now: Time,
    result: &mut Reconciled,
) -> (Option<Time>, Option<Time>) {
    let since = since(cron_job, now);
    let next = schedule.next(since, now);
    if cron_job.spec.suspend {
        return (None, None);
    }
    let Some(due) = schedule.latest(since, now) else {
        return (None, next);
    };
    let limit = cron_job.spec.starting_deadline_seconds;
    let limit = limit
        .and_then(|limit| u64::try_from(limit).ok())
        .map(Duration::from_secs);
    if limit.is_some_and(|limit| now.since(due) > limit) {
        let message = format!(
            "Missed the start of a job for {}: it is too late now",
            schedule.format_time(due)
        );
        result
            .events
            .push(EventNote::warning(cron_job, NAME, "MissSchedule", message));
        cron_job.status.scheduled_from = Some(due);
        return (None, next);
    }
    (Some(due), next)
}
