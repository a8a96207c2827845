//! The adjustments that kube-apiserver makes to a client's object before it stores it.

use std::{collections::BTreeSet, mem};

use serde_json::json;
use skep_api::{Condition, ConditionStatus, Object, ObjectReference, Time};
use skep_server_rest::extension::{AVAILABLE, LOCAL_MESSAGE};

/// Removes repeated owner references, and the fields that nothing reads.
pub(super) fn drop_redundant(object: &mut Object) {
    let owners = &mut object.meta_mut().owner_references;
    if owners.len() > 1 {
        let mut seen = BTreeSet::new();
        owners.retain(|owner| seen.insert(json!(owner).to_string()));
    }
    match object {
        Object::ServiceAccount(account) => {
            for secret in &mut account.secrets {
                *secret = ObjectReference {
                    name: mem::take(&mut secret.name),
                    ..ObjectReference::default()
                };
            }
        }
        Object::EndpointSlice(slice) => {
            for endpoint in &mut slice.endpoints {
                endpoint.deprecated_topology.clear();
            }
        }
        _ => {}
    }
}

/// Sets the conditions that follow from a new object's spec. No scheduler but skep's would report a pod's gates.
pub(super) fn set_initial_conditions(object: &mut Object, now: Time) {
    let (conditions, mut condition) = match object {
        Object::Pod(pod) if !pod.spec.scheduling_gates.is_empty() => {
            let message = "Scheduling is blocked due to non-empty scheduling gates";
            (
                &mut pod.status.conditions,
                Condition::new("PodScheduled", ConditionStatus::False, "SchedulingGated", message),
            )
        }
        Object::APIService(service) if service.spec.service.is_none() => (
            &mut service.status.conditions,
            Condition::new(AVAILABLE, ConditionStatus::True, "Local", LOCAL_MESSAGE),
        ),
        _ => return,
    };
    condition.last_transition_time = Some(now.whole_secs());
    Condition::set(conditions, condition);
}
