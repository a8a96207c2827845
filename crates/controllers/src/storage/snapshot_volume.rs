//! The volume that holds a snapshot's data, and the finalizer that protects it.

use skep_api::{ObjectKey, PersistentVolume, VolumeSnapshot};
use skep_state::State;

/// Finalizer: the deletion policy has not been applied to the snapshot's volume.
pub(super) const PROTECTION: &str = "snapshot.storage.kubernetes.io/volumesnapshot-bound-protection";

pub(super) fn volume_name(snapshot: &VolumeSnapshot) -> String {
    format!("snapshot-{}", snapshot.metadata.uid)
}

pub(super) fn volume_of<'a>(state: &'a State, snapshot: &VolumeSnapshot) -> Option<&'a PersistentVolume> {
    let volume = state.get::<PersistentVolume>(&ObjectKey::cluster(volume_name(snapshot)));
    volume.filter(|volume| volume.belongs_to(&snapshot.metadata))
}
