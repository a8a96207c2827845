//! Expansion with a CSI driver: its resizer grows the volume and writes the claim's status, and may leave the file system to the node.

use skep_api::{
    ClaimPhase, Condition, ConditionStatus, PersistentVolume, PersistentVolumeClaim,
    PersistentVolumeClaimStatus, STORAGE, Time,
};

const NODE_ERROR: &str = "NodeResizeError";

/// The conditions of an expansion.
const CONDITIONS: [&str; 4] = [
    "Resizing",
    PersistentVolumeClaim::RESIZE_PENDING,
    "ControllerResizeError",
    NODE_ERROR,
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

/// Writes the node's error where the resizer reads it. Once the request is lowered, the failed size counts as infeasible: only then
/// does the resizer try another.
pub(in crate::storage) fn report_failure(
    status: &mut PersistentVolumeClaimStatus,
    claim: &PersistentVolumeClaim,
    volume: &PersistentVolume,
    now: Time,
) {
    let size = volume.size();
    let Some(error) = failure(claim, volume).filter(|_| volume.status.capacity < Some(size)) else {
        return;
    };
    let stage = if claim.spec.size() < size {
        "NodeResizeInfeasible"
    } else {
        "NodeResizeInProgress"
    };
    let condition = Condition {
        last_transition_time: Some(now.whole_secs()),
        ..Condition::new(NODE_ERROR, ConditionStatus::True, stage, error)
    };
    // A resizer that cannot go back sets the stage to pending again; answering each time would never end.
    if Condition::set(&mut status.conditions, condition)
        && let Some(stored) = status.allocated_resource_statuses.get_mut(STORAGE)
    {
        stage.clone_into(stored);
    }
}
