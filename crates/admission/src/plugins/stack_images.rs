//! Gives the pod of a stack the pinned images of its workload, unless its template has its own.

use skep_api::{
    ObjectMeta, Pod,
    stack::{CONTAINER_OPTIONS, IMAGE_PINS},
};
use skep_state::State;

use crate::review::Review;

pub(crate) fn inherit(review: &mut Review<'_>, pod: &mut Pod) {
    let annotations = &pod.metadata.annotations;
    if !annotations.contains_key(CONTAINER_OPTIONS) || annotations.contains_key(IMAGE_PINS) {
        return;
    }
    let state = review.state;
    let workload = owner(state, &pod.metadata).map(|set| owner(state, set).unwrap_or(set));
    if let Some(pins) = workload.and_then(|workload| workload.annotations.get(IMAGE_PINS)) {
        pod.metadata
            .annotations
            .insert(IMAGE_PINS.to_owned(), pins.clone());
    }
}

fn owner<'a>(state: &'a State, object: &ObjectMeta) -> Option<&'a ObjectMeta> {
    let owner = state.by_uid(&object.controller()?.uid)?.meta();
    (owner.namespace == object.namespace).then_some(owner)
}
