//! A job as a rollout's check. It is an ordinary job in the workload's namespace, owned by the workload.

use skep_api::marks::CHECKS_REVISION;
use skep_api::{
    CronJob, EnvVar, Job, Object, ObjectKey, ObjectMeta, OwnerReference, Pod,
    hash::{fnv, word},
    rollout::{RolloutPhase, RolloutStatus},
};
use skep_state::{Change, DeleteOptions, State};

use super::step_outcome::StepOutcome;
use crate::{Context, Reconciled, creation::RETRY_AFTER, cron_job::refusal, pods::dependents};

/// The part of a job's name that comes from its template; the rest leaves room for a completion index in host names.
const PREFIX_CHARS_MAX: usize = 40;

/// Starts the job of the current step from the cron job `template`, or reports how it stands.
pub(super) fn run(
    ctx: &Context<'_>,
    workload: &Object,
    status: &RolloutStatus,
    template: &str,
    pods: &[&Pod],
    result: &mut Reconciled,
) -> StepOutcome {
    let key = |name: &str| ObjectKey::new(&workload.meta().namespace, name);
    let name = name(workload, status, template);
    let wait = |awaited| StepOutcome::Wait(RolloutPhase::Checking, awaited);
    let running = wait(format!("waiting for job {name}"));
    match ctx.state.get::<Job>(&key(&name)).map(Job::end) {
        Some(Some(end)) if end.r#type == Job::COMPLETE => return StepOutcome::Done,
        Some(Some(end)) => return StepOutcome::RollBack(format!("job {name} failed: {}", end.message)),
        // The name depends on the step's start, which has to be stored first: else a lost write would start two jobs.
        None if workload.rollout().map(position) == Some(position(status)) => {}
        Some(None) | None => return running,
    }
    result.again_at(ctx.now, ctx.now.plus(RETRY_AFTER));
    let Some(cron_job) = ctx.state.get::<CronJob>(&key(template)) else {
        return wait(format!("there is no cron job {template}"));
    };
    let job = new_job(workload, status, cron_job, name, pods);
    if let Some(why) = refusal(ctx, &job) {
        return wait(why);
    }
    result.changes.push(Change::create(job));
    running
}

/// Deletes a job whose step is over while it runs. Finished jobs stay for their logs until the next rollout begins.
pub(super) fn clean_up(state: &State, workload: &Object, status: &RolloutStatus, result: &mut Reconciled) {
    let Some(stored) = workload
        .rollout()
        .filter(|stored| position(stored) != position(status))
    else {
        return;
    };
    let begins = stored.revision != status.revision && status.is_leaving_stable();
    let jobs = dependents::<Job>(state, &workload.meta().uid)
        .filter(|job| job.metadata.labels.contains_key(CHECKS_REVISION));
    let over = jobs.filter(|job| begins || job.end().is_none());
    result
        .changes
        .extend(over.map(|job| Change::delete(&job.clone().into(), DeleteOptions::default())));
}

/// Identifies one run of one step.
fn position(status: &RolloutStatus) -> String {
    format!(
        "{} {} {}",
        status.revision,
        status.step,
        status.step_start_time.unwrap_or_default()
    )
}

fn name(workload: &Object, status: &RolloutStatus, template: &str) -> String {
    let hash = fnv(&[workload.meta().uid.as_bytes(), position(status).as_bytes()]);
    let prefix: String = template.chars().take(PREFIX_CHARS_MAX).collect();
    format!("{}-{}", prefix.trim_end_matches('.'), word(hash, 8))
}

fn new_job(
    workload: &Object,
    status: &RolloutStatus,
    cron_job: &CronJob,
    name: String,
    pods: &[&Pod],
) -> Job {
    let template = cron_job.spec.job_template.clone();
    let mut metadata = ObjectMeta {
        name,
        namespace: workload.meta().namespace.clone(),
        labels: template.metadata.labels,
        annotations: template.metadata.annotations,
        owner_references: vec![OwnerReference::controller_of(workload.kind(), workload.meta())],
        ..ObjectMeta::default()
    };
    metadata
        .labels
        .insert(CHECKS_REVISION.to_owned(), status.hash().to_owned());
    let addresses: Vec<&str> = pods.iter().map(|pod| pod.status.pod_ip.as_str()).collect();
    let variables = [
        ("SKEP_REVISION", status.hash().to_owned()),
        ("SKEP_POD_IPS", addresses.join(" ")),
    ];
    let variables = variables.map(|(name, value)| EnvVar {
        name: name.to_owned(),
        value,
        ..EnvVar::default()
    });
    let mut spec = template.spec;
    skep_api::default::of_job(&mut spec);
    // A job that expired before its result is recorded would run again.
    spec.ttl_seconds_after_finished = None;
    for container in &mut spec.template.spec.containers {
        container.env.splice(..0, variables.clone());
    }
    Job {
        metadata,
        spec,
        ..Job::default()
    }
}
