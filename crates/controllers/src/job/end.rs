//! The end of a job, in two stages: first it is decided, then all pods come to an end.

use std::time::Duration;

use skep_api::{
    Condition, ConditionStatus, IndexSet, Job, JobStatus, Kind, Pod, Resource, RestartPolicy, Time,
};
use skep_state::{Change, DeleteOptions};

use super::{
    NAME, PODS_PER_PASS_MAX,
    indexes::Indexes,
    pods::{self, Pods},
};
use crate::{Context, EventNote, Reconciled, creation, pods::total};

/// Condition of a job that will be Complete.
const SUCCESS_CRITERIA_MET: &str = "SuccessCriteriaMet";

/// Condition of a job that will be Failed.
const FAILURE_TARGET: &str = "FailureTarget";

/// Reason of a job that fails because of how a pod has ended.
pub(super) const POD_FAILURE_POLICY: &str = "PodFailurePolicy";

/// Why a job ends.
struct Decision {
    condition: &'static str,
    reason: &'static str,
    message: String,
}

/// True once it is known whether the job succeeds or fails.
pub(super) fn is_decided(status: &JobStatus) -> bool {
    let is_true = |condition| Condition::is_true(&status.conditions, condition);
    is_true(SUCCESS_CRITERIA_MET) || is_true(FAILURE_TARGET)
}

/// Decides that the job fails, unless that is decided already.
pub(super) fn fail(status: &mut JobStatus, reason: &str, message: String, now: Time) {
    if !is_decided(status) {
        set(status, FAILURE_TARGET, reason, message, now);
    }
}

fn set(status: &mut JobStatus, condition: &str, reason: &str, message: String, now: Time) {
    let condition = Condition {
        last_probe_time: Some(now.whole_secs()),
        last_transition_time: Some(now.whole_secs()),
        ..Condition::new(condition, ConditionStatus::True, reason, message)
    };
    Condition::set(&mut status.conditions, condition);
}

/// Decides whether the job succeeds or fails, if that is known.
pub(super) fn decide(
    ctx: &Context<'_>,
    job: &mut Job,
    pods: &Pods<'_>,
    indexes: &Indexes,
    result: &mut Reconciled,
) {
    let deadline = deadline(job);
    let decision = completed(job, pods)
        .map(|completed| successful_enough(job, indexes).unwrap_or(completed))
        .or_else(|| {
            deadline
                .filter(|deadline| *deadline <= ctx.now)
                .map(|_| overdue(job))
        })
        .or_else(|| exhausted(job, pods))
        .or_else(|| without_indexes(job, indexes))
        .or_else(|| successful_enough(job, indexes));
    match (decision, deadline) {
        (Some(decision), _) => {
            let Decision {
                condition,
                reason,
                message,
            } = decision;
            set(&mut job.status, condition, reason, message, ctx.now);
        }
        (None, Some(deadline)) => result.again_at(ctx.now, deadline),
        (None, None) => {}
    }
}

fn success(reason: &'static str, message: String) -> Decision {
    Decision {
        condition: SUCCESS_CRITERIA_MET,
        reason,
        message,
    }
}

fn failure(reason: &'static str, message: String) -> Decision {
    Decision {
        condition: FAILURE_TARGET,
        reason,
        message,
    }
}

fn completed(job: &Job, pods: &Pods<'_>) -> Option<Decision> {
    let succeeded = job.status.succeeded;
    let is_complete = match job.spec.completions {
        Some(completions) => succeeded >= completions,
        None => succeeded > 0 && pods.alive() == 0,
    };
    is_complete.then(|| {
        success(
            "CompletionsReached",
            "Reached expected number of succeeded pods".to_owned(),
        )
    })
}

fn deadline(job: &Job) -> Option<Time> {
    let limit = u64::try_from(job.spec.active_deadline_seconds?).ok()?;
    Some(job.status.start_time?.plus(Duration::from_secs(limit)))
}

fn overdue(job: &Job) -> Decision {
    let limit = job.spec.active_deadline_seconds.unwrap_or(0);
    failure(
        "DeadlineExceeded",
        format!("Job was active longer than specified deadline ({limit} s)"),
    )
}

/// Too many pods have failed, or containers have failed too often.
fn exhausted(job: &Job, pods: &Pods<'_>) -> Option<Decision> {
    let limit = job.spec.backoff_limit?;
    let failed = job.status.failed;
    let failures = match job.spec.template.spec.restart_policy {
        RestartPolicy::OnFailure => total(pods.active.iter().map(|pod| pods::container_failures(pod))),
        _ => 0,
    };
    let message = if failed > limit {
        format!("{failed} pods have failed, and backoffLimit is {limit}")
    } else if failures > limit {
        format!("containers have failed {failures} times, and backoffLimit is {limit}")
    } else {
        return None;
    };
    Some(failure(
        "BackoffLimitExceeded",
        format!("Job has reached the specified backoff limit: {message}"),
    ))
}

/// Too many indexes have failed, or some have and all others are done.
fn without_indexes(job: &Job, indexes: &Indexes) -> Option<Decision> {
    let completions = job.spec.completions.filter(|_| job.spec.is_indexed())?;
    let failed = &indexes.failed;
    let count = failed.count_below(completions);
    if let Some(limit) = job.spec.max_failed_indexes.filter(|limit| count > *limit) {
        let message = format!("{count} indexes have failed, and maxFailedIndexes is {limit}");
        return Some(failure("MaxFailedIndexesExceeded", message));
    }
    let is_over = count > 0 && job.status.succeeded.saturating_add(count) >= completions;
    is_over.then(|| failure("FailedIndexes", format!("Job has failed indexes: {failed}")))
}

fn successful_enough(job: &Job, indexes: &Indexes) -> Option<Decision> {
    let rules = &job.spec.success_policy.as_ref()?.rules;
    let met = rules.iter().position(|rule| {
        let Ok(wanted) = rule.succeeded_indexes.parse::<IndexSet>() else {
            return false;
        };
        if wanted.is_empty() {
            return rule
                .succeeded_count
                .is_some_and(|count| job.status.succeeded >= count);
        }
        let succeeded = indexes.completed.count_common(&wanted);
        succeeded >= rule.succeeded_count.unwrap_or(wanted.len())
    })?;
    Some(success(
        "SuccessPolicy",
        format!("Matched rule {met} of successPolicy"),
    ))
}

/// Stops the pods that are left; once none is, the job is Complete or Failed.
pub(super) fn approach(ctx: &Context<'_>, job: &mut Job, pods: &Pods<'_>, result: &mut Reconciled) {
    let conditions = &job.status.conditions;
    let has_failed = Condition::is_true(conditions, FAILURE_TARGET);
    if pods.alive() > 0 {
        let left = pods.active.iter().take(PODS_PER_PASS_MAX);
        if !has_failed {
            return result.changes.extend(left.map(|pod| pods::dropped(pod)));
        }
        // All count as failed; those that may have logs are kept.
        let (unbound, bound): (Vec<&Pod>, Vec<&Pod>) =
            left.copied().partition(|pod| pod.spec.node_name.is_empty());
        creation::delete(ctx, (Kind::Job, &job.metadata), NAME, &unbound, result);
        return result.changes.extend(bound.into_iter().filter_map(stopped));
    }
    let target = if has_failed {
        FAILURE_TARGET
    } else {
        SUCCESS_CRITERIA_MET
    };
    let Some(target) = Condition::find(conditions, target).cloned() else {
        return;
    };
    let end = if has_failed { Job::FAILED } else { Job::COMPLETE };
    let event = if has_failed {
        EventNote::warning(job, NAME, &target.reason, &target.message)
    } else {
        job.status.completion_time = Some(ctx.now.whole_secs());
        EventNote::normal(job, NAME, "Completed", "Job completed")
    };
    result.events.push(event);
    set(&mut job.status, end, &target.reason, target.message, ctx.now);
}

/// Has the node's agent stop the pod's containers and keep them; `None` if that is requested already.
fn stopped(pod: &Pod) -> Option<Change> {
    if pod.spec.active_deadline_seconds == Some(1) {
        return None;
    }
    let mut pod = pod.clone();
    pod.spec.active_deadline_seconds = Some(1);
    Some(Change::update(pod))
}

/// Deletes a job that ended `ttlSecondsAfterFinished` ago.
pub(super) fn expire(ctx: &Context<'_>, job: &Job, result: &mut Reconciled) {
    let ttl = job
        .spec
        .ttl_seconds_after_finished
        .and_then(|ttl| u64::try_from(ttl).ok());
    let ended = job.end().and_then(|end| end.last_transition_time);
    let (Some(ttl), Some(ended)) = (ttl, ended) else {
        return;
    };
    let ttl = Duration::from_secs(ttl);
    let deadline = ended.plus(ttl);
    // Once the clock has been steady for the whole time to live, that has been seen to pass.
    let seen = ctx.now.plus(ttl.saturating_sub(ctx.steady_for)).max(deadline);
    let expires = ctx.clock().expiry(deadline).min(seen);
    if ctx.now < expires {
        return result.again_at(ctx.now, expires);
    }
    if let Some(object) = ctx.state.object(Kind::Job, &job.key()) {
        result
            .changes
            .push(Change::delete(object, DeleteOptions::default()));
    }
}

/// Deletes pods that an earlier leader has created too late.
pub(super) fn clean_up(ctx: &Context<'_>, job: &Job, result: &mut Reconciled) {
    let pods = Pods::of(ctx.state, job);
    result
        .changes
        .extend(pods.active.iter().map(|pod| pods::dropped(pod)));
}
