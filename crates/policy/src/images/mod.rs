//! The image policies that apply to a pod, and the evidence about its images.

pub mod evidence;
mod impact;

use std::collections::BTreeMap;

use skep_api::{ImagePolicy, Namespace, ObjectKey, Pod};
use skep_image_policy::applies_to;
use skep_state::State;

pub use self::impact::*;

/// An enforced policy that applies to one of the pod's images.
pub fn enforced_on<'a>(state: &'a State, pod: &Pod) -> Option<&'a ImagePolicy> {
    policies_of(state, &pod.metadata.namespace)
        .into_iter()
        .find(|policy| {
            let mut containers = pod.spec.containers_with_ephemeral();
            policy.spec.is_enforced()
                && containers.any(|container| applies_to(&policy.spec, &container.image))
        })
}

/// The policies whose selector matches the namespace.
pub fn policies_of<'a>(state: &'a State, namespace: &str) -> Vec<&'a ImagePolicy> {
    let all = state.list::<ImagePolicy>(None);
    all.filter(|policy| selects(state, policy, namespace)).collect()
}

fn selects(state: &State, policy: &ImagePolicy, namespace: &str) -> bool {
    let namespace = state.get::<Namespace>(&ObjectKey::cluster(namespace));
    let selector = &policy.spec.namespace_selector;
    selector.matches(namespace.map_or(&BTreeMap::new(), |namespace| &namespace.metadata.labels))
}
