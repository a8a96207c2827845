//! Makes and starts containers.

use std::{sync::atomic::Ordering, time::Duration};

use skep_agent_node::{clock, spec::label};
use skep_agent_runtime::{ContainerNetwork, ContainerSpec, NetworkMode, RunState, RuntimeError};
use skep_agent_storage::{self as storage, Held};
use skep_api::ContainerUser;

use super::{
    attachments, build, connect, devices,
    examine::{examine, not_started},
    features,
    job::Job,
    limits, logs,
    outcome::{ActionResult, Observation, Problem},
    resize, shim,
};
use crate::{
    engine::crun::CRUN,
    pods::lifecycle::{HOLDER, Run, VolumeState},
};

/// Tries while another container that is ending still has the pod's address, and the wait between them.
const ADDRESS_TRIES: u32 = 50;
const ADDRESS_WAIT: Duration = Duration::from_millis(100);

/// Makes and starts a run of a container.
pub(super) async fn container(job: &Job, name: &str, attempt: u32, crashes: u32) -> ActionResult {
    attachments::wait(job)
        .await
        .map_err(|problem| (Vec::new(), problem))?;
    let edits = devices::edits(job, name)
        .await
        .map_err(|problem| (Vec::new(), problem))?;
    let volumes = hold_volumes(job).await?;
    let mut spec = match build::container(job, &volumes, edits, name, attempt, crashes).await {
        Ok(spec) => spec,
        Err(message) => {
            job.emit_event(name, true, "Failed", format!("Error: {message}"));
            return Err((Vec::new(), Problem::new("CreateContainerConfigError", message)));
        }
    };
    features::fit(job, name, &mut spec)
        .await
        .map_err(|problem| (Vec::new(), problem))?;
    let container = job.container(name);
    let run = Run {
        attempt,
        joined: matches!(spec.network, NetworkMode::Host | NetworkMode::Container(_)),
        hash: hash(&spec),
        image: container.map_or_default(|container| container.image.clone()),
        resources: container.map(|container| container.resources.clone()),
        ..Run::labelled(&spec.labels)
    };
    create_and_start(job, name, spec, run).await
}

/// Makes and starts the holder.
pub(super) async fn holder(job: &Job) -> ActionResult {
    let mut spec = match build::holder(job).await {
        Ok(spec) => spec,
        Err(message) => return Err((Vec::new(), Problem::new("FailedCreatePodSandBox", message))),
    };
    features::fit(job, HOLDER, &mut spec)
        .await
        .map_err(|problem| (Vec::new(), problem))?;
    if let Err(error) = job.executor.runtime.ensure_holder_image().await {
        return Err((Vec::new(), Problem::engine("FailedCreatePodSandBox", &error)));
    }
    let run = Run {
        image: spec.image.clone(),
        ..Run::default()
    };
    let done = create_and_start(job, HOLDER, spec, run).await;
    if let Err((_, problem)) = &done
        && !problem.passing
        && !problem.engine
    {
        let message = format!("Failed to create pod sandbox: {}", problem.message);
        job.emit_event("", true, "FailedCreatePodSandBox", message);
    }
    done
}

/// Starts a container that was made before and has never run its command.
pub(super) async fn resume(job: &Job, name: &str, id: &str) -> ActionResult {
    let found = job.executor.runtime.container(id).await;
    match found.map_err(|error| (Vec::new(), Problem::engine("RunContainerError", &error)))? {
        None => Ok(vec![Observation::Gone(id.to_owned())]),
        Some(mut container) => {
            connect::reset_if_held(&job.executor.connector, &mut container);
            let Some((_, mut run)) = examine(
                &*job.executor.runtime,
                &job.executor.volumes,
                &job.desired,
                &container,
            )
            .await
            else {
                return Ok(vec![Observation::Gone(id.to_owned())]);
            };
            if run.state != RunState::Created {
                return Ok(vec![Observation::Run(name.to_owned(), run)]);
            }
            // An agent that ended in between may not have added it to all networks.
            let options = skep_api::stack::NetworkOptions::of(&job.desired.pod.metadata).unwrap_or_default();
            if options.engine_networks.len() > 1 && job.executor.runtime.remove(id).await.is_ok() {
                return Ok(vec![Observation::Gone(id.to_owned())]);
            }
            let _volumes = hold_volumes(job).await?;
            let _permit = job.executor.starts.acquire().await;
            let result = start(job, &mut run, container.network != ContainerNetwork::Shared).await;
            started(job, name, run, result).await
        }
    }
}

/// A container never starts on the empty directory below a mount that has gone.
async fn hold_volumes(job: &Job) -> Result<Held, (Vec<Observation>, Problem)> {
    storage::hold(&job.executor.storage, &job.desired.pod)
        .await
        .map_err(|error| {
            (
                vec![Observation::Volumes(VolumeState::Unknown)],
                Problem::new("FailedMount", error.to_string()),
            )
        })
}

async fn create_and_start(job: &Job, name: &str, mut spec: ContainerSpec, mut run: Run) -> ActionResult {
    shim::share(job, name, &mut spec).await;
    // NVIDIA's hook is made for runc.
    let prefers_crun = spec.runtime.is_empty()
        && spec.gpus.is_empty()
        && spec.cdi_devices.is_empty()
        && job.executor.crun.is_usable().await;
    if prefers_crun {
        CRUN.clone_into(&mut spec.runtime);
    }
    let _permit = job.executor.starts.acquire().await;
    if job.executor.health.oom_score_refused.load(Ordering::Relaxed) {
        spec.oom_score_adj = spec.oom_score_adj.max(0);
    }
    if let Some(cgroup) = resize::interim_cgroup(job) {
        let parent = job
            .executor
            .runtime
            .ensure_cgroup(&job.desired.pod.metadata.uid, cgroup, &spec.runtime)
            .await;
        spec.cgroup_parent =
            parent.map_err(|error| (Vec::new(), Problem::engine("CreateContainerError", &error)))?;
    }
    let connects = spec.network == NetworkMode::None;
    loop {
        let answer = job.executor.runtime.create(&spec).await;
        if answer
            .as_ref()
            .is_err_and(|error| relax(job, name, &mut spec, prefers_crun, error))
        {
            continue;
        }
        run.id = created(job, name, answer).await?;
        let result = start(job, &mut run, connects).await;
        if !result
            .as_ref()
            .is_err_and(|error| relax(job, name, &mut spec, prefers_crun, error))
        {
            if prefers_crun && spec.runtime.is_empty() && result.is_ok() {
                job.executor.crun.note_refusal(&job.desired.pod.metadata.uid);
            }
            return started(job, name, run, result).await;
        }
        let removed = job.executor.runtime.remove(&run.id).await;
        removed.map_err(|error| (Vec::new(), Problem::engine("RunContainerError", &error)))?;
    }
}

/// Takes back a setting that the pod has not asked for, if it may have caused the error. True if another try is worthwhile.
fn relax(job: &Job, name: &str, spec: &mut ContainerSpec, prefers_crun: bool, error: &RuntimeError) -> bool {
    match error {
        RuntimeError::OomScore(_) if spec.oom_score_adj < 0 => {
            refuse_oom_score(job);
            spec.oom_score_adj = 0;
        }
        RuntimeError::Invalid(why) | RuntimeError::Engine(why) if prefers_crun && spec.runtime == CRUN => {
            job.emit_event(
                name,
                false,
                "RetryingWithRunc",
                format!("The container has not started with crun: {why}"),
            );
            spec.runtime.clear();
        }
        _ => return false,
    }
    true
}

/// Reports the engine's answer to a creation.
async fn created(
    job: &Job,
    name: &str,
    answer: Result<String, RuntimeError>,
) -> Result<String, (Vec<Observation>, Problem)> {
    match answer {
        Ok(id) => {
            job.emit_engine_warnings(name, &id);
            limits::warn(job, name);
            if name != HOLDER {
                job.emit_event(name, false, "Created", format!("Created container: {name}"));
            }
            Ok(id)
        }
        Err(error) => {
            let problem = Problem::engine("CreateContainerError", &error);
            if !problem.passing && !problem.engine {
                job.emit_event(name, true, "Failed", format!("Error: {error}"));
            }
            let mut seen = unsure_of_volumes(&problem);
            if matches!(error, RuntimeError::NotFound(_))
                && let Some(container) = job.container(name)
            {
                job.executor.images.forget(&container.image).await;
                seen.push(Observation::NoImage(name.to_owned()));
            }
            Err((seen, problem))
        }
    }
}

/// Starts it; where the agent connects pods and the network namespace is this container's, `connects`, it connects the pod.
async fn start(job: &Job, run: &mut Run, connects: bool) -> Result<(), RuntimeError> {
    let has_own_network = job.executor.config.connects_pods();
    let _call = job
        .executor
        .shims
        .call(&job.desired.pod.metadata.uid, Duration::ZERO);
    if has_own_network {
        connect::serve_names(&job.executor.network, &job.executor.config, &job.desired.pod).await?;
        job.executor.runtime.start(&run.id).await?;
    } else {
        start_with_retries(job, &run.id).await?;
    }
    // Before the gate lets the process go on, which may then change its user or exit.
    run.user = user(job, &run.id).await;
    if has_own_network && connects {
        connect::begin(job, &run.id).await
    } else {
        Ok(())
    }
}

/// By the container's own ids.
async fn user(job: &Job, id: &str) -> Option<Box<ContainerUser>> {
    let mut user = job.executor.runtime.user(id).await?;
    let (root, root_group) = job.executor.health.engine().mapped_root.unwrap_or_default();
    user.uid -= i64::from(root);
    for group in user.supplemental_groups.iter_mut().chain([&mut user.gid]) {
        *group -= i64::from(root_group);
    }
    Some(Box::new(ContainerUser { linux: Some(user) }))
}

/// Starts it, and waits for an address that another container of the pod is just giving back.
async fn start_with_retries(job: &Job, id: &str) -> Result<(), RuntimeError> {
    for _ in 1..ADDRESS_TRIES {
        match job.executor.runtime.start(id).await {
            Err(RuntimeError::AddressInUse(_)) => tokio::time::sleep(ADDRESS_WAIT).await,
            result => return result,
        }
    }
    job.executor.runtime.start(id).await
}

/// The result of a start. A failure that the container is to blame for counts as a run that ended at once; after another failure
/// the container is made anew, since what it was made for (a network, a holder) may be another one by then.
async fn started(job: &Job, name: &str, mut run: Run, result: Result<(), RuntimeError>) -> ActionResult {
    let now = clock::now();
    run.image_id = job.images.get(name).map_or_default(|info| info.id.clone());
    match result {
        Ok(()) => {
            if name != HOLDER {
                job.emit_event(name, false, "Started", format!("Started container {name}"));
                logs::link(&job.executor, &job.desired.pod, name, &run).await;
            }
            run.state = RunState::Running { started: now };
            Ok(vec![Observation::Run(name.to_owned(), run)])
        }
        Err(RuntimeError::Unavailable(words)) => {
            // Whether it runs shows when the engine is back.
            let error = RuntimeError::Unavailable(words);
            Err((Vec::new(), Problem::engine("RunContainerError", &error)))
        }
        Err(error @ RuntimeError::Invalid(_)) if name != HOLDER => {
            job.emit_event(name, true, "Failed", format!("Error: {error}"));
            run.state = not_started(&error.to_string(), now);
            Ok(vec![Observation::Run(name.to_owned(), run)])
        }
        Err(error) => {
            let reason = if name == HOLDER {
                "FailedCreatePodSandBox"
            } else {
                "RunContainerError"
            };
            let problem = Problem::engine(reason, &error);
            let mut seen = unsure_of_volumes(&problem);
            let removed = job.executor.runtime.remove(&run.id).await;
            seen.push(match removed {
                Ok(()) => Observation::Gone(run.id),
                Err(_) => Observation::Run(name.to_owned(), run),
            });
            Err((seen, problem))
        }
    }
}

/// The engine's error may be due to a mount whose source is gone: the volumes are set up again before the next try.
fn unsure_of_volumes(problem: &Problem) -> Vec<Observation> {
    let unknown = problem
        .engine
        .then_some(Observation::Volumes(VolumeState::Unknown));
    unknown.into_iter().collect()
}

fn refuse_oom_score(job: &Job) {
    if !job
        .executor
        .health
        .oom_score_refused
        .swap(true, Ordering::Relaxed)
    {
        let message =
            "The engine may not lower OOM scores on this node (no CAP_SYS_RESOURCE); containers run with 0";
        job.emit_event("", true, "OOMScoreRefused", message.to_owned());
    }
}

fn hash(spec: &ContainerSpec) -> String {
    spec.labels.get(label::SPEC_HASH).cloned().unwrap_or_default()
}
