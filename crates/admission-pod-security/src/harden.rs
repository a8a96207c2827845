//! Fills in the four fields that `restricted` requires. Stated fields win, and the pod stays valid.

use skep_api::{Container, HARDENED_ANNOTATION, Pod, PodSecurityContext, PodSpec, SeccompProfile};

use crate::controls::{added, capability};

/// Hardens a new pod. Idempotent.
pub fn harden(pod: &mut Pod) {
    let spec: &mut PodSpec = &mut pod.spec;
    let inherited = spec.security_context.clone().unwrap_or_default();
    for container in spec.init_containers.iter_mut().chain(&mut spec.containers) {
        fill(container, &inherited);
    }
    mark(pod);
}

/// Hardens the ephemeral containers after the first `existing`.
pub fn harden_ephemeral(pod: &mut Pod, existing: usize) {
    if pod.spec.ephemeral_containers.len() <= existing {
        return;
    }
    let inherited = pod.spec.security_context.clone().unwrap_or_default();
    for container in &mut pod.spec.ephemeral_containers[existing..] {
        fill(container, &inherited);
    }
    mark(pod);
}

fn fill(container: &mut Container, pod: &PodSecurityContext) {
    let context = container.security_context.get_or_insert_default();
    if context.privileged == Some(true) || added(context).any(|name| capability(name) == "SYS_ADMIN") {
        return;
    }
    context.allow_privilege_escalation.get_or_insert(false);
    let dropped = &mut context.capabilities.get_or_insert_default().drop;
    if dropped.is_empty() {
        dropped.push("ALL".to_owned());
    }
    if pod.run_as_non_root.is_none() && context.run_as_user.or(pod.run_as_user) != Some(0) {
        context.run_as_non_root.get_or_insert(true);
    }
    if pod.seccomp_profile.is_none() {
        context
            .seccomp_profile
            .get_or_insert_with(SeccompProfile::default);
    }
}

fn mark(pod: &mut Pod) {
    pod.metadata
        .annotations
        .insert(HARDENED_ANNOTATION.to_owned(), "true".to_owned());
}
