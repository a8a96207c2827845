//! Creates containers from their specification.

use std::{collections::HashMap, net::Ipv4Addr};

use bollard::{
    Docker as Client,
    models::{
        ContainerCreateBody, DeviceMapping, DeviceRequest, EndpointIpamConfig, EndpointSettings,
        HealthConfig, HostConfig, HostConfigLogConfig, Mount as EngineMount, MountBindOptions,
        MountBindOptionsPropagationEnum, MountType, NetworkingConfig, PortBinding, ResourcesUlimits,
        ThrottleDevice,
    },
    query_parameters::CreateContainerOptionsBuilder,
};
use skep_agent_runtime::{ContainerId, ContainerSpec, Mount, NetworkMode, PortMapping, RuntimeError};
use skep_api::IoLimits;

use super::{
    error, images, lifecycle,
    lost_exits::STOP_TIMEOUT_MIN,
    resources::{CPU_PERIOD, memory, quota},
    stack_networks, storage,
    warnings::Warnings,
};

/// Number of log files, so that some log is left when a new one is begun.
const LOG_FILES: u64 = 2;
/// The default size limit of logs.
const LOG_BYTES_MAX: u64 = 20 * 1024 * 1024;

/// containerd derives the socket of a container's shim from this annotation.
const SHIM_GROUP: &str = "io.containerd.runc.v2.group";

/// Creates the container, or finds the existing one with the same name and labels.
pub(super) async fn create(
    client: &Client,
    spec: &ContainerSpec,
    warnings: &Warnings,
) -> Result<ContainerId, RuntimeError> {
    let options = CreateContainerOptionsBuilder::new().name(&spec.name).build();
    let mut body = body(spec);
    body.image = Some(images::local_name(client, &spec.image).await?);
    match client.create_container(Some(options), body).await {
        Ok(created) => {
            check_image(client, spec, &created.id).await?;
            warnings.add(Some(&created.id), created.warnings);
            Ok(created.id)
        }
        Err(failure) if error::status(&failure) == Some(409) => find_same(client, spec, failure).await,
        Err(failure) => Err(error::from(failure)),
    }
}

/// A pull for another pod may have moved the tag since the image's user and labels were read. Creating by id instead would
/// leave `docker ps` without the images' names.
async fn check_image(client: &Client, spec: &ContainerSpec, id: &str) -> Result<(), RuntimeError> {
    if spec.image_id.is_empty() || spec.image_id == spec.image {
        return Ok(());
    }
    let failure = match client.inspect_container(id, None).await {
        Ok(found) if found.image.as_ref() == Some(&spec.image_id) => return Ok(()),
        Ok(_) => RuntimeError::NotFound(format!(
            "{} stands for another image than a moment ago, which has to be checked first",
            spec.image
        )),
        Err(failure) => error::from(failure),
    };
    lifecycle::remove(client, id).await?;
    Err(failure)
}

async fn find_same(
    client: &Client,
    spec: &ContainerSpec,
    conflict: bollard::errors::Error,
) -> Result<ContainerId, RuntimeError> {
    let Ok(found) = client.inspect_container(&spec.name, None).await else {
        // The container was removed meanwhile, or the conflict was about something else.
        return Err(error::from(conflict));
    };
    let labels = found.config.and_then(|config| config.labels).unwrap_or_default();
    match found.id {
        Some(id)
            if spec
                .labels
                .iter()
                .all(|(name, value)| labels.get(name) == Some(value)) =>
        {
            Ok(id)
        }
        _ => Err(RuntimeError::Engine(format!(
            "{}; it is not this pod's: remove it",
            error::from(conflict)
        ))),
    }
}

fn body(spec: &ContainerSpec) -> ContainerCreateBody {
    let mark = stack_networks::first(spec)
        .map(|_| (stack_networks::BESIDE_POD_NETWORK.to_owned(), true.to_string()));
    ContainerCreateBody {
        hostname: text(&spec.hostname),
        user: text(&spec.user),
        tty: Some(spec.tty),
        open_stdin: Some(spec.stdin),
        stdin_once: Some(spec.stdin_once),
        env: list(&spec.env),
        cmd: list(&spec.command),
        image: Some(spec.image.clone()),
        working_dir: text(&spec.working_dir),
        stop_signal: text(&spec.stop_signal),
        // The engine multiplies it to nanoseconds.
        stop_timeout: spec
            .grace_seconds
            .map(|seconds| seconds.clamp(STOP_TIMEOUT_MIN.into(), i32::MAX.into())),
        // Disables the image's own health check: pods have probes.
        healthcheck: Some(HealthConfig {
            test: Some(vec!["NONE".to_owned()]),
            ..HealthConfig::default()
        }),
        entrypoint: list(&spec.entrypoint),
        exposed_ports: list(
            &spec
                .ports
                .iter()
                .map(port_name)
                .chain(spec.exposed_ports.clone())
                .collect::<Vec<_>>(),
        ),
        labels: Some(spec.labels.clone().into_iter().chain(mark).collect()),
        network_disabled: spec.network_disabled.then_some(true),
        host_config: Some(host_config(spec)),
        networking_config: networking_config(spec),
        ..ContainerCreateBody::default()
    }
}

fn host_config(spec: &ContainerSpec) -> HostConfig {
    let memory = memory(spec.memory_limit_bytes);
    let quota = quota(spec.cpu_limit_millis);
    HostConfig {
        cpu_shares: Some(spec.cpu_shares).filter(|shares| *shares > 0),
        cpu_period: quota.map(|_| CPU_PERIOD),
        cpu_quota: quota,
        cgroup_parent: text(&spec.cgroup_parent),
        memory,
        // Disables swap: otherwise the memory limit would only move data to the disk.
        memory_swap: memory,
        oom_score_adj: Some(spec.oom_score_adj),
        log_config: Some(log_config(spec.log_bytes_max)),
        network_mode: Some(network_mode(spec)),
        port_bindings: (!spec.ports.is_empty()).then(|| port_bindings(&spec.ports)),
        mounts: Some(
            spec.mounts
                .iter()
                .map(|one| mount(one, spec))
                .chain(spec.volumes.iter().map(storage::mount))
                .collect(),
        ),
        devices: devices(spec),
        device_requests: device_requests(spec),
        blkio_device_read_iops: throttles(spec, |limits| limits.iops),
        blkio_device_write_iops: throttles(spec, |limits| limits.iops),
        blkio_device_read_bps: throttles(spec, |limits| limits.throughput),
        blkio_device_write_bps: throttles(spec, |limits| limits.throughput),
        cpuset_cpus: text(&spec.cpus),
        cap_add: list(&spec.cap_add),
        cap_drop: list(&spec.cap_drop),
        dns: list(&spec.dns.0),
        dns_search: list(&spec.dns.1),
        dns_options: list(&spec.dns.2),
        extra_hosts: list(&spec.extra_hosts),
        group_add: list(&spec.groups),
        init: spec.init.then_some(true),
        ulimits: list(&Vec::from_iter(spec.ulimits.iter().map(ulimit))),
        pids_limit: (spec.pids_limit > 0).then_some(spec.pids_limit.into()),
        ipc_mode: text(&spec.ipc_mode),
        pid_mode: text(&spec.pid_mode),
        privileged: Some(spec.privileged),
        readonly_rootfs: Some(spec.read_only_root),
        runtime: text(&spec.runtime),
        annotations: annotations(spec),
        security_opt: list(&spec.security_opt),
        sysctls: (!spec.sysctls.is_empty()).then(|| spec.sysctls.clone().into_iter().collect()),
        ..HostConfig::default()
    }
}

fn log_config(bytes_max: u64) -> HostConfigLogConfig {
    let bytes_max = if bytes_max == 0 { LOG_BYTES_MAX } else { bytes_max };
    let config = HashMap::from([
        ("max-size".to_owned(), (bytes_max / LOG_FILES).max(1).to_string()),
        ("max-file".to_owned(), LOG_FILES.to_string()),
    ]);
    HostConfigLogConfig {
        typ: Some("json-file".to_owned()),
        config: Some(config),
    }
}

fn network_mode(spec: &ContainerSpec) -> String {
    match &spec.network {
        NetworkMode::None => stack_networks::first(spec)
            .map_or("none", |first| &first.name)
            .to_owned(),
        NetworkMode::Host => "host".to_owned(),
        NetworkMode::Bridge { network, .. } => network.clone(),
        NetworkMode::Container(id) => format!("container:{id}"),
    }
}

fn networking_config(spec: &ContainerSpec) -> Option<NetworkingConfig> {
    let settings = match &spec.network {
        NetworkMode::Bridge { address, .. } => endpoint(*address),
        _ => stack_networks::endpoint(0, stack_networks::first(spec)?),
    };
    let endpoints = HashMap::from([(network_mode(spec), settings)]);
    Some(NetworkingConfig {
        endpoints_config: Some(endpoints),
    })
}

fn endpoint(address: Ipv4Addr) -> EndpointSettings {
    let ipam = EndpointIpamConfig {
        ipv4_address: Some(address.to_string()),
        ..EndpointIpamConfig::default()
    };
    EndpointSettings {
        ipam_config: Some(ipam),
        ..EndpointSettings::default()
    }
}

fn port_name(port: &PortMapping) -> String {
    format!("{}/{}", port.container, port.protocol)
}

fn port_bindings(ports: &[PortMapping]) -> HashMap<String, Option<Vec<PortBinding>>> {
    let mut bindings: HashMap<String, Option<Vec<PortBinding>>> = HashMap::new();
    for port in ports {
        let binding = PortBinding {
            host_ip: text(&port.host_ip),
            host_port: Some(port.host.to_string()),
        };
        bindings
            .entry(port_name(port))
            .or_default()
            .get_or_insert_default()
            .push(binding);
    }
    bindings
}

fn mount(mount: &Mount, spec: &ContainerSpec) -> EngineMount {
    let propagation = match mount.propagation {
        "rshared" => Some(MountBindOptionsPropagationEnum::RSHARED),
        "rslave" => Some(MountBindOptionsPropagationEnum::RSLAVE),
        // The engine's default is `rprivate`, but `rslave` for a path in or above its data directory, where it refuses the former.
        _ => None,
    };
    EngineMount {
        target: Some(mount.target.clone()),
        source: Some(mount.source.display().to_string()),
        typ: Some(MountType::BIND),
        read_only: Some(mount.read_only),
        bind_options: Some(MountBindOptions {
            propagation,
            read_only_force_recursive: spec.recursive_read_only.contains(&mount.target).then_some(true),
            read_only_non_recursive: spec.flat_mounts.contains(&mount.target).then_some(true),
            ..MountBindOptions::default()
        }),
        ..EngineMount::default()
    }
}

fn devices(spec: &ContainerSpec) -> Option<Vec<DeviceMapping>> {
    let mapping = |source: String, target: &str, read_only: bool| DeviceMapping {
        path_on_host: Some(source),
        path_in_container: Some(target.to_owned()),
        cgroup_permissions: Some(if read_only { "r" } else { "rwm" }.to_owned()),
    };
    let granted = spec.devices.iter().map(|path| mapping(path.clone(), path, false));
    let volumes = spec
        .block_devices
        .iter()
        .map(|one| mapping(one.source.display().to_string(), &one.target, one.read_only));
    Some(Vec::from_iter(granted.chain(volumes))).filter(|all| !all.is_empty())
}

fn annotations(spec: &ContainerSpec) -> Option<HashMap<String, String>> {
    let group = text(&spec.shim_group).map(|group| (SHIM_GROUP.to_owned(), group));
    let all: HashMap<String, String> = spec.annotations.clone().into_iter().chain(group).collect();
    (!all.is_empty()).then_some(all)
}

fn throttles(spec: &ContainerSpec, rate: fn(&IoLimits) -> Option<i64>) -> Option<Vec<ThrottleDevice>> {
    let all = spec.io_limits.iter().map(|(path, limits)| ThrottleDevice {
        path: Some(path.display().to_string()),
        rate: rate(limits),
    });
    list(&Vec::from_iter(all.filter(|throttle| throttle.rate.is_some())))
}

fn device_requests(spec: &ContainerSpec) -> Option<Vec<DeviceRequest>> {
    let cdi = list(&spec.cdi_devices).map(|names| DeviceRequest {
        driver: Some("cdi".to_owned()),
        device_ids: Some(names),
        ..DeviceRequest::default()
    });
    list(&Vec::from_iter(list(&spec.gpus).map(gpus).into_iter().chain(cdi)))
}

/// The equivalent of `docker run --gpus device=…`.
fn gpus(ids: Vec<String>) -> DeviceRequest {
    DeviceRequest {
        device_ids: Some(ids),
        capabilities: Some(vec![vec!["gpu".to_owned()]]),
        ..DeviceRequest::default()
    }
}

/// An empty text leaves the choice to the engine.
fn text(text: &str) -> Option<String> {
    (!text.is_empty()).then(|| text.to_owned())
}

fn list<T: Clone>(list: &[T]) -> Option<Vec<T>> {
    (!list.is_empty()).then(|| list.to_vec())
}

fn ulimit((name, [soft, hard]): (&String, &[i64; 2])) -> ResourcesUlimits {
    ResourcesUlimits {
        name: Some(name.clone()),
        soft: Some(*soft),
        hard: Some(*hard),
    }
}
