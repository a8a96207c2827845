//! The server's part in the Pod Security Standards: updates of pods, and the mode `audit`.
//!
//! New pods are checked by `skep_admission`.

use skep_access::Caller;
use skep_admission::{future_pod, pod_security_refusal};
use skep_admission_pod_security::{Policy, harden_ephemeral};
use skep_api::{Kind, Object, Pod, SecurityLevel};
use skep_state::State;

use crate::failure::Failure;

/// Checks an update that gives a pod other images or more containers; returns the warning, if any. Other updates pass, so
/// that a pod from before the policy can still be labelled and deleted.
pub(crate) fn check_update(
    state: &State,
    caller: &Caller,
    live: Option<&Object>,
    new: &mut Object,
) -> Result<Option<String>, Failure> {
    let (Some(Object::Pod(live)), Object::Pod(pod)) = (live, new) else {
        return Ok(None);
    };
    if images(live).eq(images(pod)) {
        return Ok(None);
    }
    let policy = Policy::of(state, &pod.metadata.namespace, Some(&caller.user.name));
    if policy.harden {
        harden_ephemeral(pod, live.spec.ephemeral_containers.len());
    }
    match pod_security_refusal(policy, pod) {
        Some(cause) => Err(Failure::Forbidden(
            Kind::Pod,
            pod.metadata.key(),
            cause.to_string(),
        )),
        None => Ok(policy
            .warn
            .explain(&pod.spec)
            .map(|text| format!("would violate {text}"))),
    }
}

/// Annotates the audit event of a write of a pod or a workload, with the keys that Kubernetes uses.
pub(crate) fn annotate(state: &State, caller: &Caller, object: &Object) {
    let Some(trail) = &caller.trail else { return };
    let user = match object {
        Object::Pod(_) => Some(caller.user.name.as_str()),
        _ if object.pod_template().is_some() => None,
        _ => return,
    };
    let policy = Policy::of(state, &object.meta().namespace, user);
    if let Some(exemption) = policy.exemption {
        trail.annotate("pod-security.kubernetes.io/exempt", exemption);
    }
    if policy.enforce.level > SecurityLevel::Privileged {
        trail.annotate(
            "pod-security.kubernetes.io/enforce-policy",
            &policy.enforce.to_string(),
        );
    }
    let violations = match object {
        Object::Pod(pod) => policy.audit.explain(&pod.spec),
        workload => future_pod(state, workload).and_then(|pod| policy.audit.explain(&pod.spec)),
    };
    if let Some(text) = violations {
        trail.annotate(
            "pod-security.kubernetes.io/audit-violations",
            &format!("would violate {text}"),
        );
    }
}

fn images(pod: &Pod) -> impl Iterator<Item = &String> {
    pod.spec
        .containers_with_ephemeral()
        .map(|container| &container.image)
}
