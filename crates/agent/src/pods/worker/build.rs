//! Builds the specifications of a pod's containers: gathers the node's inputs for [`skep_agent_node::spec`], which does no I/O.

use std::{error::Error, sync::Arc};

use skep_agent_node::{
    MachineFacts,
    config::GPU,
    spec::{self, Account, ContainerKind, Facts, Grant, Inputs, OwnNetwork},
    volumes::tmpfs,
};
use skep_agent_runtime::{ContainerSpec, ImageInfo, Mount, NetworkMode, blocking::blocking};
use skep_agent_storage::{self as storage, Held};
use skep_api::{RecursiveReadOnly, Volume, stack::ContainerOptions};
use skep_net_plan::names::ResolvConf;

use super::{env, image::lacks_tag, image_policy, job::Job, mounts, name_files, selinux};
use crate::{
    devices::{Edits, VISIBLE_GPUS, gpu_runtime},
    pods::lifecycle::{CRASHES_LABEL, IMAGE_LABEL, RESOURCES_LABEL, ROUND_LABEL, SANDBOX_LABEL},
};

pub(super) async fn holder(job: &Job) -> Result<ContainerSpec, String> {
    let image = ImageInfo::default();
    let network_inputs = NetworkInputs::of(job);
    let inputs = inputs(
        job,
        ContainerKind::Holder,
        0,
        &image,
        &[],
        Vec::new(),
        &network_inputs,
        None,
    );
    let spec = spec::holder(&job.desired.pod, &inputs).map_err(|error| error.to_string())?;
    with_name_files(job, spec, network_inputs, ContainerKind::Holder).await
}

/// The container in the engine's terms; the error is a configuration error's message.
pub(super) async fn container(
    job: &Job,
    volumes: &Held,
    edits: Edits,
    name: &str,
    attempt: u32,
    crashes: u32,
) -> Result<ContainerSpec, String> {
    let pod = &job.desired.pod;
    let container = job
        .container(name)
        .ok_or_else(|| format!("the pod has no container {name}"))?;
    let options = ContainerOptions::all(&pod.metadata)?.remove(name);
    // Programs behave differently if they find Kubernetes' variables.
    let service_links = match options {
        Some(_) if pod.spec.enable_service_links == Some(false) => Vec::new(),
        _ => job.executor.network.service_links(pod),
    };
    let facts = Facts {
        service_links,
        ..job.facts()
    };
    let env = env::resolve(job, container, facts)
        .await
        .map_err(|error| error.to_string())?;
    let grant = grant(job, name, &edits);
    let mut vars = with_devices(env.vars, &grant.env);
    confine_gpus_of(job, container, &grant, &mut vars);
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
    let network_inputs = NetworkInputs::of(job);
    let inputs = inputs(
        job,
        kind,
        attempt,
        &image,
        &vars,
        mounts,
        &network_inputs,
        seccomp.as_deref(),
    );
    let inputs = Inputs { grant, ..inputs };
    let mut spec = spec::container(pod, container, &inputs).map_err(|error| error.to_string())?;
    let is_untagged = image.names.is_empty() && !image.id.is_empty();
    if is_untagged || image_policy::is_pinned_here(job, container) || lacks_tag(&image, &container.image) {
        // The engine's tag may stand for another image than the checked or pinned one, or than in the cluster.
        spec.image.clone_from(&image.id);
    }
    add_account(job, &image, &mut spec)
        .await
        .map_err(|error| error.to_string())?;
    join_target(job, &mut spec);
    storage::complete(&job.executor.storage, volumes, container, &mut spec)
        .await
        .map_err(|error| error.to_string())?;
    let of_image = spec::apply_options(&mut spec, (pod, container), options.unwrap_or_default(), &image);
    storage::record_use(&job.executor.storage, pod, of_image)
        .await
        .map_err(|error| error.to_string())?;
    spec.recursive_read_only = recursive_read_only(container, &spec.mounts).await?;
    spec.labels.insert(CRASHES_LABEL.to_owned(), crashes.to_string());
    spec.labels.insert(SANDBOX_LABEL.to_owned(), job.sandbox.clone());
    if job.round > 0 {
        spec.labels.insert(ROUND_LABEL.to_owned(), job.round.to_string());
    }
    spec.labels
        .insert(IMAGE_LABEL.to_owned(), container.image.clone());
    let resources = serde_json::to_string(&container.resources).expect("resources are a document");
    spec.labels.insert(RESOURCES_LABEL.to_owned(), resources);
    let unknown = spec::unknown_capabilities(container);
    if !unknown.is_empty() {
        let message = format!(
            "Linux has no capabilities [{:.200}]: they have no effect",
            unknown.join(", ")
        );
        job.emit_event(name, true, "UnknownCapability", message);
    }
    let mut spec = with_name_files(job, spec, network_inputs, kind).await?;
    spec.flat_mounts = flat_mounts(job, container, &spec);
    selinux::label_mounts(job, container, &spec).await?;
    edits.apply(&mut spec);
    for reader in spec::cover_image_labels(&mut spec, pod, &image) {
        let message = format!(
            "The image's labels for {reader} have no effect: only a container with such a label of its own instructs that program"
        );
        job.emit_event(name, true, "ImageLabelsIgnored", message);
    }
    Ok(spec)
}

/// The container that the pod's namespaces are made for has the files written. With a holder the engine keeps its network
/// set-up: it has no statistics of a container that joins one with a disabled network.
async fn with_name_files(
    job: &Job,
    mut spec: ContainerSpec,
    network_inputs: NetworkInputs,
    kind: ContainerKind,
) -> Result<ContainerSpec, String> {
    let pod = Arc::clone(&job.desired.pod);
    let address = job.address;
    let directory = job.executor.volumes.name_files(&pod.metadata.uid);
    let directory = directory.map_err(|error| error.to_string())?;
    let is_holder = kind == ContainerKind::Holder;
    let is_owner = is_holder || (job.holder.is_none() && kind != ContainerKind::Ephemeral);
    let skips_setup = !is_holder && spec.network == NetworkMode::None && spec.engine_networks.is_empty();
    let ipv6 = job.facts().ipv6;
    let node_aliases = spec::node_aliases(&pod, &ipv6.host_ip(&job.desired.host_ip));
    let complete = move || {
        let (dns, domain) = network_inputs.own.unzip();
        if is_owner {
            let hosts = match address.filter(|_| !pod.spec.host_network) {
                Some(address) => spec::hosts_file(
                    &pod,
                    &ipv6.pod_ips(&address.to_string(), false),
                    domain.as_deref(),
                    // Docker before 26 switches IPv6 off in a network that it sets up.
                    skips_setup && name_files::has_ipv6_loopback(),
                ),
                None => {
                    spec::hosts_file_of_node(&pod, &std::fs::read_to_string("/etc/hosts").unwrap_or_default())
                }
            } + &node_aliases;
            if let Err(error) = name_files::provide(
                &mut spec,
                &directory,
                &hosts,
                dns.as_ref().filter(|_| skips_setup),
            ) {
                tracing::warn!(%error, directory = %directory.display(), "cannot write a pod's files in /etc; the engine does");
                return spec;
            }
        }
        if !is_holder {
            name_files::mount(&mut spec, &directory);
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

/// The container's devices. NVIDIA's toolkit refuses the UUID of a Jetson's only GPU, and takes its index.
fn grant(job: &Job, name: &str, edits: &Edits) -> Grant {
    let devices = &job.executor.devices;
    let mut grant = devices.grant(&job.desired.pod.metadata.uid, name);
    grant.env.extend(edits.env.clone());
    if devices.has_plugin(GPU) || grant.gpus.is_empty() {
        grant.gpus = edits.gpus();
    }
    if !grant.gpus.is_empty()
        && devices.has_one_gpu()
        && gpu_runtime(&job.executor.config.system_root).is_some()
    {
        grant.gpus = vec!["0".to_owned()];
    }
    grant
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

async fn add_account(
    job: &Job,
    image: &ImageInfo,
    spec: &mut ContainerSpec,
) -> Result<(), Box<dyn Error + Send + Sync>> {
    let pod = &job.desired.pod;
    let Some(user) = Account::needed(pod, spec, image).map(str::to_owned) else {
        return Ok(());
    };
    let account = job
        .executor
        .accounts
        .get(&*job.executor.runtime, &image.id, &user)
        .await?;
    Ok(Account::apply(account.as_ref(), &user, pod, spec)?)
}

/// NVIDIA's plug-in and exporter see all GPUs without being privileged.
fn confine_gpus_of(
    job: &Job,
    container: &skep_api::Container,
    grant: &Grant,
    vars: &mut Vec<(String, String)>,
) {
    if job.executor.devices.has_gpus()
        && !storage::csi::may_be_driver(&job.executor.storage, &job.desired.pod)
        && let Some(message) = confine_gpus(vars, container, grant)
    {
        job.emit_event(&container.name, true, "GpusNotRequested", message);
    }
}

/// As the engine's default runtime, `nvidia` gives a container the GPUs in this variable, which CUDA images set to `all`.
/// A privileged container has all devices anyway. Returns a warning for a container that states the variable, and gets no GPU.
fn confine_gpus(
    vars: &mut Vec<(String, String)>,
    container: &skep_api::Container,
    grant: &Grant,
) -> Option<String> {
    if container
        .security_context
        .as_ref()
        .is_some_and(|context| context.privileged == Some(true))
    {
        return None;
    }
    let granted = if let Some((_, of_plugin)) = grant.env.iter().find(|(name, _)| name == VISIBLE_GPUS) {
        of_plugin.clone()
    } else if grant.gpus.is_empty() {
        "void".to_owned()
    } else {
        grant.gpus.join(",")
    };
    let stated = vars.extract_if(.., |(name, _)| name == VISIBLE_GPUS).last();
    let is_denied =
        granted == "void" && stated.is_some_and(|(_, value)| !["", "none", "void"].contains(&value.as_str()));
    vars.push((VISIBLE_GPUS.to_owned(), granted));
    is_denied.then(|| {
        format!(
            "{VISIBLE_GPUS} is replaced by void, so container {} has no GPU: request one with `resources.limits: {{{GPU}: 1}}`, \
             or in a Compose file with `gpus: all`",
            container.name
        )
    })
}

async fn mounts(job: &Job, container: skep_api::Container, attempt: u32) -> Result<Vec<Mount>, String> {
    let executor = Arc::clone(&job.executor);
    let pod = Arc::clone(&job.desired.pod);
    let mounts = blocking(move || executor.volumes.mounts(&pod, &container, attempt));
    mounts.await.map_err(|error| error.to_string())
}

/// The targets of the mounts with `recursiveReadOnly: Enabled` that have others below them. For the rest, read-only is enough:
/// validation allows them no propagation.
async fn recursive_read_only(
    container: &skep_api::Container,
    mounts: &[Mount],
) -> Result<Vec<String>, String> {
    let wanted = container.volume_mounts.iter();
    let wanted = wanted.filter(|mount| mount.recursive_read_only == Some(RecursiveReadOnly::Enabled));
    let mut targets = Vec::new();
    for target in wanted.map(|mount| spec::absolute(&mount.mount_path)) {
        let Some(mount) = mounts.iter().find(|mount| mount.target == target) else {
            continue;
        };
        let source = mount.source.clone();
        if blocking(move || tmpfs::has_submounts(&source))
            .await
            .map_err(|error| error.to_string())?
        {
            targets.push(target);
        }
    }
    Ok(targets)
}

/// The targets of the read-only mounts whose files only the agent writes.
fn flat_mounts(job: &Job, container: &skep_api::Container, spec: &ContainerSpec) -> Vec<String> {
    let has_other_writers =
        |one: &Volume| one.host_path.is_some() || one.empty_dir.is_some() || one.needs_driver();
    mounts::except(&job.desired.pod, container, spec, has_other_writers)
        .into_iter()
        .filter(|mount| mount.read_only && !spec.recursive_read_only.contains(&mount.target))
        .map(|mount| mount.target.clone())
        .collect()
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
struct NetworkInputs {
    /// The engine's bridge for pods.
    bridge: String,
    /// If the agent connects pods itself: the resolver configuration and the cluster's domain.
    own: Option<(ResolvConf, String)>,
    machine: Arc<MachineFacts>,
}

impl NetworkInputs {
    fn of(job: &Job) -> Self {
        let executor = &job.executor;
        let pod = &job.desired.pod;
        let own = executor.config.connects_pods();
        let machine = executor.machine.facts();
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
    network_inputs: &'a NetworkInputs,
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
        network: &network_inputs.bridge,
        address: job.address,
        holder: job
            .joins
            .as_ref()
            .map_or(&job.holder, |joins| &joins.network)
            .as_deref(),
        seccomp_profile,
        dns: &network_inputs.machine.dns,
        own: network_inputs.own.as_ref().map(|(dns, domain)| OwnNetwork {
            gate: &job.executor.connector.gate,
            dns,
            domain,
        }),
        grant: Grant::default(),
        node_memory_bytes: i64::try_from(network_inputs.machine.memory_bytes).unwrap_or(i64::MAX),
        log_bytes_max: job.executor.config.log_bytes_max,
    }
}
