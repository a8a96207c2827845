//! Expansion with a CSI driver: its resizer grows the volume and writes the claim's status, and may leave the file system to the node.

use skep_api::{ClaimPhase, PersistentVolume, PersistentVolumeClaim, PersistentVolumeClaimStatus, STORAGE};

/// The conditions that the resizer sets.
const CONDITIONS: [&str; 4] = [
    "Resizing",
    PersistentVolumeClaim::RESIZE_PENDING,
    "ControllerResizeError",
    "NodeResizeError",
];

/// Keeps the capacity that a bound claim has, until the node has finished an expansion.
pub(in crate::storage) fn follow(
    status: &mut PersistentVolumeClaimStatus,
    claim: &PersistentVolumeClaim,
    volume: &PersistentVolume,
) {
    if claim.awaits_node_expansion() && volume.status.capacity >= Some(volume.size()) {
        status
            .conditions
            .retain(|condition| !CONDITIONS.contains(&condition.r#type.as_str()));
        status.allocated_resource_statuses.remove(STORAGE);
    } else if claim.status.phase == ClaimPhase::Bound {
        status.capacity.extend(claim.status.capacity.clone());
    }
}

/// The node's error while it is to expand the volume.
pub(in crate::storage) fn failure<'a>(
    claim: &PersistentVolumeClaim,
    volume: &'a PersistentVolume,
) -> Option<&'a str> {
    (claim.awaits_node_expansion() && !volume.status.error.is_empty()).then_some(&volume.status.error)
}
