//! Writes of the subresource `scale`.

use serde_json::{Value, json};
use skep_api::{
    FieldError, Object, Reason,
    admit::{Decoded, Validation},
    merge::merge_patch,
};
use skep_state::State;

use super::{admission, carry_over::carried_over};
use crate::{failure::Failure, scale::as_patch};

/// The live object with the replicas of a `Scale`.
pub(super) fn scaled(state: &State, live: &Object, scale: &Value) -> Result<Decoded, Failure> {
    let count = scale["spec"]["replicas"]
        .as_u64()
        .and_then(|count| i32::try_from(count).ok());
    let count = count.ok_or_else(|| {
        let cause = FieldError::new(
            "spec.replicas",
            Reason::Invalid,
            "must be a whole number, 0 or more",
        );
        admission::invalid(Some(live.kind()), live.key(), vec![cause])
    })?;
    let mut object = live.clone();
    match &mut object {
        Object::Deployment(deployment) => deployment.spec.replicas = count,
        Object::ReplicaSet(set) => set.spec.replicas = count,
        Object::ReplicationController(controller) => controller.spec.replicas = count,
        Object::StatefulSet(set) => set.spec.replicas = count,
        custom => {
            let document = merge_patch(&live.to_value(), &as_patch(state, live.kind(), &count.into())?);
            *custom = carried_over(
                live,
                admission::admit(state, document, None, Validation::Ignore)?.object,
            );
        }
    }
    Ok(Decoded {
        object,
        warnings: Vec::new(),
    })
}

/// Go's clients leave a zero out of the `Scale` that they send.
pub(super) fn with_zero(scale: Value) -> Value {
    if scale["spec"].is_null() || scale["spec"] == json!({}) {
        return merge_patch(&scale, &json!({ "spec": { "replicas": 0 } }));
    }
    scale
}
