//! Binds pods to nodes.

use std::sync::Arc;

use skep_api::{
    Condition, ConditionStatus, Node, Object, ObjectKey, Pod, Time, format::KUBERNETES_1_36_SINCE, well_known,
};

use super::{Step, conflict, invalid};
use crate::{Refusal, State};

pub(crate) fn bind(state: &State, current: &Arc<Object>, node: &str, now: Time) -> Result<Step, Refusal> {
    let mut object = (**current).clone();
    let Object::Pod(pod) = &mut object else {
        return Err(invalid(
            current.kind(),
            &current.key(),
            "only pods are bound to nodes",
        ));
    };
    if node.is_empty() {
        return Err(invalid(
            current.kind(),
            &current.key(),
            "the node to bind to has no name",
        ));
    }
    if !pod.spec.node_name.is_empty() {
        return Err(conflict(
            current,
            format!("it is bound to node {} already", pod.spec.node_name),
        ));
    }
    if pod.metadata.is_deleting() {
        return Err(conflict(current, "it is being deleted"));
    }
    node.clone_into(&mut pod.spec.node_name);
    copy_topology(state, pod);
    let scheduled = Condition {
        r#type: "PodScheduled".to_owned(),
        status: ConditionStatus::True,
        last_transition_time: Some(now),
        ..Condition::default()
    };
    match pod
        .status
        .conditions
        .iter_mut()
        .find(|condition| condition.r#type == scheduled.r#type)
    {
        Some(condition) => *condition = scheduled,
        None => {
            pod.status.conditions.reserve_exact(1);
            pod.status.conditions.insert(0, scheduled);
        }
    }
    Ok(Step::Put(object))
}

/// Labels a pod with the zone and region of its node. A label that it has stays: its owner may select it by that.
pub(super) fn copy_topology(state: &State, pod: &mut Pod) {
    if state.format() < KUBERNETES_1_36_SINCE || pod.spec.node_name.is_empty() {
        return;
    }
    let Some(node) = state.get::<Node>(&ObjectKey::cluster(&pod.spec.node_name)) else {
        return;
    };
    for key in [well_known::ZONE, well_known::REGION] {
        if let Some(value) = node.metadata.labels.get(key) {
            pod.metadata
                .labels
                .entry(key.to_owned())
                .or_insert_with(|| value.clone());
        }
    }
}
