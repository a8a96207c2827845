//! Explains what keeps an object from its desired state. Each line completes a sentence that begins with "Waiting for".

mod ingress;
mod pod;
mod rollout;
mod service;
mod sets;
mod source;

use skep_api::{Kind, Object, ObjectKey, Time};
use skep_proto::{ObjectRef, Wait, wait::Reason};
use skep_state::State;

pub(super) use ingress::ingress;
pub(super) use pod::waits as pod;
pub(super) use rollout::{deployment, replica_set};
pub(super) use service::service;
pub(super) use sets::{daemon_set, stateful_set};

/// The reasons why a pod or a workload is not ready; none for other kinds.
pub fn waits(state: &State, object: &Object, now: Time) -> Vec<Wait> {
    match object {
        Object::Pod(one) => pod(state, one, now),
        Object::Deployment(one) => deployment(state, one, now),
        Object::ReplicaSet(set) => replica_set(state, set, now),
        Object::StatefulSet(set) => stateful_set(state, set, now),
        Object::DaemonSet(set) => daemon_set(state, set, now),
        _ => Vec::new(),
    }
}

pub(super) fn messages(waits: Vec<Wait>) -> Vec<String> {
    waits.into_iter().map(|wait| wait.message).collect()
}

/// A wait for another object.
fn awaiting(reason: Reason, kind: Kind, key: ObjectKey, message: String) -> Wait {
    let awaited = ObjectRef {
        kind: kind.as_str().to_owned(),
        namespace: key.namespace,
        name: key.name,
    };
    Wait {
        awaited: Some(awaited),
        ..Wait::new(reason, message)
    }
}
