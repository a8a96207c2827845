//! Explains what keeps an object from its desired state. Each line completes a sentence that begins with "Waiting for".

mod ingress;
mod pod;
mod rollout;
mod service;
mod sets;
mod source;

pub(super) use ingress::ingress;
pub(super) use pod::waits as pod;
pub(super) use rollout::{deployment, replica_set};
pub(super) use service::service;
pub(super) use sets::{daemon_set, stateful_set};
