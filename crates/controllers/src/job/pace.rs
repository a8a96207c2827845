//! The next step of a job that has not ended: how many pods run now.

use std::cmp::Reverse;

use skep_api::{
    Condition, ConditionStatus, Job, Kind, Pod, PodPhase, PodReplacementPolicy, Time,
    format::KUBERNETES_1_36_SINCE,
};

use super::{
    NAME, PODS_PER_PASS_MAX,
    adjustment::{Adjustment, size},
    backoff, end, indexed,
    indexes::Indexes,
    pods::{self, Pods},
    template,
};
use crate::{
    Context, EventNote, Reconciled,
    allowance::Allowance,
    clock::is_ahead,
    creation::{self, admitted, describe, is_open, note_failure, within_quota},
    names::names_after,
};

const SUSPENDED: &str = "Suspended";

/// Starts, stops, or ends the job, and updates its status.
pub(super) fn step(ctx: &Context<'_>, job: &mut Job, pods: &Pods<'_>, result: &mut Reconciled) {
    let indexes = Indexes::of(&job.status);
    if let Some(succeeded) = indexes.succeeded(&job.spec) {
        job.status.succeeded = succeeded;
    }
    if !end::is_decided(&job.status) {
        start_or_suspend(job, ctx.now, result);
        end::decide(ctx, job, pods, &indexes, result);
    }
    let mut active = pods.active.len();
    if end::is_decided(&job.status) {
        end::approach(ctx, job, pods, result);
    } else {
        let adjustment = adjust(job, pods, &indexes, ctx.now);
        active -= delete(job, &adjustment.surplus, result);
        active += create(ctx, job, pods, &indexes, adjustment, result);
    }
    let count = |number: usize| i32::try_from(number).unwrap_or(i32::MAX);
    let status = &mut job.status;
    status.active = count(active);
    status.ready = count(pods.active.iter().filter(|pod| pod.is_ready()).count());
    status.terminating = count(pods.terminating.len());
    if ctx.state.format() >= KUBERNETES_1_36_SINCE {
        // It stays empty, but clients expect it.
        status.uncounted_terminated_pods.get_or_insert_default();
    }
}

/// The deadline of a job counts from its start, and again after a suspension.
fn start_or_suspend(job: &mut Job, now: Time, result: &mut Reconciled) {
    let was_suspended = Condition::is_true(&job.status.conditions, SUSPENDED);
    if job.spec.is_suspended() != was_suspended {
        let (status, reason, event, message) = if job.spec.is_suspended() {
            (
                ConditionStatus::True,
                "JobSuspended",
                "Suspended",
                "Job suspended",
            )
        } else {
            (ConditionStatus::False, "JobResumed", "Resumed", "Job resumed")
        };
        let condition = Condition {
            last_probe_time: Some(now.whole_secs()),
            last_transition_time: Some(now.whole_secs()),
            ..Condition::new(SUSPENDED, status, reason, message)
        };
        Condition::set(&mut job.status.conditions, condition);
        result.events.push(EventNote::normal(job, NAME, event, message));
    }
    if job.spec.is_suspended() {
        job.status.start_time = None;
    } else {
        // The deadline starts over, instead of lasting until the time of a clock that was ahead.
        job.status.start_time.take_if(|time| is_ahead(*time, now));
        job.status.start_time.get_or_insert(now.whole_secs());
    }
}

fn adjust<'a>(job: &Job, pods: &Pods<'a>, indexes: &Indexes, now: Time) -> Adjustment<'a> {
    if job.spec.is_suspended() {
        return Adjustment {
            surplus: pods.active.clone(),
            ..Adjustment::default()
        };
    }
    if job.spec.is_indexed() {
        return indexed::adjust(job, pods, indexes, now);
    }
    let spec = &job.spec;
    let active = pods.active.len();
    let succeeded = size(Some(job.status.succeeded));
    let wanted = match spec.completions {
        Some(_) => size(spec.completions).saturating_sub(succeeded),
        // Once a pod has succeeded, the others find no more work.
        None if succeeded > 0 => active,
        None => usize::MAX,
    };
    let wanted = wanted.min(size(spec.parallelism));
    let ending = match spec.replaces() {
        PodReplacementPolicy::Failed => pods.terminating.len(),
        PodReplacementPolicy::TerminatingOrFailed => 0,
    };
    let mut adjustment = Adjustment::default();
    if active > wanted {
        adjustment.surplus = least_advanced(&pods.active, active - wanted);
    } else if active + ending < wanted {
        match backoff::of_job(&job.status, now) {
            Some(until) => adjustment.wait(until),
            None => adjustment.missing = vec![None; (wanted - active - ending).min(PODS_PER_PASS_MAX)],
        }
    }
    adjustment
}

/// The pods whose end loses the least work.
fn least_advanced<'a>(pods: &[&'a Pod], count: usize) -> Vec<&'a Pod> {
    let mut ranked = pods.to_vec();
    ranked.sort_by_key(|pod| {
        let runs = pod.status.phase == PodPhase::Running;
        (
            runs,
            pod.is_ready(),
            Reverse(pod.metadata.creation_timestamp),
            pod.metadata.name.clone(),
        )
    });
    ranked.truncate(count);
    ranked
}

fn delete(job: &Job, surplus: &[&Pod], result: &mut Reconciled) -> usize {
    let surplus = &surplus[..surplus.len().min(PODS_PER_PASS_MAX)];
    for message in describe("Deleted", surplus) {
        result
            .events
            .push(EventNote::normal(job, NAME, "SuccessfulDelete", message));
    }
    result
        .changes
        .extend(surplus.iter().map(|pod| pods::dropped(pod)));
    surplus.len()
}

/// Creates the missing pods as far as admission and quotas allow; returns their number.
fn create(
    ctx: &Context<'_>,
    job: &mut Job,
    pods: &Pods<'_>,
    history: &Indexes,
    adjustment: Adjustment<'_>,
    result: &mut Reconciled,
) -> usize {
    if let Some(until) = adjustment.not_before {
        result.again_at(ctx.now, until);
    }
    let mut indexes = adjustment.missing;
    let allowance = Allowance::of(ctx, &job.spec, pods.counts(), indexes.len());
    indexes.truncate(allowance.pods);
    if !is_open(ctx.state, &job.metadata.namespace) {
        return 0;
    }
    let beginning = |index: &Option<i32>| match index {
        Some(index) => format!("{}-{index}", job.metadata.name),
        None => job.metadata.name.clone(),
    };
    let names = names_after(ctx.state, Kind::Pod, &job.metadata, indexes.iter().map(beginning));
    let (created, failure) = if names.is_empty() {
        (Vec::new(), allowance.refusal)
    } else {
        match admitted(ctx, template::pod(job)) {
            Ok(pod) => {
                let identities = names.into_iter().zip(&indexes);
                let pods = identities.map(|(name, index)| template::named(job, &pod, name, *index, history));
                within_quota(ctx, pods.collect())
            }
            Err(why) => (Vec::new(), Some(why)),
        }
    };
    let count = created.len();
    let created = (created, failure.as_deref());
    creation::create(
        ctx,
        (Kind::Job, &job.metadata),
        NAME,
        &job.status.conditions,
        created,
        result,
    );
    note_failure(&mut job.status.conditions, failure, ctx.now);
    count
}
