//! Validates containers: names, ports, mounts. Probes, variables, resources and the like have files of their own.

use std::collections::BTreeSet;

use crate::{
    Container, LifecycleHandler, MountPropagation, PodSpec, Reason, RecursiveReadOnly, ResizeRestartPolicy,
    RestartPolicy, VolumeMount, errors::Errors, is_default, names, path::Path,
};

use super::{
    container_restart, env,
    meta::{self, exactly_one},
    probe, resource_claims, resources, security,
};

/// Checks all containers of the pod spec found at `path`.
pub(super) fn all(spec: &PodSpec, path: &Path<'_>, errors: &mut Errors) {
    if spec.containers.is_empty() {
        errors.required(
            &path.field("containers"),
            "is missing; a pod needs at least one container",
        );
    }
    let init = path.field("initContainers");
    let main = path.field("containers");
    let mut seen = BTreeSet::new();
    for (index, container) in spec.init_containers.iter().enumerate() {
        name(container, &init.index(index), &mut seen, errors);
        check(container, spec, &init.index(index), errors);
        if !container.is_sidecar() {
            runs_to_its_end(container, &init.index(index), errors);
        }
    }
    for (index, container) in spec.containers.iter().enumerate() {
        name(container, &main.index(index), &mut seen, errors);
        check(container, spec, &main.index(index), errors);
    }
    let ephemeral = path.field("ephemeralContainers");
    for (index, container) in spec.ephemeral_containers.iter().enumerate() {
        name(container, &ephemeral.index(index), &mut seen, errors);
        check(container, spec, &ephemeral.index(index), errors);
        ephemeral_only(container, &ephemeral.index(index), errors);
    }
    host_ports(spec, &main, errors);
}

/// An ephemeral container does not change what the pod reserves, serves or is judged by.
fn ephemeral_only(container: &Container, path: &Path<'_>, errors: &mut Errors) {
    for (field, is_set) in [
        ("ports", !container.ports.is_empty()),
        ("resources", !is_default(&container.resources)),
        ("restartPolicy", container.restart_policy.is_some()),
        ("livenessProbe", container.liveness_probe.is_some()),
        ("readinessProbe", container.readiness_probe.is_some()),
        ("startupProbe", container.startup_probe.is_some()),
        ("lifecycle", container.lifecycle.is_some()),
    ] {
        if is_set {
            errors.forbidden(&path.field(field), "must be left out of ephemeral containers");
        }
    }
}

fn target(container: &Container, spec: &PodSpec, path: &Path<'_>, errors: &mut Errors) {
    let target = container.target_container_name.as_str();
    if target.is_empty() {
        return;
    }
    let names: Vec<&str> = spec.all_containers().map(|one| one.name.as_str()).collect();
    if names.contains(&container.name.as_str()) {
        errors.forbidden(
            path,
            "is for ephemeral containers only; others share processes by shareProcessNamespace",
        );
    } else if !names.contains(&target) {
        errors.invalid(
            path,
            format!(
                "`{target}` is not a container of this pod: write one of {}",
                names.join(", ")
            ),
        );
    }
}

fn name<'a>(container: &'a Container, path: &Path<'_>, seen: &mut BTreeSet<&'a str>, errors: &mut Errors) {
    let path = path.field("name");
    if container.name.is_empty() {
        errors.required(&path, "is missing");
    } else if !seen.insert(&container.name) {
        errors.duplicate(&path, &container.name);
    } else {
        errors.about(&path, &container.name, names::dns_label(&container.name));
    }
}

fn check(container: &Container, spec: &PodSpec, path: &Path<'_>, errors: &mut Errors) {
    let image = path.field("image");
    meta::required(&container.image, &image, errors);
    if container.image.contains(char::is_whitespace) {
        errors.warn(
            &image,
            format!("`{}` has spaces, and names no image", container.image),
        );
    }
    ports(container, spec.host_network, &path.field("ports"), errors);
    env::check(container, spec, path, errors);
    resources::requirements(&container.resources, &path.field("resources"), errors);
    resource_claims::of_container(container, spec, &path.field("resources").field("claims"), errors);
    container_restart::rules(container, path, errors);
    mounts(container, spec, &path.field("volumeMounts"), errors);
    devices(container, spec, &path.field("volumeDevices"), errors);
    resize_policy(container, spec, &path.field("resizePolicy"), errors);
    lifecycle(container, spec, &path.field("lifecycle"), errors);
    probe::all(container, path, errors);
    target(container, spec, &path.field("targetContainerName"), errors);
    security::container(container, spec, &path.field("securityContext"), errors);
}

/// Init containers run to completion: probes and hooks for long-running processes make no sense for them.
fn runs_to_its_end(container: &Container, path: &Path<'_>, errors: &mut Errors) {
    for (field, is_set) in [
        ("livenessProbe", container.liveness_probe.is_some()),
        ("readinessProbe", container.readiness_probe.is_some()),
        ("startupProbe", container.startup_probe.is_some()),
        ("lifecycle", container.lifecycle.is_some()),
    ] {
        if is_set {
            errors.forbidden(
                &path.field(field),
                "must be left out of init containers, except of those with restartPolicy: Always",
            );
        }
    }
}

fn ports(container: &Container, host_network: bool, path: &Path<'_>, errors: &mut Errors) {
    let mut names_seen = BTreeSet::new();
    let mut seen = BTreeSet::new();
    for (index, port) in container.ports.iter().enumerate() {
        let path = path.index(index);
        meta::port(port.container_port, &path.field("containerPort"), errors);
        if port.host_port != 0 {
            meta::port(port.host_port, &path.field("hostPort"), errors);
        }
        if host_network && ![0, port.container_port].contains(&port.host_port) {
            let message = format!(
                "{} must be the containerPort on the node's network",
                port.host_port
            );
            errors.invalid(&path.field("hostPort"), message);
        }
        if !port.host_ip.is_empty() {
            errors.about(&path.field("hostIP"), &port.host_ip, names::ip(&port.host_ip));
        }
        if !port.name.is_empty() {
            errors.about(&path.field("name"), &port.name, names::port_name(&port.name));
            if !names_seen.insert(&port.name) {
                errors.duplicate(&path.field("name"), &port.name);
            }
        }
        if !seen.insert((
            port.container_port,
            port.protocol.as_str(),
            port.host_port,
            &port.host_ip,
        )) {
            errors.warn(
                &path,
                format!(
                    "`{}/{}` appears more than once",
                    port.container_port, port.protocol
                ),
            );
        }
    }
}

/// A pod cannot listen twice on one host port.
fn host_ports(spec: &PodSpec, path: &Path<'_>, errors: &mut Errors) {
    let mut seen: BTreeSet<(i32, &str, &str)> = BTreeSet::new();
    for (index, container) in spec.containers.iter().enumerate() {
        let path = path.index(index);
        let list = path.field("ports");
        for (index, port) in container
            .ports
            .iter()
            .enumerate()
            .filter(|(_, port)| port.host_port != 0)
        {
            let taken = (port.host_port, port.protocol.as_str(), port.host_ip.as_str());
            if !seen.insert(taken) {
                let path = list.index(index);
                errors.duplicate(&path.field("hostPort"), &port.host_port.to_string());
            }
        }
    }
}

fn mounts(container: &Container, spec: &PodSpec, path: &Path<'_>, errors: &mut Errors) {
    let mut seen = BTreeSet::new();
    for (index, mount) in container.volume_mounts.iter().enumerate() {
        let path = path.index(index);
        mount_source(mount, spec, &path.field("name"), errors);
        let target = path.field("mountPath");
        if mount.mount_path.is_empty() {
            errors.required(&target, "is missing");
        } else if !seen.insert(&mount.mount_path) {
            errors.duplicate(&target, &mount.mount_path);
        } else if !mount.mount_path.starts_with('/') && !spec.is_for_windows() {
            errors.warn(
                &target,
                format!("`{0}` is relative, and means /{0}", mount.mount_path),
            );
        }
        if mount
            .recursive_read_only
            .is_some_and(|mode| mode != RecursiveReadOnly::Disabled)
            && (!mount.read_only || mount.mount_propagation.unwrap_or_default() != MountPropagation::None)
        {
            errors.forbidden(
                &path.field("recursiveReadOnly"),
                "needs readOnly, and no mountPropagation",
            );
        }
        meta::relative_path(&mount.sub_path, &path.field("subPath"), errors);
        let expression = path.field("subPathExpr");
        meta::relative_path(&mount.sub_path_expr, &expression, errors);
        if !mount.sub_path.is_empty() && !mount.sub_path_expr.is_empty() {
            errors.forbidden(&expression, "must be left out where subPath is set");
        }
        if mount.mount_propagation == Some(MountPropagation::Bidirectional) && !container.is_privileged() {
            errors.forbidden(
                &path.field("mountPropagation"),
                "Bidirectional is for privileged containers only",
            );
        }
    }
}

fn devices(container: &Container, spec: &PodSpec, path: &Path<'_>, errors: &mut Errors) {
    meta::distinct(
        &container.volume_devices,
        |device| device.name.clone(),
        path,
        errors,
    );
    for (index, device) in container.volume_devices.iter().enumerate() {
        let path = path.index(index);
        let mut claims = spec
            .volumes
            .iter()
            .filter(|one| one.persistent_volume_claim.is_some() || one.ephemeral.is_some());
        if !claims.any(|volume| volume.name == device.name) {
            errors.invalid(
                &path.field("name"),
                format!("`{}` is not a volume of a claim in this pod", device.name),
            );
        }
        meta::required(&device.device_path, &path.field("devicePath"), errors);
    }
}

fn resize_policy(container: &Container, spec: &PodSpec, path: &Path<'_>, errors: &mut Errors) {
    meta::distinct(
        &container.resize_policy,
        |policy| policy.resource_name.clone(),
        path,
        errors,
    );
    for (index, policy) in container.resize_policy.iter().enumerate() {
        let path = path.index(index);
        let name = policy.resource_name.as_str();
        if !["cpu", "memory"].contains(&name) {
            errors.push(
                &path.field("resourceName"),
                Reason::NotSupported,
                format!("`{name}` is not supported: write cpu or memory"),
            );
        }
        if spec.restart_policy == RestartPolicy::Never
            && policy.restart_policy != ResizeRestartPolicy::NotRequired
        {
            errors.invalid(
                &path.field("restartPolicy"),
                "must be NotRequired where the pod's restartPolicy is Never",
            );
        }
    }
}

fn mount_source(mount: &VolumeMount, spec: &PodSpec, path: &Path<'_>, errors: &mut Errors) {
    if mount.name.is_empty() {
        errors.required(path, "is missing");
    } else if !spec.volumes.iter().any(|volume| volume.name == mount.name) {
        errors.invalid(path, format!("`{}` is not a volume of this pod", mount.name));
    }
}

fn lifecycle(container: &Container, spec: &PodSpec, path: &Path<'_>, errors: &mut Errors) {
    let Some(lifecycle) = &container.lifecycle else {
        return;
    };
    if let Some(signal) = &lifecycle.stop_signal {
        container_restart::stop_signal(signal, &path.field("stopSignal"), errors);
    }
    for (field, handler) in [
        ("postStart", &lifecycle.post_start),
        ("preStop", &lifecycle.pre_stop),
    ] {
        if let Some(handler) = handler {
            lifecycle_handler(handler, container, spec, &path.field(field), errors);
        }
    }
}

fn lifecycle_handler(
    handler: &LifecycleHandler,
    container: &Container,
    spec: &PodSpec,
    path: &Path<'_>,
    errors: &mut Errors,
) {
    let set = [
        ("exec", handler.exec.is_some()),
        ("httpGet", handler.http_get.is_some()),
        ("tcpSocket", handler.tcp_socket.is_some()),
        ("sleep", handler.sleep.is_some()),
    ];
    exactly_one(&set, path, errors);
    if let Some(action) = &handler.exec {
        probe::exec(action, &path.field("exec"), errors);
    }
    if let Some(action) = &handler.http_get {
        probe::http_get(action, container, &path.field("httpGet"), errors);
    }
    if let Some(action) = &handler.tcp_socket {
        probe::tcp_socket(action, container, &path.field("tcpSocket"), errors);
    }
    if let Some(action) = &handler.sleep {
        let path = path.field("sleep");
        meta::between(
            action.seconds,
            0,
            spec.termination_grace_period_seconds.max(0),
            &path.field("seconds"),
            errors,
        );
    }
}
