//! Validates pods and pod templates.

use std::collections::BTreeSet;

use super::{affinity, container, meta, resource_claims, resources, scheduling, security, volume};
use crate::{
    DnsPolicy, HostAlias, Pod, PodSpec, PodTemplateSpec, Reason, RestartPolicy, TaintEffect, Toleration,
    TolerationOperator, errors::Errors, names, path::Path,
};

/// The kernel's limit.
const HOSTNAME_BYTES_MAX: usize = 64;
const NAMESERVERS_MAX: usize = 3;
const SEARCHES_MAX: usize = 32;
/// Their statuses, with termination messages, have to fit into an agent's report.
const EPHEMERAL_MAX: usize = 40;
/// Conditions that skep sets itself.
const OWN_CONDITIONS: [&str; 6] = [
    "PodScheduled",
    "Initialized",
    "ContainersReady",
    "Ready",
    "DisruptionTarget",
    Pod::OVERDUE,
];

/// Checks a pod, whose spec is found at `path`.
pub(crate) fn pod(pod: &Pod, path: &Path<'_>, errors: &mut Errors) {
    common(&pod.spec, path, errors);
    // A template may leave it to a webhook.
    for (index, volume) in pod.spec.volumes.iter().enumerate() {
        if let Some(image) = &volume.image {
            meta::required(
                &image.reference,
                &path.field("volumes").index(index).field("image.reference"),
                errors,
            );
        }
    }
    let lists = [
        ("initContainers", &pod.spec.init_containers),
        ("containers", &pod.spec.containers),
    ];
    for (list, containers) in lists {
        for (index, container) in containers
            .iter()
            .enumerate()
            .filter(|(_, one)| one.image.trim() != one.image)
        {
            let message = format!("`{}` must not begin or end with spaces", container.image);
            errors.invalid(&path.field(list).index(index).field("image"), message);
        }
    }
    meta::at_most(
        pod.spec.ephemeral_containers.len(),
        EPHEMERAL_MAX,
        &path.field("ephemeralContainers"),
        errors,
    );
}

/// Checks a template of a replica set or deployment: its pods have to run for ever.
pub(super) fn template(template: &PodTemplateSpec, path: &Path<'_>, errors: &mut Errors) {
    meta::template(&template.metadata, &path.field("metadata"), errors);
    let path = path.field("spec");
    if template.spec.restart_policy != RestartPolicy::Always {
        let policy = template.spec.restart_policy;
        let message = format!("`{policy:?}` is not supported here: pods of a template are restarted Always");
        errors.push(&path.field("restartPolicy"), Reason::NotSupported, message);
    }
    if template.spec.active_deadline_seconds.is_some() {
        errors.forbidden(
            &path.field("activeDeadlineSeconds"),
            "must be left out of a template",
        );
    }
    spec(&template.spec, &path, errors);
}

/// Checks a template with any restart policy.
pub(crate) fn any_template(template: &PodTemplateSpec, path: &Path<'_>, errors: &mut Errors) {
    meta::template(&template.metadata, &path.field("metadata"), errors);
    spec(&template.spec, &path.field("spec"), errors);
}

/// Checks the spec of any template, which is found at `path`.
pub(super) fn spec(spec: &PodSpec, path: &Path<'_>, errors: &mut Errors) {
    if !spec.ephemeral_containers.is_empty() {
        errors.forbidden(
            &path.field("ephemeralContainers"),
            "must be left out of a template: `skep debug` adds them to a running pod",
        );
    }
    common(spec, path, errors);
}

fn common(spec: &PodSpec, path: &Path<'_>, errors: &mut Errors) {
    container::all(spec, path, errors);
    readiness_gates(spec, &path.field("readinessGates"), errors);
    volume::all(spec, &path.field("volumes"), errors);
    security::pod(spec, path, errors);
    placement(spec, path, errors);
    if let Some(wanted) = &spec.affinity {
        affinity::check(wanted, &path.field("affinity"), errors);
    }
    scheduling::check(spec, path, errors);
    resources::of_pod(spec, path, errors);
    resource_claims::of_pod(spec, path, errors);
    hostname_override(spec, &path.field("hostnameOverride"), errors);
    dns(spec, path, errors);
    if let Some(seconds) = spec.active_deadline_seconds {
        meta::between(
            seconds,
            1,
            i32::MAX.into(),
            &path.field("activeDeadlineSeconds"),
            errors,
        );
    }
    let secrets = path.field("imagePullSecrets");
    for (index, secret) in spec.image_pull_secrets.iter().enumerate() {
        if secret.name.is_empty() {
            errors.warn(
                &secrets.index(index).field("name"),
                "is empty, and names no secret",
            );
        }
    }
    if !spec.hostname.is_empty() {
        errors.about(
            &path.field("hostname"),
            &spec.hostname,
            names::dns_label(&spec.hostname),
        );
    }
    if !spec.subdomain.is_empty() {
        errors.about(
            &path.field("subdomain"),
            &spec.subdomain,
            names::dns_label(&spec.subdomain),
        );
    }
    host_aliases(&spec.host_aliases, &path.field("hostAliases"), errors);
}

fn hostname_override(spec: &PodSpec, path: &Path<'_>, errors: &mut Errors) {
    let Some(name) = &spec.hostname_override else {
        return;
    };
    let problem = names::too_long(name, HOSTNAME_BYTES_MAX).or_else(|| names::dns_subdomain(name));
    errors.about(path, name, problem);
    if spec.host_network || spec.set_hostname_as_fqdn == Some(true) {
        errors.forbidden(path, "must be left out with hostNetwork or setHostnameAsFQDN");
    }
}

fn readiness_gates(spec: &PodSpec, path: &Path<'_>, errors: &mut Errors) {
    for (index, gate) in spec.readiness_gates.iter().enumerate() {
        let path = path.index(index);
        let path = path.field("conditionType");
        let name = gate.condition_type.as_str();
        errors.about(&path, name, names::qualified_name(name));
        if OWN_CONDITIONS.contains(&name) {
            errors.invalid(
                &path,
                format!("`{name}` is set by skep: write a name such as example.com/registered"),
            );
        }
    }
}

fn placement(spec: &PodSpec, path: &Path<'_>, errors: &mut Errors) {
    meta::labels(&spec.node_selector, &path.field("nodeSelector"), errors);
    if !spec.node_name.is_empty() {
        errors.about(
            &path.field("nodeName"),
            &spec.node_name,
            names::dns_subdomain(&spec.node_name),
        );
    }
    meta::reference(spec.account_name(), &path.field("serviceAccountName"), errors);
    if let Some(class) = &spec.runtime_class_name {
        meta::reference(class, &path.field("runtimeClassName"), errors);
    }
    tolerations(&spec.tolerations, &path.field("tolerations"), errors);
}

pub(crate) fn tolerations(tolerations: &[Toleration], path: &Path<'_>, errors: &mut Errors) {
    for (index, one) in tolerations.iter().enumerate() {
        toleration(one, &path.index(index), errors);
    }
}

fn toleration(toleration: &Toleration, path: &Path<'_>, errors: &mut Errors) {
    if !toleration.key.is_empty() {
        errors.about(
            &path.field("key"),
            &toleration.key,
            names::qualified_name(&toleration.key),
        );
    } else if toleration.operator != Some(TolerationOperator::Exists) {
        errors.invalid(
            &path.field("operator"),
            "must be Exists where the key is left out",
        );
    }
    if toleration.operator == Some(TolerationOperator::Exists) {
        if !toleration.value.is_empty() {
            errors.forbidden(
                &path.field("value"),
                "must be left out where the operator is Exists",
            );
        }
    } else {
        errors.about(
            &path.field("value"),
            &toleration.value,
            names::label_value(&toleration.value),
        );
    }
    if toleration.toleration_seconds.is_some() && toleration.effect != Some(TaintEffect::NoExecute) {
        errors.invalid(
            &path.field("effect"),
            "must be NoExecute where tolerationSeconds is set",
        );
    }
}

fn dns(spec: &PodSpec, path: &Path<'_>, errors: &mut Errors) {
    let path = path.field("dnsConfig");
    let config = spec.dns_config.clone().unwrap_or_default();
    let nameservers = path.field("nameservers");
    if spec.dns_policy == DnsPolicy::None && config.nameservers.is_empty() {
        errors.required(
            &nameservers,
            "is missing; dnsPolicy None needs at least one name server",
        );
    }
    meta::at_most(config.nameservers.len(), NAMESERVERS_MAX, &nameservers, errors);
    for (index, address) in config.nameservers.iter().enumerate() {
        errors.about(&nameservers.index(index), address, names::ip(address));
    }
    let searches = path.field("searches");
    meta::at_most(config.searches.len(), SEARCHES_MAX, &searches, errors);
    for (index, domain) in config.searches.iter().enumerate() {
        let plain = domain.strip_suffix('.').unwrap_or(domain).replace('_', "x");
        errors.about(
            &searches.index(index),
            domain,
            names::dns_subdomain(&plain).filter(|_| domain != "."),
        );
    }
    let options = path.field("options");
    for (index, option) in config.options.iter().enumerate() {
        meta::required(&option.name, &options.index(index).field("name"), errors);
    }
}

fn host_aliases(aliases: &[HostAlias], path: &Path<'_>, errors: &mut Errors) {
    let mut seen = BTreeSet::new();
    for (index, alias) in aliases.iter().enumerate() {
        let path = path.index(index);
        errors.about(&path.field("ip"), &alias.ip, names::ip(&alias.ip));
        if !seen.insert(&alias.ip) {
            errors.warn(
                &path.field("ip"),
                format!("`{}` appears more than once", alias.ip),
            );
        }
        let hostnames = path.field("hostnames");
        for (index, name) in alias.hostnames.iter().enumerate() {
            errors.about(&hostnames.index(index), name, names::dns_subdomain(name));
        }
    }
}
