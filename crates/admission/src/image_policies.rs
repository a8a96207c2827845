//! The image policies that apply to a pod.

use skep_api::{ImagePolicy, Namespace, ObjectKey, Pod, StringMap};
use skep_state::State;

/// An enforced policy that applies to one of the pod's images.
pub fn enforced_on<'a>(state: &'a State, pod: &Pod) -> Option<&'a ImagePolicy> {
    policies_of(state, &pod.metadata.namespace)
        .into_iter()
        .find(|policy| is_enforced_on(policy, pod))
}

/// An enforced policy that accepts only Notation's signatures for one of the pod's images.
pub(crate) fn requiring_notation<'a>(state: &'a State, pod: &Pod) -> Option<&'a ImagePolicy> {
    policies_of(state, &pod.metadata.namespace)
        .into_iter()
        .find(|policy| {
            let rule = policy.spec.signatures.as_ref();
            rule.is_some_and(|rule| rule.public_keys.is_empty()) && is_enforced_on(policy, pod)
        })
}

fn is_enforced_on(policy: &ImagePolicy, pod: &Pod) -> bool {
    let mut containers = pod.spec.containers_with_ephemeral();
    policy.spec.is_enforced() && containers.any(|container| policy.spec.applies_to(&container.image))
}

/// The policies whose selector matches the namespace.
pub fn policies_of<'a>(state: &'a State, namespace: &str) -> Vec<&'a ImagePolicy> {
    let all = state.list::<ImagePolicy>(None);
    all.filter(|policy| selects(state, policy, namespace)).collect()
}

/// The pods that have not ended, in the namespaces that the policy selects.
pub fn selected_pods<'a>(state: &'a State, policy: &ImagePolicy) -> Vec<&'a Pod> {
    let pods = state.list::<Pod>(None);
    pods.filter(|pod| !pod.is_terminal() && selects(state, policy, &pod.metadata.namespace))
        .collect()
}

fn selects(state: &State, policy: &ImagePolicy, namespace: &str) -> bool {
    let namespace = state.get::<Namespace>(&ObjectKey::cluster(namespace));
    let selector = &policy.spec.namespace_selector;
    selector.matches(namespace.map_or(&StringMap::new(), |namespace| &namespace.metadata.labels))
}
