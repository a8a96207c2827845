//! The reads that a node's identity is allowed without a role: the objects that its session receives anyway.

use skep_api::{ObjectKey, Pod};
use skep_state::State;

use crate::{Attributes, User};

pub(crate) const NODE_PREFIX: &str = "system:node:";
pub(crate) const NODES: &str = "system:nodes";

/// True for a node's `get` of a ConfigMap, Secret or claim that an unfinished pod on that node names.
pub(crate) fn allows(state: &State, user: &User, request: &Attributes) -> bool {
    let node = user.name.strip_prefix(NODE_PREFIX).unwrap_or_default();
    if node.is_empty() || !user.is_in(NODES) || request.verb != "get" {
        return false;
    }
    let wanted = ObjectKey::new(&request.namespace, &request.name);
    state
        .pods_on(node)
        .filter(|pod| !pod.is_terminal())
        .flat_map(Pod::named_objects)
        .any(|(kind, key)| key == wanted && Attributes::object("get", kind, &key) == *request)
}
