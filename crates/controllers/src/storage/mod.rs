//! Persistent storage: binds claims to volumes, has nodes provision them, and decides when data is erased.
//!
//! The data of skep's own drivers is erased in one way only: the transaction that removes the finalizer of a deleted claim or snapshot also sets its volume to
//! `Erasing`. An object that disappears in any other way leaves the data where it is.

mod binding;
mod claim;
mod copies;
mod csi;
mod ephemeral;
mod external;
mod image_volumes;
mod placement;
mod provision;
mod replicas;
mod room;
mod snapshot;
mod volume;

use skep_api::{Node, Object, ObjectKey, PersistentVolumeClaim, Resource, StorageClass};
use skep_state::{Change, State, StateEvent, Verb};

pub(crate) use self::{
    claim::ClaimController,
    csi::{AttachmentController, CsiNodeController},
    ephemeral::EphemeralController,
    image_volumes::{ImageVolumeController, holds_image_volume, mount_claims},
    placement::Restriction,
    replicas::ReplicaController,
    snapshot::SnapshotController,
    volume::VolumeController,
};
use crate::pods::versions;

/// The claim's class, or else the newest default class.
pub(crate) fn class_of<'a>(state: &'a State, claim: &PersistentVolumeClaim) -> Option<&'a StorageClass> {
    match &claim.spec.storage_class_name {
        Some(name) => state.get(&ObjectKey::cluster(name)),
        None => state
            .list::<StorageClass>(None)
            .filter(|class| class.is_default())
            .max_by_key(|class| (class.metadata.creation_timestamp, class.metadata.revision())),
    }
}

/// Gives a claim or volume the finalizer that keeps it while it is in use.
pub(crate) fn protect(object: &mut Object) {
    let finalizer = match object {
        Object::PersistentVolumeClaim(_) => claim::PROTECTION,
        _ => volume::PROTECTION,
    };
    let meta = object.meta_mut();
    if !meta.is_deleting() && meta.finalizers.iter().all(|name| name != finalizer) {
        meta.finalizers.push(finalizer.to_owned());
    }
}

/// True if a node has come, gone, or changed in a way that matters to volumes.
fn is_node_change(event: &StateEvent) -> bool {
    let facts = |node: &Node| {
        (
            node.serves_volumes(),
            node.status.storage_drivers.len(),
            node.spec.unschedulable,
            node.metadata.labels.clone(),
        )
    };
    versions::<Node>(event).is_some_and(|(before, after)| before.map(facts) != after.map(facts))
}

fn has_finalizer(object: &impl Resource, name: &str) -> bool {
    object.meta().finalizers.iter().any(|finalizer| finalizer == name)
}

fn with_finalizer<K: Resource>(object: &K, name: &str) -> K {
    let mut object = object.clone();
    if !has_finalizer(&object, name) {
        object.meta_mut().finalizers.push(name.to_owned());
    }
    object
}

fn without_finalizer(object: &impl Resource, name: &str) -> Change {
    crate::garbage::without_finalizer(&object.clone().into_object(), name)
}

fn transaction(changes: impl IntoIterator<Item = Change>) -> Change {
    Change::new(Verb::All(changes.into_iter().collect()))
}
