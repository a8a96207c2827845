//! Snapshots of volumes. The data of each is a persistent volume, or with a CSI driver a VolumeSnapshotContent.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::{ObjectMeta, Quantity, ReclaimPolicy, StorageDriver, Time, is_default};

/// A copy of a claim's volume at one moment.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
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
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct VolumeSnapshotSpec {
    /// The claim to copy, or an existing copy.
    pub source: VolumeSnapshotSource,
    /// The snapshot class; where left out, the default class, or else the deletion policy Delete.
    #[serde(skip_serializing_if = "is_default")]
    pub volume_snapshot_class_name: String,
}

/// The origin of a snapshot. Exactly one field is set.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct VolumeSnapshotSource {
    /// Name of a claim in the same namespace.
    #[serde(skip_serializing_if = "is_default")]
    pub persistent_volume_claim_name: String,
    /// Name of a VolumeSnapshotContent for a snapshot that a CSI driver has already.
    #[serde(skip_serializing_if = "is_default")]
    pub volume_snapshot_content_name: String,
}

/// Observed state of a snapshot.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct VolumeSnapshotStatus {
    /// True once claims can start from it.
    pub ready_to_use: bool,
    /// The VolumeSnapshotContent that stands for the copy.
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
    /// The group of which snapshot-controller has taken it.
    #[serde(skip_serializing_if = "is_default")]
    pub volume_group_snapshot_name: String,
}

/// Why a snapshot is not ready.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct VolumeSnapshotError {
    /// The cause, for people.
    pub message: String,
    /// When snapshot-controller has met the error.
    #[serde(skip_serializing_if = "is_default")]
    pub time: Option<Time>,
}

/// Specifies whether the data of snapshots is erased with them.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct VolumeSnapshotClass {
    /// Name, labels and the like.
    pub metadata: ObjectMeta,
    /// `skep.io/local`, or the name of a CSI driver.
    pub driver: String,
    /// Settings of a CSI driver; skep's has none.
    #[serde(skip_serializing_if = "is_default")]
    pub parameters: BTreeMap<String, String>,
    /// Retain leaves the copy behind as a released volume.
    pub deletion_policy: ReclaimPolicy,
}

impl VolumeSnapshotClass {
    /// Annotation: `true` makes this the class of snapshots that name none.
    pub const IS_DEFAULT: &'static str = "snapshot.storage.kubernetes.io/is-default-class";

    /// True if it has [`Self::IS_DEFAULT`].
    pub fn is_default(&self) -> bool {
        self.metadata
            .annotations
            .get(Self::IS_DEFAULT)
            .is_some_and(|value| value == "true")
    }

    /// True if its driver is one of those in skep that take snapshots.
    pub fn is_built_in(&self) -> bool {
        matches!(
            StorageDriver::named(&self.driver),
            Some(StorageDriver::Local | StorageDriver::Replicated)
        )
    }
}
