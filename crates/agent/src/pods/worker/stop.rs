//! Ends containers: preStop hook, then the engine's stop, both within the grace period.

use std::time::{Duration, Instant};

use skep_agent_runtime::blocking::blocking;

use super::{
    examine,
    job::Job,
    outcome::{ActionResult, Observation, Problem},
};
use crate::pods::check;

/// The grace period after a hook that took all the time, as in Kubernetes.
const AFTER_HOOK_MIN: Duration = Duration::from_secs(2);

pub(super) async fn stop(job: &Job, name: &str, id: &str, grace: Duration, pre_stop: bool) -> ActionResult {
    let is_suspended = job.desired.suspension.is_some();
    if is_suspended {
        // Before the hook, which may itself end the container: unlike a deletion, a suspension is news to the other nodes.
        tokio::join!(mark_suspended(job, name, id), drain(job, grace));
    }
    let begin = Instant::now();
    let mut left = grace;
    let hook = async { pre_stop && !grace.is_zero() && run_hook(job, name, id, grace).await };
    let has_hook = if is_suspended {
        hook.await
    } else {
        tokio::join!(hook, drain(job, grace)).0
    };
    if has_hook {
        left = grace.saturating_sub(begin.elapsed()).max(AFTER_HOOK_MIN);
    }
    let runtime = &job.executor.runtime;
    let _call = job.executor.shims.call(&job.desired.pod.metadata.uid, left);
    if let Err(error) = runtime.stop(id, left).await {
        let problem = Problem::engine("FailedKill", &error);
        if !problem.passing {
            job.emit_event(
                name,
                true,
                "FailedKillPod",
                format!("error killing container {name}: {error}"),
            );
        }
        return Err((Vec::new(), problem));
    }
    let seen: Result<Observation, _> = examine::inspect(&job.executor.connector, &job.desired, id).await;
    seen.map(|seen| vec![seen])
        .map_err(|error| (Vec::new(), Problem::engine("FailedKill", &error)))
}

async fn mark_suspended(job: &Job, name: &str, id: &str) {
    let volumes = job.executor.volumes.clone();
    let uid = job.desired.pod.metadata.uid.clone();
    let name = name.to_owned();
    let id = id.to_owned();
    if let Err(error) = blocking(move || volumes.mark_suspended(&uid, &name, &id)).await {
        tracing::warn!(%error, "the container's exit will count as its own, not as part of the shutdown");
    }
}

/// Has clients go elsewhere, where the whole pod ends. This takes nothing of the container's own time.
async fn drain(job: &Job, grace: Duration) {
    let ends = job.desired.ending.is_some() || job.desired.suspension.is_some();
    let ends = ends && !grace.is_zero() && job.executor.link.is_up();
    let ends = ends && job.executor.config.connects_pods();
    if let Some(address) = job.address.filter(|_| ends) {
        job.executor.network.drain(address).await;
    }
}

/// True where there is a hook.
pub(super) async fn run_hook(job: &Job, name: &str, id: &str, grace: Duration) -> bool {
    let Some(container) = job.container(name) else {
        return false;
    };
    let Some(handler) = container
        .lifecycle
        .as_ref()
        .and_then(|lifecycle| lifecycle.pre_stop.as_ref())
    else {
        return false;
    };
    let target = job.target(container, id);
    let ended = tokio::time::timeout(grace, check::hook(&target, handler)).await;
    let error = match ended {
        Ok(Ok(())) => return true,
        Ok(Err(error)) => error.to_string(),
        Err(_) => format!("not over within the grace period of {} s", grace.as_secs()),
    };
    job.emit_event(
        name,
        true,
        "FailedPreStopHook",
        format!("PreStopHook failed: {error}"),
    );
    true
}
