//! Defaults of pod specs.

use std::collections::BTreeSet;

use crate::{
    Container, EnvVar, HttpGetAction, ImagePullPolicy, LifecycleHandler, ObjectFieldSelector, PodSpec, Probe,
    Quantity, ResourceList, is_default, path::Path,
};

/// The most warnings that are returned for one document.
const WARNINGS_MAX: usize = 200;

pub(crate) fn spec(spec: &mut PodSpec, path: &Path<'_>, warnings: &mut Vec<String>) {
    let host_network = spec.host_network;
    // Stated or not, it is the same pod: pods of before the field must not seem changed.
    spec.enable_service_links = spec.enable_service_links.filter(|enabled| !enabled);
    drop_default_confinement(spec);
    for (list, containers) in [
        ("initContainers", &mut spec.init_containers),
        ("containers", &mut spec.containers),
        ("ephemeralContainers", &mut spec.ephemeral_containers),
    ] {
        let path = path.field(list);
        for (index, container) in containers.iter_mut().enumerate() {
            default_container(container, host_network);
            warn(container, &path.index(index), warnings);
        }
    }
    parts_of_bytes(
        &spec.resources.limits,
        &path.field("resources").field("limits"),
        warnings,
    );
    parts_of_bytes(
        &spec.resources.requests,
        &path.field("resources").field("requests"),
        warnings,
    );
    let volumes = path.field("volumes");
    for (index, volume) in spec.volumes.iter_mut().enumerate() {
        if let Some(source) = &mut volume.ephemeral {
            let claim = &mut source.volume_claim_template;
            super::storage::claim(
                &claim.metadata,
                &mut claim.spec,
                &volumes
                    .index(index)
                    .field("ephemeral")
                    .field("volumeClaimTemplate"),
                warnings,
            );
        }
        if let Some(size) = volume.empty_dir.as_ref().and_then(|source| source.size_limit) {
            part_of_a_byte(
                &size,
                &volumes.index(index).field("emptyDir").field("sizeLimit"),
                warnings,
            );
        }
        let files = volume
            .downward_api
            .iter_mut()
            .flat_map(|source| &mut source.items);
        let sources = volume
            .projected
            .iter_mut()
            .flat_map(|projected| &mut projected.sources);
        let projected = sources
            .filter_map(|source| source.downward_api.as_mut())
            .flat_map(|source| &mut source.items);
        files
            .chain(projected)
            .filter_map(|file| file.field_ref.as_mut())
            .for_each(default_field_ref);
    }
}

/// Sets missing requests to the limits.
pub(super) fn requests(spec: &mut PodSpec) {
    for container in spec.init_containers.iter_mut().chain(&mut spec.containers) {
        let resources = &mut container.resources;
        for (resource, limit) in &resources.limits {
            resources.requests.entry(resource.clone()).or_insert(*limit);
        }
    }
    default_pod_requests(spec);
}

/// If limits are set for the pod as a whole, its requests default to the sum of its containers' requests, or else to the
/// limits.
fn default_pod_requests(spec: &mut PodSpec) {
    if spec.resources.limits.is_empty() {
        return;
    }
    let of_containers = spec.container_requests();
    let resources = &mut spec.resources;
    for (resource, limit) in &resources.limits {
        let amount = of_containers.get(resource).unwrap_or(limit);
        resources.requests.entry(resource.clone()).or_insert(*amount);
    }
}

fn default_container(container: &mut Container, host_network: bool) {
    if container.termination_message_path.is_empty() {
        container.termination_message_path = Container::default().termination_message_path;
    }
    if container.image_pull_policy.is_none() {
        container.image_pull_policy = Some(pull_policy(&container.image));
    }
    if host_network {
        container
            .ports
            .iter_mut()
            .filter(|port| port.host_port == 0)
            .for_each(|port| {
                port.host_port = port.container_port;
            });
    }
    for EnvVar { value_from, .. } in &mut container.env {
        value_from
            .iter_mut()
            .filter_map(|source| source.field_ref.as_mut())
            .for_each(default_field_ref);
    }
    let probes = [
        &mut container.liveness_probe,
        &mut container.readiness_probe,
        &mut container.startup_probe,
    ];
    probes
        .into_iter()
        .flatten()
        .for_each(|probe| default_probe(probe));
    if let Some(lifecycle) = &mut container.lifecycle {
        let handlers = [&mut lifecycle.post_start, &mut lifecycle.pre_stop];
        handlers.into_iter().flatten().for_each(default_handler);
    }
}

/// Images tagged `latest`, or without a tag, change: they are always pulled.
fn pull_policy(image: &str) -> ImagePullPolicy {
    if image.contains('@') {
        return ImagePullPolicy::IfNotPresent;
    }
    let name = image.rsplit('/').next().unwrap_or_default();
    match name.split_once(':') {
        None | Some((_, "latest")) => ImagePullPolicy::Always,
        Some(_) => ImagePullPolicy::IfNotPresent,
    }
}

/// Kubernetes treats 0 as unset.
fn default_probe(probe: &mut Probe) {
    let unset = Probe::default();
    for (number, default) in [
        (&mut probe.timeout_seconds, unset.timeout_seconds),
        (&mut probe.period_seconds, unset.period_seconds),
        (&mut probe.success_threshold, unset.success_threshold),
        (&mut probe.failure_threshold, unset.failure_threshold),
    ] {
        if *number == 0 {
            *number = default;
        }
    }
    probe.http_get.iter_mut().for_each(default_http_get);
}

fn default_handler(handler: &mut LifecycleHandler) {
    handler.http_get.iter_mut().for_each(default_http_get);
}

fn default_http_get(action: &mut HttpGetAction) {
    if action.path.is_empty() {
        "/".clone_into(&mut action.path);
    }
}

/// Warns of fractions of a byte: `512m` of memory is half a byte, as `m` means thousandths.
pub(super) fn parts_of_bytes(amounts: &ResourceList, path: &Path<'_>, warnings: &mut Vec<String>) {
    for (name, amount) in amounts {
        let bytes = name
            .strip_prefix("requests.")
            .or_else(|| name.strip_prefix("limits."))
            .unwrap_or(name);
        let counts_bytes = matches!(bytes, "memory" | "ephemeral-storage") || bytes.starts_with("hugepages-");
        if counts_bytes {
            part_of_a_byte(amount, &path.key(name), warnings);
        }
    }
}

fn part_of_a_byte(amount: &Quantity, path: &Path<'_>, warnings: &mut Vec<String>) {
    if !amount.is_whole() && warnings.len() < WARNINGS_MAX {
        let meant = amount.to_string().replace('m', "Mi");
        warnings.push(format!(
            "{path}: {amount} is a part of a byte, as `m` stands for thousandths; write for example {meant}"
        ));
    }
}

fn default_field_ref(field: &mut ObjectFieldSelector) {
    if field.api_version.is_empty() {
        "v1".clone_into(&mut field.api_version);
    }
}

/// Warns of what is legal and rarely meant: a variable that is set twice, and fractions of a byte.
fn warn(container: &Container, path: &Path<'_>, warnings: &mut Vec<String>) {
    let resources = path.field("resources");
    for (field, amounts) in [
        ("limits", &container.resources.limits),
        ("requests", &container.resources.requests),
    ] {
        parts_of_bytes(amounts, &resources.field(field), warnings);
    }
    let mut seen = BTreeSet::new();
    let list = path.field("env");
    for (index, variable) in container.env.iter().enumerate() {
        if !seen.insert(&variable.name) && warnings.len() < WARNINGS_MAX {
            let name = &variable.name;
            warnings.push(format!(
                "{}: `{name}` is set before; the last one wins",
                list.index(index)
            ));
        }
    }
}

/// Drops AppArmor profiles and SELinux options that change nothing, as releases without these fields did: the same manifest
/// must not start a rollout, or need a newer agent.
fn drop_default_confinement(spec: &mut PodSpec) {
    let (mut inherits_profile, mut inherits_label) = (false, false);
    if let Some(pod) = &mut spec.security_context {
        pod.app_armor_profile.take_if(|one| is_default(&*one));
        pod.se_linux_options.take_if(|one| is_default(&*one));
        (inherits_profile, inherits_label) =
            (pod.app_armor_profile.is_some(), pod.se_linux_options.is_some());
    }
    let containers = [
        &mut spec.init_containers,
        &mut spec.containers,
        &mut spec.ephemeral_containers,
    ];
    for context in containers
        .into_iter()
        .flatten()
        .filter_map(|one| one.security_context.as_mut())
    {
        context
            .app_armor_profile
            .take_if(|one| !inherits_profile && is_default(&*one));
        context
            .se_linux_options
            .take_if(|one| !inherits_label && is_default(&*one));
    }
}
