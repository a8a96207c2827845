//! Persistent storage: binds claims to volumes, has nodes provision them, and decides when data is erased.
//!
//! The data of skep's own drivers is erased in one way only: the transaction that removes the finalizer of a deleted claim, snapshot or content also sets its volume to
//! `Erasing`. An object that disappears in any other way leaves the data where it is.

mod attributes_class;
mod binding;
mod claim;
mod copies;
mod csi;
mod disk_space;
mod ephemeral;
mod external;
mod image_volumes;
mod new_volume;
mod peers;
mod placement;
mod provision;
mod replicas;
mod snapshot;
mod snapshot_volume;
mod snapshotter;
mod volume;

use skep_api::{Node, Resource};
use skep_state::{Change, StateEvent, Verb};

use crate::pods::versions;

pub(crate) use self::{
    attributes_class::AttributesClassController,
    claim::ClaimController,
    csi::{AttachmentController, CsiNodeController},
    ephemeral::EphemeralController,
    image_volumes::{ImageVolumeController, holds_image_volume},
    placement::Restriction,
    replicas::ReplicaController,
    snapshot::SnapshotController,
    snapshotter::Snapshotter,
    volume::VolumeController,
};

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
