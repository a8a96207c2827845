//! Jobs and cron jobs.

use skep_api::{ConcurrencyPolicy, CronJob, Job, Time, duration};
use skep_controllers::retries_at;

use super::{
    controlled_by, labels, names,
    page::Page,
    workload::{conditions, template},
};
use crate::{
    age::date,
    cells::{self, NONE},
    table::{job_duration, next_run, time_zone},
};

pub(super) fn job(page: &mut Page, job: &Job, now: Time) {
    let meta = &job.metadata;
    let spec = &job.spec;
    let status = &job.status;
    names(page, meta);
    if spec.has_manual_selector() {
        page.field(0, "Selector", cells::selector(&spec.selector));
    }
    labels(page, 0, meta);
    controlled_by(page, meta);
    let number = |number: Option<i32>| number.map_or_else(|| NONE.to_owned(), |number| number.to_string());
    page.field(0, "Parallelism", number(spec.parallelism));
    page.field(0, "Completions", number(spec.completions));
    page.field(
        0,
        "Completion Mode",
        format!("{:?}", spec.completion_mode.unwrap_or_default()),
    );
    page.field(0, "Suspend", spec.is_suspended().to_string());
    match spec.backoff_limit_per_index {
        Some(limit) => page.field(0, "Backoff Limit Per Index", limit.to_string()),
        None => page.field(0, "Backoff Limit", number(spec.backoff_limit)),
    }
    page.field_if(0, "Start Time", date(status.start_time));
    page.field_if(0, "Completed At", date(status.completion_time));
    page.field_if(0, "Duration", job_duration(job, now).unwrap_or_default());
    if let Some(seconds) = spec.active_deadline_seconds {
        page.field(0, "Active Deadline Seconds", format!("{seconds}s"));
    }
    let pods = format!(
        "{} Active ({} Ready) / {} Succeeded / {} Failed",
        status.active, status.ready, status.succeeded, status.failed
    );
    page.field(0, "Pods Statuses", pods);
    page.field_if(0, "Completed Indexes", &status.completed_indexes);
    page.field_if(0, "Failed Indexes", &status.failed_indexes);
    if let Some(end) = job.end() {
        page.field_if(0, "Ended Because", &end.message);
    } else if let Some(at) = retries_at(job, now) {
        let wait = duration::human(at.since(now));
        let failures = status.failures_in_a_row;
        page.field(
            0,
            "Next Pod",
            format!("in {wait}, after {failures} failures in a row"),
        );
    }
    template(page, &spec.template);
    conditions(page, &status.conditions);
}

pub(super) fn cron_job(page: &mut Page, cron_job: &CronJob, now: Time) {
    let meta = &cron_job.metadata;
    let spec = &cron_job.spec;
    let status = &cron_job.status;
    names(page, meta);
    labels(page, 0, meta);
    page.field(
        0,
        "Schedule",
        format!("{} ({})", spec.schedule, time_zone(cron_job)),
    );
    page.field(0, "Next Run", next(cron_job, now));
    page.field(0, "Concurrency Policy", format!("{:?}", spec.concurrency_policy));
    page.field(0, "Suspend", spec.suspend.to_string());
    for (label, limit) in [
        ("Successful Job History Limit", spec.successful_jobs_history_limit),
        ("Failed Job History Limit", spec.failed_jobs_history_limit),
    ] {
        page.field(0, label, limit.to_string());
    }
    let deadline = spec
        .starting_deadline_seconds
        .map(|seconds| format!("{seconds}s"));
    page.field(
        0,
        "Starting Deadline Seconds",
        cells::or_none(deadline.unwrap_or_default()),
    );
    page.field(
        0,
        "Last Schedule Time",
        cells::or_none(date(status.last_schedule_time)),
    );
    page.field(
        0,
        "Last Successful Time",
        cells::or_none(date(status.last_successful_time)),
    );
    let active: Vec<&str> = status.active.iter().map(|job| job.name.as_str()).collect();
    page.field(0, "Active Jobs", cells::or_none(active.join(", ")));
    template(page, &spec.job_template.spec.template);
}

/// When the next job starts, in words.
fn next(cron_job: &CronJob, now: Time) -> String {
    let spec = &cron_job.spec;
    let status = &cron_job.status;
    let (Some(next), Ok(schedule)) = (next_run(cron_job, now), spec.parsed()) else {
        let why = if spec.suspend {
            "none while it is suspended"
        } else {
            "never: the schedule names a day that does not exist"
        };
        return why.to_owned();
    };
    let since = status.last_schedule_time.max(status.scheduled_from);
    let missed = since.and_then(|since| schedule.latest(since, now));
    if let Some(missed) = missed
        && let Some(active) = status.active.first()
        && spec.concurrency_policy == ConcurrencyPolicy::Forbid
    {
        let active = &active.name;
        let missed = schedule.format_time(missed);
        return format!("when job {active} has ended, for {missed}");
    }
    format!(
        "in {}, {}",
        duration::human(next.since(now)),
        schedule.format_time(next)
    )
}
