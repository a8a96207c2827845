//! Defaults of pod specs.

use std::collections::BTreeSet;

use super::resources::{WARNINGS_MAX, part_of_a_byte, parts_of_bytes};
use crate::{
    Container, HttpGetAction, ImagePullPolicy, LifecycleHandler, ObjectFieldSelector, PodSpec, Probe,
    ResourceFieldSelector, is_default, path::Path,
};

pub(crate) fn spec(spec: &mut PodSpec, path: &Path<'_>, warnings: &mut Vec<String>) {
    spec.security_context.take_if(|context| is_default(&**context));
    spec.termination_grace_period_seconds = match spec.termination_grace_period_seconds {
        ..0 => 1,
        seconds => seconds,
    };
    if spec.scheduler_name.is_empty() {
        PodSpec::DEFAULT_SCHEDULER.clone_into(&mut spec.scheduler_name);
    }
    account(spec);
    warnings.extend(
        spec.user_namespace_warning()
            .map(|warning| format!("{path}.{warning}")),
    );
    warnings.extend(
        spec.obstacle()
            .map(|obstacle| format!("{path}.{obstacle}; until then the pod waits")),
    );
    for (list, containers) in [
        ("initContainers", &mut *spec.init_containers),
        ("containers", &mut *spec.containers),
        ("ephemeralContainers", &mut spec.ephemeral_containers),
    ] {
        let path = path.field(list);
        for (index, container) in containers.iter_mut().enumerate() {
            default_container(container);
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
        volume.foreign.apply_defaults();
        if let Some(source) = &mut volume.image {
            source
                .pull_policy
                .get_or_insert_with(|| pull_policy(&source.reference));
        }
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
        for file in files.chain(projected) {
            default_references(&mut file.field_ref, &mut file.resource_field_ref);
        }
    }
}

/// Both names of the field have the same value.
pub(crate) fn account(spec: &mut PodSpec) {
    if spec.service_account_name.is_empty() {
        spec.service_account_name.clone_from(&spec.service_account);
    }
    spec.service_account.clone_from(&spec.service_account_name);
}

/// On the node's network, every port is one of the node.
pub(super) fn host_ports(spec: &mut PodSpec) {
    if !spec.host_network {
        return;
    }
    let containers = spec.init_containers.iter_mut().chain(&mut spec.containers);
    for port in containers
        .flat_map(|container| &mut container.ports)
        .filter(|port| port.host_port == 0)
    {
        port.host_port = port.container_port;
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

fn default_container(container: &mut Container) {
    let sources = container
        .env
        .iter_mut()
        .filter_map(|variable| variable.value_from.as_mut());
    for file in sources.filter_map(|source| source.file_key_ref.as_mut()) {
        file.optional.get_or_insert(false);
    }
    if container.termination_message_path.is_empty() {
        container.termination_message_path = Container::default().termination_message_path;
    }
    if container.image_pull_policy.is_none() {
        container.image_pull_policy = Some(pull_policy(&container.image));
    }
    for source in container
        .env
        .iter_mut()
        .filter_map(|variable| variable.value_from.as_deref_mut())
    {
        default_references(&mut source.field_ref, &mut source.resource_field_ref);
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
    if image.is_empty() || image.contains(['@', ' ']) {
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

fn default_references(field: &mut Option<ObjectFieldSelector>, resource: &mut Option<ResourceFieldSelector>) {
    if let Some(field) = field.as_mut().filter(|field| field.api_version.is_empty()) {
        "v1".clone_into(&mut field.api_version);
    }
    if let Some(resource) = resource {
        resource.divisor.take_if(|divisor| divisor.is_zero());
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
