//! Changes the resources of running containers, and of their pod's cgroup.

use skep_agent_node::spec;
use skep_agent_runtime::{CgroupSpec, ContainerId, RuntimeError};

use super::{
    job::Job,
    limits,
    outcome::{ActionResult, Observation, Problem},
};
use crate::engine::crun::CRUN;

const REASON: &str = "ResizeError";

pub(super) async fn container(job: &Job, name: &str, id: &str) -> ActionResult {
    let resized = async {
        checked_usage(job, name, id).await?;
        Ok(Vec::from_iter(apply(job, name, id).await?))
    };
    resized.await.map_err(|problem| (Vec::new(), problem))
}

/// The pod's limits are raised before those of its containers, and lowered after them: cgroup v1 refuses any other order.
pub(super) async fn pod(job: &Job, runs: &[(String, ContainerId)]) -> ActionResult {
    let pod = &job.desired.pod;
    let wanted = spec::pod_cgroup(pod);
    let mut seen = Vec::new();
    let resized = async {
        let mut used_bytes = 0;
        for (name, id) in runs {
            used_bytes += checked_usage(job, name, id).await?;
        }
        check_limit(job, "pod", wanted, used_bytes)?;
        set_cgroup(job, interim_cgroup(job)).await?;
        for (name, id) in runs {
            seen.extend(apply(job, name, id).await?);
        }
        set_cgroup(job, wanted).await
    };
    if let Err(problem) = resized.await {
        return Err((seen, problem));
    }
    seen.push(Observation::PodResized(pod.spec.resources.clone()));
    Ok(seen)
}

/// The pod's cgroup, with the wider of the old and the new limits until a resize is complete.
pub(super) fn interim_cgroup(job: &Job) -> Option<CgroupSpec> {
    let pod = &job.desired.pod;
    let wanted = spec::pod_cgroup(pod)?;
    let before = pod.with_resources(job.resources.as_deref().cloned(), |_| None);
    let before = before.as_ref().and_then(spec::pod_cgroup).unwrap_or(wanted);
    let wider = |old: i64, new: i64| if old == 0 { 0 } else { old.max(new) };
    Some(CgroupSpec {
        cpu_limit_millis: wider(before.cpu_limit_millis, wanted.cpu_limit_millis),
        memory_limit_bytes: wider(before.memory_limit_bytes, wanted.memory_limit_bytes),
        ..wanted
    })
}

async fn set_cgroup(job: &Job, cgroup: Option<CgroupSpec>) -> Result<(), Problem> {
    let Some(cgroup) = cgroup else { return Ok(()) };
    let runtime = if job.executor.crun.is_usable().await {
        CRUN
    } else {
        ""
    };
    let set = job
        .executor
        .runtime
        .ensure_cgroup(&job.desired.pod.metadata.uid, cgroup, runtime);
    set.await.map(drop).map_err(|error| failed(&error))
}

fn cgroup(job: &Job, name: &str) -> Option<CgroupSpec> {
    let pod = &job.desired.pod;
    let own_cpus = job.executor.devices.grant(&pod.metadata.uid, name).own_cpus;
    Some(spec::container_cgroup(pod, job.container(name)?, own_cpus))
}

/// The bytes of memory that the run uses, if they are within its new limit.
async fn checked_usage(job: &Job, name: &str, id: &str) -> Result<u64, Problem> {
    let usage = job.executor.runtime.usage(id, false).await;
    let used_bytes = usage
        .map_err(|error| failed(&error))?
        .unwrap_or_default()
        .memory_bytes;
    check_limit(job, &format!("container {name:?}"), cgroup(job, name), used_bytes)?;
    Ok(used_bytes)
}

/// On cgroup v2, the kernel would kill processes to meet a lower limit.
fn check_limit(job: &Job, subject: &str, cgroup: Option<CgroupSpec>, used_bytes: u64) -> Result<(), Problem> {
    let limit = cgroup.map_or(0, |cgroup| cgroup.memory_limit_bytes.unsigned_abs());
    if limit == 0 || used_bytes <= limit {
        return Ok(());
    }
    let message = format!(
        "cannot set {subject} memory limit ({limit}) below current usage ({used_bytes}): state a higher one, or free memory"
    );
    job.emit_event("", true, REASON, message.clone());
    Err(Problem::new(REASON, message))
}

async fn apply(job: &Job, name: &str, id: &str) -> Result<Option<Observation>, Problem> {
    let Some((container, cgroup)) = job.container(name).zip(cgroup(job, name)) else {
        return Ok(None);
    };
    job.executor
        .runtime
        .resize(id, cgroup)
        .await
        .map_err(|error| failed(&error))?;
    job.emit_engine_warnings(name, id);
    limits::warn(job, name);
    job.emit_event(
        name,
        false,
        "ResizeCompleted",
        format!("Resized container {name}"),
    );
    Ok(Some(Observation::Resized(
        id.to_owned(),
        container.resources.clone(),
    )))
}

fn failed(error: &RuntimeError) -> Problem {
    Problem::engine(REASON, error)
}
