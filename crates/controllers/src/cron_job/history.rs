//! The jobs of a cron job that run, and those that have ended.

use skep_api::{CronJob, Job, Kind, ObjectReference, Resource, Time};
use skep_state::{Change, DeleteOptions, State};

use super::NAME;
use crate::{Context, EventNote, Reconciled, clock::is_ahead};

/// Records which jobs run, and when one was last complete.
pub(super) fn follow(
    cron_job: &mut CronJob,
    ended: &[&Job],
    active: &[&Job],
    now: Time,
    result: &mut Reconciled,
) {
    for job in ended {
        let known = &cron_job.status.active;
        if let Some(end) = job.end()
            && known.iter().any(|reference| reference.uid == job.metadata.uid)
        {
            let message = format!(
                "Saw completed job: {}, condition: {}",
                job.metadata.name, end.r#type
            );
            result
                .events
                .push(EventNote::normal(cron_job, NAME, "SawCompletedJob", message));
        }
    }
    for known in &cron_job.status.active {
        if !ended
            .iter()
            .chain(active)
            .any(|job| job.metadata.uid == known.uid)
        {
            let message = format!("Active job went missing: {}", known.name);
            result
                .events
                .push(EventNote::normal(&*cron_job, NAME, "MissingJob", message));
        }
    }
    let status = &mut cron_job.status;
    let completed = ended.iter().filter_map(|job| job.status.completion_time);
    let times = completed.chain(status.last_successful_time);
    status.last_successful_time = times.filter(|time| !is_ahead(*time, now)).max();
    status.active = active.iter().map(|job| reference(job)).collect();
}

fn reference(job: &Job) -> ObjectReference {
    ObjectReference {
        api_version: Kind::Job.api_version().to_owned(),
        kind: Kind::Job.as_str().to_owned(),
        namespace: job.metadata.namespace.clone(),
        name: job.metadata.name.clone(),
        uid: job.metadata.uid.clone(),
        ..ObjectReference::default()
    }
}

/// Deletes the oldest jobs that have ended, beyond the limits. Those of a clock that was ahead count as the oldest.
pub(super) fn trim(ctx: &Context<'_>, cron_job: &CronJob, ended: &[&Job], result: &mut Reconciled) {
    let is_complete = |job: &&Job| job.end().is_some_and(|end| end.r#type == Job::COMPLETE);
    let (mut complete, mut failed): (Vec<&Job>, Vec<&Job>) = ended.iter().partition(|job| is_complete(job));
    for (jobs, limit) in [
        (&mut complete, cron_job.spec.successful_jobs_history_limit),
        (&mut failed, cron_job.spec.failed_jobs_history_limit),
    ] {
        jobs.sort_by_key(|job| {
            let created = job.metadata.creation_timestamp;
            (
                created.filter(|time| !is_ahead(*time, ctx.now)),
                &job.metadata.name,
            )
        });
        let surplus = jobs.len().saturating_sub(usize::try_from(limit).unwrap_or(0));
        for job in &jobs[..surplus] {
            delete(ctx.state, cron_job, job, result);
        }
    }
}

/// Deletes a job with its pods.
pub(super) fn delete(state: &State, cron_job: &CronJob, job: &Job, result: &mut Reconciled) {
    if let Some(object) = state.object(Kind::Job, &job.key()) {
        let message = format!("Deleted job {}", job.metadata.name);
        result
            .events
            .push(EventNote::normal(cron_job, NAME, "SuccessfulDelete", message));
        result
            .changes
            .push(Change::delete(object, DeleteOptions::default()));
    }
}
