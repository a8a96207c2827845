//! Provisioners that run as pods. Annotations of a claim ask one for a volume, which it creates with the claim's uid in `claimRef`.

use skep_api::{
    PersistentVolume, PersistentVolumeClaim, ReclaimPolicy, StorageClass, VolumePhase, well_known,
};
use skep_state::Change;

/// Older provisioners read the second.
const PROVISIONER: [&str; 2] = [
    "volume.kubernetes.io/storage-provisioner",
    "volume.beta.kubernetes.io/storage-provisioner",
];

/// Annotation of a claim: the CSI driver that stands in for the provisioner of its class.
const MIGRATED_TO: &str = "pv.kubernetes.io/migrated-to";

/// Annotation of a volume: the provisioner that is to erase it.
const PROVISIONED_BY: &str = "pv.kubernetes.io/provisioned-by";

/// True if a provisioner erases the volume as soon as it is released. That of a CSI driver also erases volumes that it has not created.
pub(super) fn erases(volume: &PersistentVolume) -> bool {
    volume.manager().is_none()
        && volume.spec.persistent_volume_reclaim_policy == ReclaimPolicy::Delete
        && (volume.external().is_some() || volume.metadata.annotations.contains_key(PROVISIONED_BY))
}

/// True if the class names a provisioner that is not part of skep.
pub(super) fn provisions(class: &StorageClass) -> bool {
    class.driver().is_none() && class.provisioner != StorageClass::NO_PROVISIONER
}

/// Requests a volume that `node` can reach from the provisioner of the class; `None` if it is requested already.
pub(super) fn request(
    claim: &PersistentVolumeClaim,
    class: &StorageClass,
    node: Option<&str>,
) -> Option<Change> {
    let mut annotated = claim.clone();
    annotated.spec.storage_class_name = Some(class.metadata.name.clone());
    let annotations = &mut annotated.metadata.annotations;
    annotations.extend(PROVISIONER.map(|key| (key.to_owned(), class.served_by().to_owned())));
    annotations.extend(
        class
            .migrated_to()
            .map(|driver| (MIGRATED_TO.to_owned(), driver.to_owned())),
    );
    annotations.extend(node.map(|node| (well_known::SELECTED_NODE.to_owned(), node.to_owned())));
    (annotated != *claim).then(|| Change::update(annotated))
}

/// True if the volume was created for the claim, which has yet to name it. A populator hands over one that is `Bound`, to a claim
/// that has never had another.
pub(super) fn is_made_for(volume: &PersistentVolume, claim: &PersistentVolumeClaim) -> bool {
    volume.belongs_to(&claim.metadata)
        && claim.spec.volume_name.is_empty()
        && !volume.metadata.is_deleting()
        && volume.status.phase != VolumePhase::Released
        && (volume.status.phase != VolumePhase::Bound || claim.abandoned().is_none())
        && claim.abandoned() != Some(&volume.metadata.name)
}
