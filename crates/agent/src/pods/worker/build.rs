//! Builds the specifications of a pod's containers: gathers the node's inputs for [`crate::spec`], which does no I/O.

use std::sync::{Arc, atomic::Ordering};

use skep_network::names::ResolvConf;

use super::{execute::Job, image::lacks_tag, image_policy, name_files};
use crate::{
    blocking::blocking,
    node::MachineFacts,
    pods::lifecycle::{CRASHES_LABEL, SANDBOX_LABEL},
    runtime::{ContainerSpec, ImageInfo, Mount, NetworkMode},
    spec::{self, ContainerKind, Facts, Grant, Inputs, OwnNetwork, SpecError},
    storage::{self, Held},
};

pub(super) fn holder(job: &Job) -> Result<ContainerSpec, SpecError> {
    let image = ImageInfo::default();
    let place = Place::of(job);
    let inputs = inputs(
        job,
        ContainerKind::Holder,
        0,
        &image,
        &[],
        Vec::new(),
        &place,
        None,
    );
    spec::holder(&job.desired.pod, &inputs)
}

/// The container in the engine's terms; the error is a configuration error's message.
pub(super) async fn container(
    job: &Job,
    volumes: &Held,
    name: &str,
    attempt: u32,
    crashes: u32,
) -> Result<ContainerSpec, String> {
    let pod = &job.desired.pod;
    let container = job
        .container(name)
        .ok_or_else(|| format!("the pod has no container {name}"))?;
    let facts = Facts {
        service_links: job.executor.network.service_links(pod),
        ..job.facts()
    };
    let env = spec::env::resolve(pod, container, &*job.executor.objects, &facts)
        .map_err(|error| error.to_string())?;
    if !env.skipped.is_empty() {
        let message = format!(
            "Keys [{}] cannot be names of variables and were skipped",
            env.skipped.join(", ")
        );
        job.note(name, true, "InvalidEnvironmentVariableNames", message);
    }
    let grant = job.executor.devices.grant(&pod.metadata.uid, name);
    let mut vars = with_devices(env.vars, &grant.env);
    if job.executor.devices.has_gpus() {
        confine_gpus(&mut vars, container, &grant);
    }
    let expanded = spec::expand_sub_paths(container, &vars).map_err(|error| error.to_string())?;
    let mounts = mounts(job, expanded, attempt).await?;
    let seccomp = seccomp_profile(job, container).await?;
    let is_init = pod.spec.init_containers.iter().any(|init| init.name == name);
    let kind = if is_init {
        ContainerKind::Init
    } else if job.joins.is_some() {
        ContainerKind::Ephemeral
    } else {
        ContainerKind::App
    };
    let image = job.images.get(name).cloned().unwrap_or_default();
    let place = Place::of(job);
    let inputs = inputs(
        job,
        kind,
        attempt,
        &image,
        &vars,
        mounts,
        &place,
        seccomp.as_deref(),
    );
    let inputs = Inputs { grant, ..inputs };
    let mut spec = spec::container(pod, container, &inputs).map_err(|error| error.to_string())?;
    if image_policy::is_pinned_here(job, container) || lacks_tag(&image, &container.image) {
        // The engine's tag may stand for another image than the checked one, or than in the cluster.
        spec.image.clone_from(&image.id);
    }
    join_target(job, &mut spec);
    storage::complete(&job.executor.storage, volumes, container, &mut spec)
        .await
        .map_err(|error| error.to_string())?;
    spec.labels.insert(CRASHES_LABEL.to_owned(), crashes.to_string());
    spec.labels.insert(SANDBOX_LABEL.to_owned(), job.sandbox.clone());
    match place.own {
        Some((dns, _)) if job.holder.is_none() => with_name_files(job, spec, dns).await,
        _ => Ok(spec),
    }
}

/// Not for pods with a holder: the engine has no statistics of a container that joins one with a disabled network.
async fn with_name_files(
    job: &Job,
    mut spec: ContainerSpec,
    dns: ResolvConf,
) -> Result<ContainerSpec, String> {
    let folder = job.executor.volumes.name_files(&job.desired.pod.metadata.uid);
    let folder = folder.map_err(|error| error.to_string())?;
    let is_worthwhile = job.executor.has_slow_network_setup.load(Ordering::Relaxed);
    let complete = move || {
        match spec.network {
            NetworkMode::None if is_worthwhile => {
                if let Err(error) = name_files::provide(&mut spec, &folder, &dns) {
                    tracing::warn!(%error, folder = %folder.display(), "cannot write a pod's hosts and resolv.conf; the engine does");
                }
            }
            // The engine passes its target's files on to a debug container, but not after a live restore.
            NetworkMode::Container(_) => name_files::mount(&mut spec, &folder),
            _ => {}
        }
        spec
    };
    Ok(blocking(complete).await)
}

/// Adjusts the PID and IPC namespaces of an ephemeral container.
fn join_target(job: &Job, spec: &mut ContainerSpec) {
    let Some(joins) = &job.joins else { return };
    if let Some(target) = joins.pid.as_ref().filter(|_| spec.pid_mode.is_empty()) {
        spec.pid_mode = format!("container:{target}");
    }
    // Only a holder's IPC namespace is shareable.
    if job.holder.is_none() && !job.desired.pod.spec.host_ipc {
        spec.ipc_mode.clear();
    }
}

/// Adds the devices' variables; the container's own of the same name take precedence.
fn with_devices(vars: Vec<(String, String)>, devices: &[(String, String)]) -> Vec<(String, String)> {
    let is_own = |name: &str| vars.iter().any(|(known, _)| known == name);
    let mut all: Vec<_> = devices
        .iter()
        .filter(|(name, _)| !is_own(name))
        .cloned()
        .collect();
    all.extend(vars);
    all
}

/// As the engine's default runtime, `nvidia` gives a container the GPUs in this variable, which CUDA images set to `all`.
/// A privileged container has all devices anyway.
fn confine_gpus(vars: &mut Vec<(String, String)>, container: &skep_api::Container, grant: &Grant) {
    const VISIBLE: &str = "NVIDIA_VISIBLE_DEVICES";
    if container
        .security_context
        .as_ref()
        .is_some_and(|context| context.privileged == Some(true))
    {
        return;
    }
    let granted = if grant.gpus.is_empty() {
        "void".to_owned()
    } else {
        grant.gpus.join(",")
    };
    vars.retain(|(name, _)| name != VISIBLE);
    vars.push((VISIBLE.to_owned(), granted));
}

async fn mounts(job: &Job, container: skep_api::Container, attempt: u32) -> Result<Vec<Mount>, String> {
    let (executor, pod) = (Arc::clone(&job.executor), Arc::clone(&job.desired.pod));
    let mounts = blocking(move || executor.volumes.mounts(&pod, &container, attempt));
    mounts.await.map_err(|error| error.to_string())
}

async fn seccomp_profile(job: &Job, container: &skep_api::Container) -> Result<Option<String>, String> {
    let Some(name) = spec::localhost_profile(&job.desired.pod, container) else {
        return Ok(None);
    };
    let path = job.executor.config.seccomp_dir().join(name);
    let read = path.clone();
    let text = blocking(move || std::fs::read_to_string(read)).await;
    text.map(Some)
        .map_err(|error| format!("cannot read seccomp profile {}: {error}", path.display()))
}

/// The pod's network settings, which its [`Inputs`] borrow.
struct Place {
    /// The engine's bridge for pods.
    bridge: String,
    /// If the agent connects pods itself: the resolver configuration and the cluster's domain.
    own: Option<(ResolvConf, String)>,
    machine: Arc<MachineFacts>,
}

impl Place {
    fn of(job: &Job) -> Self {
        let (executor, pod) = (&job.executor, &job.desired.pod);
        let (own, machine) = (executor.config.connects_pods(), executor.machine.facts());
        Self {
            bridge: executor.addresses.bridge_name(),
            own: own.then(|| executor.network.names(pod, &machine.resolv_conf)),
            machine,
        }
    }
}

#[expect(
    clippy::too_many_arguments,
    reason = "the parts of one value that differ between its two makers"
)]
fn inputs<'a>(
    job: &'a Job,
    kind: ContainerKind,
    attempt: u32,
    image: &'a ImageInfo,
    env: &'a [(String, String)],
    mounts: Vec<Mount>,
    place: &'a Place,
    seccomp_profile: Option<&'a str>,
) -> Inputs<'a> {
    Inputs {
        cluster: job.executor.identity.cluster(),
        node: &job.executor.config.node_name,
        kind,
        attempt,
        env,
        image,
        mounts,
        network: &place.bridge,
        address: job.address,
        holder: job
            .joins
            .as_ref()
            .map_or(&job.holder, |joins| &joins.network)
            .as_deref(),
        seccomp_profile,
        dns: &place.machine.dns,
        own: place.own.as_ref().map(|(dns, domain)| OwnNetwork {
            gate: &job.executor.connector.gate,
            dns,
            domain,
        }),
        grant: Grant::default(),
        node_memory_bytes: i64::try_from(place.machine.memory_bytes).unwrap_or(i64::MAX),
        log_bytes_max: job.executor.config.log_bytes_max,
    }
}
