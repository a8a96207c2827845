//! Starts the job that is due.

use skep_api::{
    ConcurrencyPolicy, CronJob, Job, Kind, ObjectKey, ObjectMeta, OwnerReference, Schedule, Time,
};
use skep_state::{Change, Verb};

use super::{NAME, due, history};
use crate::{
    Context, EventNote, Reconciled,
    creation::{RETRY_AFTER, is_open},
    pods::{controlled_by, status_change},
};

/// Job annotation: the time for which the cron job has started it.
const SCHEDULED_FOR: &str = "batch.kubernetes.io/cronjob-scheduled-timestamp";

/// Starts the job that is due, if any; true if the changes include the cron job's status.
pub(super) fn next(
    ctx: &Context<'_>,
    cron_job: &mut CronJob,
    active: &[&Job],
    result: &mut Reconciled,
) -> bool {
    // Only valid schedules are stored.
    let Ok(schedule) = cron_job.spec.parsed() else {
        return false;
    };
    let (due, next) = due::times(cron_job, &schedule, ctx.now, result);
    if let Some(next) = next {
        result.again_at(ctx.now, next);
    }
    let Some(due) = due.filter(|_| is_open(ctx.state, &cron_job.metadata.namespace)) else {
        return false;
    };
    match cron_job.spec.concurrency_policy {
        // The end of the active job wakes the cron job.
        ConcurrencyPolicy::Forbid if !active.is_empty() => return false,
        ConcurrencyPolicy::Replace => {
            for job in active {
                history::delete(ctx.state, cron_job, job, result);
            }
            cron_job.status.active.clear();
        }
        ConcurrencyPolicy::Allow | ConcurrencyPolicy::Forbid => {}
    }
    start(ctx, cron_job, &schedule, due, result)
}

fn start(
    ctx: &Context<'_>,
    cron_job: &mut CronJob,
    schedule: &Schedule,
    due: Time,
    result: &mut Reconciled,
) -> bool {
    let job = new_job(cron_job, due);
    let name = job.metadata.name.clone();
    if let Some(present) = ctx
        .state
        .get::<Job>(&ObjectKey::new(&job.metadata.namespace, &name))
    {
        if !controlled_by(&present.metadata, &cron_job.metadata.uid) {
            let message = format!(
                "Did not start a job for {}: another job {name} exists",
                schedule.format_time(due)
            );
            result
                .events
                .push(EventNote::warning(cron_job, NAME, "FailedCreate", message));
        }
        cron_job.status.last_schedule_time = Some(due);
        return false;
    }
    if let Some(why) = refusal(ctx, &job) {
        let message = format!("Error creating job: {why}");
        result
            .events
            .push(EventNote::warning(cron_job, NAME, "FailedCreate", message));
        result.again_at(ctx.now, ctx.now.plus(RETRY_AFTER));
        return false;
    }
    let message = format!("Created job {name} for {}", schedule.format_time(due));
    result
        .events
        .push(EventNote::normal(cron_job, NAME, "SuccessfulCreate", message));
    cron_job.status.last_schedule_time = Some(due);
    let changes = vec![Change::create(job), status_change(cron_job.clone())];
    result.changes.push(Change::new(Verb::All(changes)));
    true
}

/// Why the job cannot be created, such as a quota.
pub(crate) fn refusal(ctx: &Context<'_>, job: &Job) -> Option<String> {
    let mut trial = job.clone();
    trial.metadata.uid.clone_from(&job.metadata.name);
    let outcome = ctx.state.try_change(&Change::create(trial), ctx.now);
    outcome.err().map(|refusal| refusal.to_string())
}

/// The job for a time of the schedule. Its name is the same whoever creates it.
fn new_job(cron_job: &CronJob, due: Time) -> Job {
    let meta = &cron_job.metadata;
    let template = &cron_job.spec.job_template;
    let mut annotations = template.metadata.annotations.clone();
    annotations.insert(SCHEDULED_FOR.to_owned(), due.to_string());
    let metadata = ObjectMeta {
        name: format!("{}-{}", meta.name, due.as_millis() / 60_000),
        namespace: meta.namespace.clone(),
        labels: template.metadata.labels.clone(),
        annotations,
        owner_references: vec![OwnerReference::controller_of(Kind::CronJob, meta)],
        ..ObjectMeta::default()
    };
    let mut spec = template.spec.clone();
    skep_api::default::of_job(&mut spec);
    Job {
        metadata,
        spec,
        ..Job::default()
    }
}
