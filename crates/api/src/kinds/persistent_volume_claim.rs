//! Persistent volume claims, and how pods name them.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::{
    AccessMode, Condition, LabelSelector, ObjectKey, ObjectMeta, Quantity, ResourceList, STORAGE, VolumeMode,
    is_default, well_known,
};

/// Requests a persistent volume for the pods of its namespace.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct PersistentVolumeClaim {
    /// Name, labels and the like.
    pub metadata: ObjectMeta,
    /// Desired state.
    pub spec: PersistentVolumeClaimSpec,
    /// Observed state.
    pub status: PersistentVolumeClaimStatus,
}

/// Desired state of a claim. Only the size and the attributes class may change.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct PersistentVolumeClaimSpec {
    /// The access modes that the volume must have.
    pub access_modes: Vec<AccessMode>,
    /// The least size of the volume.
    pub resources: VolumeResourceRequirements,
    /// Labels that the volume must have; nothing is provisioned for a claim with a selector.
    #[serde(skip_serializing_if = "is_default")]
    pub selector: Option<LabelSelector>,
    /// The volume: set by binding, or by hand to ask for a certain one.
    #[serde(skip_serializing_if = "is_default")]
    pub volume_name: String,
    /// The storage class; the default class where left out, none where empty.
    #[serde(skip_serializing_if = "is_default")]
    pub storage_class_name: Option<String>,
    /// Filesystem or Block.
    pub volume_mode: VolumeMode,
    /// A claim or snapshot of the same namespace whose data the new volume starts with.
    #[serde(skip_serializing_if = "is_default")]
    pub data_source: Option<VolumeDataSource>,
    /// The same as `dataSource`.
    #[serde(skip_serializing_if = "is_default")]
    pub data_source_ref: Option<VolumeDataSource>,
    /// The VolumeAttributesClass whose parameters a CSI driver is to give the volume.
    #[serde(skip_serializing_if = "is_default")]
    pub volume_attributes_class_name: Option<String>,
}

/// The size that a claim requests.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct VolumeResourceRequirements {
    /// The least size, as `storage`.
    pub requests: ResourceList,
    /// Without effect, as in Kubernetes.
    #[serde(skip_serializing_if = "is_default")]
    pub limits: ResourceList,
}

/// A claim or snapshot to copy.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct VolumeDataSource {
    /// `snapshot.storage.k8s.io` for a snapshot.
    #[serde(skip_serializing_if = "is_default")]
    pub api_group: String,
    /// PersistentVolumeClaim or VolumeSnapshot. With another kind, the claim waits for that kind's program.
    pub kind: String,
    /// Name of the claim or snapshot.
    pub name: String,
}

/// Observed state of a claim.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct PersistentVolumeClaimStatus {
    /// Whether the claim has a volume.
    pub phase: ClaimPhase,
    /// The access modes of the volume.
    #[serde(skip_serializing_if = "is_default")]
    pub access_modes: Vec<AccessMode>,
    /// The size of the volume, as `storage`.
    #[serde(skip_serializing_if = "is_default")]
    pub capacity: ResourceList,
    /// `Waiting` explains why the claim is not bound, expanded or deleted yet.
    #[serde(skip_serializing_if = "is_default")]
    #[cfg_attr(test, schemars(extend("x-kubernetes-patch-merge-key" = "type")))]
    pub conditions: Vec<Condition>,
    /// The size that a driver is expanding the volume to.
    #[serde(skip_serializing_if = "is_default")]
    pub allocated_resources: ResourceList,
    /// The progress of that expansion.
    #[serde(skip_serializing_if = "is_default")]
    pub allocated_resource_statuses: BTreeMap<String, String>,
    /// The VolumeAttributesClass that is in effect.
    #[serde(skip_serializing_if = "is_default")]
    pub current_volume_attributes_class_name: Option<String>,
    /// The progress of a change of that class.
    #[serde(skip_serializing_if = "is_default")]
    pub modify_volume_status: Option<ModifyVolumeStatus>,
}

/// The progress of a change of a volume's attributes class, as the driver's resizer reports it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct ModifyVolumeStatus {
    /// The new class.
    #[serde(skip_serializing_if = "is_default")]
    pub target_volume_attributes_class_name: String,
    /// Pending, InProgress or Infeasible.
    pub status: String,
}

/// Whether a claim has a volume.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub enum ClaimPhase {
    /// Not yet.
    #[default]
    Pending,
    /// Pods can use it.
    Bound,
    /// Its volume has been removed.
    Lost,
}

/// Template for claims.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct PersistentVolumeClaimTemplate {
    /// Labels and annotations of the claims; in a stateful set also the name that volume mounts refer to.
    #[serde(skip_serializing_if = "is_default")]
    pub metadata: ObjectMeta,
    /// Desired state of the claims.
    pub spec: PersistentVolumeClaimSpec,
}

/// The volume of a claim.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct PersistentVolumeClaimVolumeSource {
    /// Name of a claim in the pod's namespace.
    pub claim_name: String,
    /// True makes all mounts of the volume read-only.
    #[serde(skip_serializing_if = "is_default")]
    pub read_only: bool,
}

/// A claim named `POD-VOLUME` that is created and deleted with the pod.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct EphemeralVolumeSource {
    /// Template for the claim.
    pub volume_claim_template: PersistentVolumeClaimTemplate,
}

impl PersistentVolumeClaimSpec {
    /// The requested size.
    pub fn size(&self) -> Quantity {
        self.resources.requests.get(STORAGE).copied().unwrap_or_default()
    }

    /// The name of the VolumeAttributesClass, if there is one.
    pub fn attributes_class(&self) -> Option<&str> {
        self.volume_attributes_class_name
            .as_deref()
            .filter(|name| !name.is_empty())
    }

    /// The name of the storage class; empty if there is none.
    pub fn class(&self) -> &str {
        self.storage_class_name.as_deref().unwrap_or_default()
    }
}

impl PersistentVolumeClaim {
    /// The condition that explains why the claim is not bound, expanded or deleted yet.
    pub const WAITING: &'static str = "Waiting";

    /// The condition with which a CSI driver's resizer leaves the rest of an expansion to the node.
    pub const RESIZE_PENDING: &'static str = "FileSystemResizePending";

    /// True if the claim has [`Self::RESIZE_PENDING`].
    pub fn awaits_node_expansion(&self) -> bool {
        Condition::find(&self.status.conditions, Self::RESIZE_PENDING).is_some()
    }

    /// The attributes classes that the claim asks for, has, or is changing to.
    pub fn attributes_classes(&self) -> impl Iterator<Item = &str> {
        let change = self.status.modify_volume_status.as_ref();
        let names = [
            self.spec.attributes_class(),
            self.status.current_volume_attributes_class_name.as_deref(),
            change.map(|change| change.target_volume_attributes_class_name.as_str()),
        ];
        names.into_iter().flatten().filter(|name| !name.is_empty())
    }

    /// The message of [`Self::WAITING`].
    pub fn waits_for(&self) -> Option<&str> {
        Condition::find(&self.status.conditions, Self::WAITING).map(|condition| condition.message.as_str())
    }

    /// The volume that the claim has given up last.
    pub fn abandoned(&self) -> Option<&str> {
        self.metadata
            .annotations
            .get(well_known::ABANDONED_VOLUME)
            .map(String::as_str)
    }

    /// True until `skep volume move` has ended. Pods may still use the volume that the claim has given up.
    pub fn is_moving(&self) -> bool {
        self.metadata.annotations.contains_key(well_known::MOVING_FROM)
    }

    /// Keeps the class and the volume of the stored claim, where this new version leaves them out.
    pub fn keep_binding(&mut self, live: &Self) {
        if self.spec.storage_class_name.is_none() {
            self.spec
                .storage_class_name
                .clone_from(&live.spec.storage_class_name);
        }
        if self.spec.volume_name.is_empty() && self.abandoned() != Some(&live.spec.volume_name) {
            self.spec.volume_name.clone_from(&live.spec.volume_name);
        }
    }
}

impl PersistentVolumeClaimTemplate {
    /// A new claim with this namespace and name.
    pub fn claim(&self, key: ObjectKey) -> PersistentVolumeClaim {
        PersistentVolumeClaim {
            metadata: ObjectMeta {
                namespace: key.namespace,
                name: key.name,
                labels: self.metadata.labels.clone(),
                annotations: self.metadata.annotations.clone(),
                ..ObjectMeta::default()
            },
            spec: self.spec.clone(),
            ..PersistentVolumeClaim::default()
        }
    }
}
