//! Gives a pod the overhead, node selector and tolerations of its RuntimeClass.

use skep_api::{FieldError, ObjectKey, Pod, PodSpec, Reason, RuntimeClass};
use skep_state::State;

use crate::{review::Review, well_known::ADDITIONS_SINCE};

/// # Errors
/// If the class does not exist, or the pod contradicts it.
fn resolve(state: &State, spec: &mut PodSpec) -> Result<(), FieldError> {
    let refused = |field: &str, message: String| FieldError::new(field, Reason::Forbidden, message);
    let Some(name) = spec.runtime_class_name.clone() else {
        return Ok(());
    };
    let class = state
        .get::<RuntimeClass>(&ObjectKey::cluster(&name))
        .ok_or_else(|| {
            let message =
                format!("pod rejected: RuntimeClass \"{name}\" not found: create it, or leave the field out");
            refused("spec.runtimeClassName", message)
        })?;
    let overhead = class
        .overhead
        .as_ref()
        .map_or_default(|overhead| overhead.pod_fixed.clone());
    if !spec.overhead.is_empty() && spec.overhead != overhead {
        let message =
            format!("pod rejected: differs from the overhead of RuntimeClass \"{name}\": leave it out");
        return Err(refused("spec.overhead", message));
    }
    spec.overhead = overhead;
    let Some(scheduling) = &class.scheduling else {
        return Ok(());
    };
    for (key, value) in &scheduling.node_selector {
        if spec
            .node_selector
            .entry(key.clone())
            .or_insert_with(|| value.clone())
            != value
        {
            let message = format!(
                "conflict: RuntimeClass \"{name}\" selects nodes with {key}={value}: leave the label out"
            );
            return Err(refused(&format!("spec.nodeSelector[{key}]"), message));
        }
    }
    for toleration in &scheduling.tolerations {
        if !spec.tolerations.contains(toleration) {
            spec.tolerations.push(toleration.clone());
        }
    }
    Ok(())
}

pub(crate) fn admit(review: &mut Review<'_>, pod: &mut Pod) {
    if review.state.format() >= ADDITIONS_SINCE {
        review.errors.extend(resolve(review.state, &mut pod.spec).err());
    }
}
