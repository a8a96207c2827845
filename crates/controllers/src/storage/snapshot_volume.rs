//! The volume that holds the data of a snapshot of skep's own drivers. Its name is the snapshot's handle.

use serde_json::{Value, json};
use skep_api::{
    Kind, Object, ObjectKey, ObjectReference, PersistentVolume, ReclaimPolicy, STORAGE, StorageDriver, Time,
    VolumeSnapshot, csi::part,
};
use skep_state::State;

use super::{csi, new_volume};

/// The volume for the snapshot with this uid.
pub(super) fn volume_name(uid: &str) -> String {
    format!("snapshot-{uid}")
}

/// The volume that was made for this snapshot.
pub(super) fn own_volume_of<'a>(state: &'a State, snapshot: &VolumeSnapshot) -> Option<&'a PersistentVolume> {
    let volume = state.get::<PersistentVolume>(&ObjectKey::cluster(volume_name(&snapshot.metadata.uid)));
    volume.filter(|volume| volume.belongs_to(&snapshot.metadata))
}

/// The volume with the snapshot's data, which an earlier snapshot may have retained.
pub(super) fn volume_of<'a>(state: &'a State, snapshot: &VolumeSnapshot) -> Option<&'a PersistentVolume> {
    let content = csi::snapshot::content_of(state, snapshot).filter(|content| csi::snapshot::is_own(content));
    content.map_or_else(
        || own_volume_of(state, snapshot),
        |content| volume_of_content(state, content),
    )
}

/// The handle that a content states, has got, or will get.
pub(super) fn handle(content: &Object) -> String {
    let known =
        ["spec.source.snapshotHandle", "status.snapshotHandle"].map(|path| part::<String>(content, path));
    let known = known.into_iter().find(|handle| !handle.is_empty());
    known.unwrap_or_else(|| volume_name(&part::<String>(content, "spec.volumeSnapshotRef.uid")))
}

/// Never the volume of a claim, whatever the handle says: deleting the content would erase it.
pub(super) fn volume_of_content<'a>(state: &'a State, content: &Object) -> Option<&'a PersistentVolume> {
    let volume = state.get::<PersistentVolume>(&ObjectKey::cluster(handle(content)));
    volume.filter(|volume| {
        volume
            .holder()
            .is_some_and(|(kind, _)| kind == Kind::VolumeSnapshot)
    })
}

/// The status that a volume gives its content. `taken` is the time at which the copy was complete.
pub(super) fn content_status(volume: &PersistentVolume, taken: Option<Time>) -> Value {
    let error = &volume.status.error;
    let mut status = json!({
        "snapshotHandle": volume.metadata.name,
        "readyToUse": volume.is_usable() && error.is_empty(),
        "restoreSize": volume.size().units(),
    });
    if let Some(taken) = taken {
        status["creationTime"] = taken.as_millis().saturating_mul(1_000_000).into();
    }
    if !error.is_empty() {
        status["error"] = json!({ "message": error });
    }
    status
}

/// A new volume that starts as a copy of `source`, and belongs to a snapshot in place of a claim.
pub(super) fn copy_of(
    source: &PersistentVolume,
    snapshot: ObjectReference,
    policy: ReclaimPolicy,
) -> PersistentVolume {
    let name = volume_name(&snapshot.uid);
    let mut spec = source.spec.clone();
    spec.claim_ref = Some(ObjectReference {
        kind: Kind::VolumeSnapshot.as_str().to_owned(),
        ..snapshot
    });
    spec.capacity.insert(STORAGE.to_owned(), source.provided_size());
    spec.persistent_volume_reclaim_policy = policy;
    // A plain directory takes only the room of the files.
    spec.mount_options.clear();
    let node = source.home().unwrap_or_default();
    let csi = spec.csi.get_or_insert_default();
    if source.replication().is_some() {
        StorageDriver::Local.name().clone_into(&mut csi.driver);
        csi.volume_attributes.remove(StorageDriver::REBUILD_AFTER);
        spec.node_affinity = Some(new_volume::pinned(node));
    }
    csi.volume_handle.clone_from(&name);
    csi.volume_attributes
        .insert("limit".to_owned(), "none".to_owned());
    new_volume::managed(name, spec, node, Some(source))
}
