//! Resolves owner references. Users write them, so they may cross namespaces, name unknown kinds, or form cycles.

use std::{iter::successors, sync::Arc};

use serde_json::json;
use skep_api::{Kind, Object, ObjectKey, ObjectMeta, OwnerReference, Pod, Resource};
use skep_state::State;

/// The longest chain of controllers that is followed; a longer one is most likely a cycle.
const DEPTH_MAX: usize = 8;

/// Whether the owner that a reference names exists.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Presence {
    /// The owner exists.
    Present,
    /// The owner does not exist.
    Gone,
    /// The owner cannot be looked up: its kind is not served, or it is namespaced and the dependent is not.
    Unresolvable,
}

impl Presence {
    /// Looks up the owner that a reference of `dependent` names.
    pub fn of(state: &State, dependent: &ObjectMeta, reference: &OwnerReference) -> Self {
        let is_cluster_scoped = dependent.namespace.is_empty();
        match state.by_uid(&reference.uid) {
            Some(owner) if may_own(owner.meta(), dependent) => return Self::Present,
            Some(_) if is_cluster_scoped => return Self::Unresolvable,
            _ => {}
        }
        let named = json!({ "apiVersion": reference.api_version, "kind": reference.kind });
        match state.catalog().kind_of(&named) {
            Ok(kind) if !(kind.namespaced() && is_cluster_scoped) => Self::Gone,
            _ => Self::Unresolvable,
        }
    }
}

/// True if the object has owners and all are known to be gone, so that the garbage collector deletes it.
pub fn is_garbage(state: &State, meta: &ObjectMeta) -> bool {
    let is_gone = |owner| Presence::of(state, meta, owner) == Presence::Gone;
    !meta.owner_references.is_empty() && meta.owner_references.iter().all(is_gone)
}

/// An owner is cluster-scoped, or in the namespace of its dependent.
pub fn may_own(owner: &ObjectMeta, dependent: &ObjectMeta) -> bool {
    owner.namespace.is_empty() || owner.namespace == dependent.namespace
}

/// The object's controller.
pub fn controller_of<'a>(state: &'a State, meta: &ObjectMeta) -> Option<&'a Arc<Object>> {
    let owner = state.by_uid(&meta.controller()?.uid)?;
    may_own(owner.meta(), meta).then_some(owner)
}

/// The object's controller, that one's controller, and so on, up to a fixed depth.
pub fn controllers_of<'a>(
    state: &'a State,
    meta: &ObjectMeta,
) -> impl Iterator<Item = &'a Arc<Object>> + use<'a> {
    let next = move |owner: &&'a Arc<Object>| controller_of(state, owner.meta());
    successors(controller_of(state, meta), next).take(DEPTH_MAX)
}

/// The topmost owner, or the pod itself.
pub fn topmost_owner(state: &State, pod: &Pod) -> (Kind, ObjectKey) {
    let topmost = controllers_of(state, &pod.metadata).last();
    topmost.map_or_else(|| (Kind::Pod, pod.key()), |owner| (owner.kind(), owner.key()))
}

/// True for the kinds of owners that replace a pod of a lost node by one with another name.
pub fn recreates_pods(kind: &str) -> bool {
    [Kind::ReplicaSet, Kind::ReplicationController, Kind::Job]
        .iter()
        .any(|owner| owner.as_str() == kind)
}

/// True for a pod that counts as a replica: neither terminated nor being deleted.
pub fn is_active(pod: &Pod) -> bool {
    !pod.is_terminal() && !pod.metadata.is_deleting()
}
