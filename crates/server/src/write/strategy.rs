//! Update rules that differ by kind in kube-apiserver, and that no schema shows.

use serde_json::Value;
use skep_api::{Kind, ObjectMeta, RBAC_GROUP};

/// The fields of `metadata` that a write to `/status` or `/approval` stores. It ignores all others.
pub(super) fn metadata_of_status(kind: Kind) -> &'static [&'static str] {
    match kind {
        _ if is_custom_resource(kind) || kind.group() == OWN_GROUP => &[],
        Kind::Pod => &["annotations", "finalizers", "labels"],
        Kind::Deployment => &["annotations", "finalizers", "ownerReferences"],
        _ => &["annotations", "finalizers", "labels", "ownerReferences"],
    }
}

/// Copies the fields of [`metadata_of_status`] between documents. True if one of them differed.
pub(super) fn copy_metadata_of_status(kind: Kind, from: &Value, to: &mut Value) -> bool {
    let mut differed = false;
    for field in metadata_of_status(kind) {
        let stated = &from["metadata"][field];
        if *stated != to["metadata"][field] {
            to["metadata"][field] = stated.clone();
            differed = true;
        }
    }
    differed
}

/// True if the two differ in a field that a write to `/status` can store.
pub(super) fn differs_in_metadata(a: &ObjectMeta, b: &ObjectMeta) -> bool {
    a.annotations != b.annotations
        || a.finalizers != b.finalizers
        || a.labels != b.labels
        || a.owner_references != b.owner_references
}

/// True if a PUT has to state the `resourceVersion` that it replaces.
pub(super) fn needs_resource_version(kind: Kind) -> bool {
    is_custom_resource(kind) || kind.has_conditional_updates()
}

/// True if a PUT creates an object that does not exist.
pub(super) fn is_created_by_update(kind: Kind) -> bool {
    kind.group() == RBAC_GROUP
        || matches!(
            kind,
            Kind::Endpoints
                | Kind::Event
                | Kind::FlowSchema
                | Kind::Lease
                | Kind::LimitRange
                | Kind::PriorityLevelConfiguration
                | Kind::RuntimeClass
                | Kind::Service
        )
}

const OWN_GROUP: &str = "skep.io";

/// True also for skep's built-in kinds that Kubernetes serves from a CustomResourceDefinition.
fn is_custom_resource(kind: Kind) -> bool {
    kind.is_custom() || matches!(kind.group(), "cert-manager.io" | "snapshot.storage.k8s.io")
}
