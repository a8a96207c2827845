//! Applies the Pod Security Standards to new pods, and warns the authors of workloads and namespaces.

use skep_admission_pod_security::{Policy, Standard, harden, harden_strictly, ineffective_labels};
use skep_api::{FieldError, Namespace, Pod, PodSecurityConfiguration, Reason};
use skep_state::State;

use super::apparmor;
use crate::review::Review;

/// The most pods or namespaces that a warning names.
const NAMES_MAX: usize = 10;

/// Completes a new pod, and checks it against the enforced standard.
pub(crate) fn admit(state: &State, pod: &mut Pod, user: Option<&str>) -> Vec<FieldError> {
    let policy = Policy::of(state, &pod.metadata.namespace, user);
    let mut errors = apparmor::adopt_annotations(state, pod);
    if policy.harden {
        harden(pod);
    }
    errors.extend(refusal(policy, pod));
    errors
}

/// The violation of the enforced standard, if any.
pub fn refusal(policy: Policy, pod: &Pod) -> Option<FieldError> {
    let mut message = format!("violates {}", policy.enforce.explain(&pod.spec)?);
    let mut hardened = pod.clone();
    harden(&mut hardened);
    if !policy.harden && policy.enforce.allows(&hardened.spec) {
        message.push_str("; the label skep.io/harden=true on the namespace fills these in for new pods");
    }
    Some(FieldError::new("spec", Reason::Forbidden, message))
}

/// The warning about a completed pod, unless it is refused anyway.
pub(crate) fn warning(state: &State, pod: &Pod, user: Option<&str>) -> Option<String> {
    let policy = Policy::of(state, &pod.metadata.namespace, user);
    let violations = [policy.warn, policy.warn.pinned(), policy.enforce.pinned()]
        .into_iter()
        .find_map(|standard| standard.explain(&pod.spec))?;
    policy
        .enforce
        .allows(&pod.spec)
        .then(|| format!("would violate {violations}"))
}

/// Warns of ineffective labels, and of existing pods that violate the labels.
pub(crate) fn of_namespace(state: &State, namespace: &Namespace) -> Vec<String> {
    let mut warnings = ineffective_labels(state, namespace);
    warnings.extend(existing_pods(
        state,
        namespace,
        Policy::of_namespace(state, namespace).enforce,
    ));
    warnings
}

/// Warns of existing pods that violate the new defaults.
pub(crate) fn of_configuration(state: &State, configuration: &PodSecurityConfiguration) -> Vec<String> {
    let warning = |namespace| {
        existing_pods(
            state,
            namespace,
            Policy::under(Some(&configuration.spec), namespace).enforce,
        )
    };
    state
        .list::<Namespace>(None)
        .filter_map(warning)
        .take(NAMES_MAX)
        .collect()
}

fn existing_pods(state: &State, namespace: &Namespace, standard: Standard) -> Option<String> {
    let namespace = &namespace.metadata.name;
    let pods = state
        .list::<Pod>(Some(namespace))
        .filter(|pod| !pod.is_terminal() && !standard.allows(&pod.spec));
    let names: Vec<&str> = pods
        .map(|pod| pod.metadata.name.as_str())
        .take(NAMES_MAX)
        .collect();
    (!names.is_empty()).then(|| {
        format!("existing pods violate PodSecurity \"{standard}\" and keep running (see skep audit -n {namespace}): {}", names.join(", "))
    })
}

/// Refuses a pod that violates its namespace's standard, unless its author is exempt.
pub(crate) fn enforce(review: &mut Review<'_>, pod: &mut Pod) {
    review.errors.extend(admit(review.state, pod, review.user));
}

/// Follows the other defaults of resources, which take precedence, and precedes the QoS class.
pub(crate) fn add_strict_defaults(review: &mut Review<'_>, pod: &mut Pod) {
    if Policy::of(review.state, &pod.metadata.namespace, review.user).is_strict {
        harden_strictly(&mut pod.spec);
    }
}
