//! Holds back the successor of a stack's pod that has run to its end, by a scheduling gate.

use skep_api::{
    Object, Pod, PodSchedulingGate,
    stack::{COMPLETED, CONTAINER_OPTIONS, is_held_back},
};
use skep_state::State;

use crate::{
    review::Review,
    well_known::{POD_TEMPLATE_HASH, REVISION_HASH},
};

/// Gives a new pod the gate, if its task is done.
pub(crate) fn hold_back(review: &mut Review<'_>, pod: &mut Pod) {
    let state = review.state;
    if pod.metadata.annotations.contains_key(CONTAINER_OPTIONS) && is_done(state, pod) && !is_held_back(pod) {
        pod.spec.scheduling_gates.push(PodSchedulingGate {
            name: COMPLETED.to_owned(),
        });
    }
}

/// True if the pod's owner has recorded the completion of the pod's template.
pub fn is_done(state: &State, pod: &Pod) -> bool {
    let completed = sole_owner(state, pod).and_then(|owner| owner.meta().annotations.get(COMPLETED));
    completed.is_some() && completed == template_hash(pod)
}

/// The pod's owner, if that has no other replica: of several, nobody knows which one a new pod replaces.
pub fn sole_owner<'a>(state: &'a State, pod: &Pod) -> Option<&'a Object> {
    let owner = state.by_uid(&pod.metadata.controller()?.uid)?.as_ref();
    let replicas = match owner {
        Object::ReplicaSet(set) => set.spec.replicas,
        Object::StatefulSet(set) => set.spec.replicas,
        _ => return None,
    };
    (replicas == 1).then_some(owner)
}

/// The hash of the template that the pod was made from.
pub fn template_hash(pod: &Pod) -> Option<&String> {
    let labels = &pod.metadata.labels;
    labels.get(POD_TEMPLATE_HASH).or(labels.get(REVISION_HASH))
}
