//! Snapshots of local volumes. A persistent volume holds the data of each.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::{
    ObjectMeta, Quantity, ReclaimPolicy, StorageDriver, Time, errors::Errors, is_default, kind::Rules,
    path::Path, validate,
};

/// A copy of a claim's local volume at one moment, on the same node.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct VolumeSnapshot {
    /// Name, labels and the like.
    pub metadata: ObjectMeta,
    /// Desired state; it may not change.
    pub spec: VolumeSnapshotSpec,
    /// Observed state.
    pub status: VolumeSnapshotStatus,
}

/// Desired state of a snapshot.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct VolumeSnapshotSpec {
    /// The claim to copy.
    pub source: VolumeSnapshotSource,
    /// The snapshot class; where left out, the default class, or else the deletion policy Delete.
    #[serde(skip_serializing_if = "is_default")]
    pub volume_snapshot_class_name: String,
}

/// The claim that a snapshot copies.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct VolumeSnapshotSource {
    /// Name of a claim in the same namespace.
    pub persistent_volume_claim_name: String,
}

/// Observed state of a snapshot.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct VolumeSnapshotStatus {
    /// True once claims can start from it.
    pub ready_to_use: bool,
    /// The persistent volume that holds the copy.
    #[serde(skip_serializing_if = "is_default")]
    pub bound_volume_snapshot_content_name: String,
    /// When the copy was complete.
    #[serde(skip_serializing_if = "is_default")]
    pub creation_time: Option<Time>,
    /// The least size of a claim that starts from it.
    #[serde(skip_serializing_if = "is_default")]
    pub restore_size: Option<Quantity>,
    /// Why it is not ready.
    #[serde(skip_serializing_if = "is_default")]
    pub error: Option<VolumeSnapshotError>,
}

/// Why a snapshot is not ready.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct VolumeSnapshotError {
    /// The cause, for people.
    pub message: String,
}

/// Says whether the data of snapshots is erased with them.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct VolumeSnapshotClass {
    /// Name, labels and the like.
    pub metadata: ObjectMeta,
    /// `skep.io/local`.
    pub driver: String,
    /// Settings of another driver; skep's has none.
    #[serde(skip_serializing_if = "is_default")]
    pub parameters: BTreeMap<String, String>,
    /// Retain leaves the copy behind as a released volume.
    pub deletion_policy: ReclaimPolicy,
}

impl VolumeSnapshotClass {
    /// Annotation: `true` makes this the class of snapshots that name none.
    pub const IS_DEFAULT: &'static str = "snapshot.storage.kubernetes.io/is-default-class";

    /// Why its driver takes no snapshots, as the rest of a sentence that begins with the driver's name.
    pub fn obstacle(&self) -> Option<&'static str> {
        (!matches!(
            StorageDriver::named(&self.driver),
            Some(StorageDriver::Local | StorageDriver::Replicated)
        ))
        .then_some("takes no snapshots in skep: use a class with the driver skep.io/local")
    }
}

impl Rules for VolumeSnapshotClass {
    fn validate(&self, root: &Path<'_>, errors: &mut Errors) {
        validate::storage::snapshot_class(self, root, errors);
    }
}

impl Rules for VolumeSnapshot {
    fn validate(&self, root: &Path<'_>, errors: &mut Errors) {
        validate::claim::snapshot(self, &root.field("spec"), errors);
    }

    fn validate_update(&self, old: &Self, root: &Path<'_>, errors: &mut Errors) {
        validate::update::same(&old.spec, &self.spec, &root.field("spec"), errors);
    }
}
