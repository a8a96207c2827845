//! Persistent volumes and their sources.

use std::borrow::Cow;

use serde::{Deserialize, Serialize};

use super::migrated_source;
use crate::{
    CsiVolumeSource, ForeignPersistentSource, HostPathVolumeSource, Kind, NfsVolumeSource, Node,
    NodeCondition, NodeConditionType, NodeSelector, ObjectKey, ObjectMeta, ObjectReference, Quantity,
    ReclaimPolicy, ResourceList, StorageDriver, Time, VolumeReplication, is_default, well_known,
};

/// The name of the resource that volumes have and claims request.
pub const STORAGE: &str = "storage";

/// Storage that outlives pods; a claim binds it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct PersistentVolume {
    /// Name, labels and the like.
    pub metadata: ObjectMeta,
    /// Desired state.
    pub spec: PersistentVolumeSpec,
    /// Observed state.
    pub status: PersistentVolumeStatus,
}

/// Desired state of a persistent volume. Exactly one source is set.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct PersistentVolumeSpec {
    /// The size, as `storage`.
    pub capacity: ResourceList,
    /// The access modes that claims may request.
    pub access_modes: Vec<AccessMode>,
    /// The claim or snapshot that has the volume. Without a uid, it reserves the volume for a claim of that name.
    #[serde(skip_serializing_if = "is_default")]
    pub claim_ref: Option<ObjectReference>,
    /// Whether the data is erased with the claim; Retain where not stated.
    pub persistent_volume_reclaim_policy: ReclaimPolicy,
    /// Only claims of this class bind the volume.
    #[serde(skip_serializing_if = "is_default")]
    pub storage_class_name: String,
    /// Mount options; for NFS, loop files, replicated volumes and CSI drivers.
    #[serde(skip_serializing_if = "is_default")]
    pub mount_options: Vec<String>,
    /// Filesystem or Block.
    pub volume_mode: VolumeMode,
    /// The nodes that reach the volume; all where left out.
    #[serde(skip_serializing_if = "is_default")]
    pub node_affinity: Option<VolumeNodeAffinity>,
    /// A directory of whichever node the pod runs on.
    #[serde(skip_serializing_if = "is_default")]
    pub host_path: Option<HostPathVolumeSource>,
    /// An existing directory of the node that `nodeAffinity` selects.
    #[serde(skip_serializing_if = "is_default")]
    pub local: Option<LocalVolumeSource>,
    /// An NFS export.
    #[serde(skip_serializing_if = "is_default")]
    pub nfs: Option<NfsVolumeSource>,
    /// A volume of a storage driver.
    #[serde(skip_serializing_if = "is_default")]
    pub csi: Option<CsiVolumeSource>,
    /// The VolumeAttributesClass whose parameters the volume has.
    #[serde(skip_serializing_if = "is_default")]
    pub volume_attributes_class_name: Option<String>,
    /// A source for which skep has no driver of its own.
    #[serde(flatten)]
    pub foreign: ForeignPersistentSource,
}

/// Who may use a volume at the same time.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub enum AccessMode {
    /// The pods of one node.
    #[default]
    ReadWriteOnce,
    /// The pods of many nodes, which mean to read; the mount's `readOnly` enforces that.
    ReadOnlyMany,
    /// The pods of many nodes.
    ReadWriteMany,
    /// One pod.
    ReadWriteOncePod,
}

/// How containers see a volume.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub enum VolumeMode {
    /// As a directory.
    #[default]
    Filesystem,
    /// As a block device; for local volumes and those of CSI drivers.
    Block,
}

/// The nodes that reach a volume.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct VolumeNodeAffinity {
    /// Selects the nodes.
    pub required: NodeSelector,
}

/// An existing directory of a node.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct LocalVolumeSource {
    /// The absolute path.
    pub path: String,
    /// The file system of a block device; without effect for a directory.
    #[serde(skip_serializing_if = "is_default")]
    pub fs_type: Option<String>,
}

/// Observed state of a persistent volume.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct PersistentVolumeStatus {
    /// Whether a claim has the volume.
    pub phase: VolumePhase,
    /// Why it is in this phase.
    #[serde(skip_serializing_if = "is_default")]
    pub message: String,
    /// The life cycle of the data, for volumes that a node manages.
    #[serde(skip_serializing_if = "is_default")]
    pub data: VolumeData,
    /// The size that the node has provided.
    #[serde(skip_serializing_if = "is_default")]
    pub capacity: Option<Quantity>,
    /// How the size is enforced.
    #[serde(skip_serializing_if = "is_default")]
    pub limit: VolumeLimit,
    /// Why the node cannot provide, expand or erase the volume.
    #[serde(skip_serializing_if = "is_default")]
    pub error: String,
    /// The copies of a replicated volume.
    #[serde(skip_serializing_if = "is_default")]
    pub replication: Option<Box<VolumeReplication>>,
    /// Why it is in this phase, in CamelCase.
    #[serde(skip_serializing_if = "is_default")]
    pub reason: String,
    /// When the phase last changed.
    #[serde(skip_serializing_if = "is_default")]
    pub last_phase_transition_time: Option<Time>,
}

/// Whether a claim has a volume.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub enum VolumePhase {
    /// A claim may bind it.
    #[default]
    Available,
    /// A claim or a snapshot has it.
    Bound,
    /// Its claim is gone. No other one binds it until `claimRef` is removed.
    Released,
    /// Another program has not made it available yet.
    Pending,
    /// Another program has failed to reclaim it.
    Failed,
}

/// The life cycle of a volume's data.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub enum VolumeData {
    /// The node has not reported the volume yet.
    #[default]
    Pending,
    /// The volume exists, and is never created again.
    Provisioned,
    /// Its claim was deleted properly under the policy Delete: the node is to erase it.
    Erasing,
    /// The node has erased it.
    Erased,
}

/// How the size of a volume is enforced.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub enum VolumeLimit {
    /// It is not.
    #[default]
    None,
    /// By a project quota of the node's file system.
    Quota,
    /// By a file system of its own in a file.
    Loop,
}

impl AccessMode {
    /// Abbreviations as tables show them: `RWO,RWX`.
    pub fn abbreviate(modes: &[Self]) -> String {
        let short = modes.iter().map(|mode| match mode {
            Self::ReadWriteOnce => "RWO",
            Self::ReadOnlyMany => "ROX",
            Self::ReadWriteMany => "RWX",
            Self::ReadWriteOncePod => "RWOP",
        });
        short.collect::<Vec<_>>().join(",")
    }
}

impl PersistentVolume {
    /// The desired size.
    pub fn size(&self) -> Quantity {
        self.spec.capacity.get(STORAGE).copied().unwrap_or_default()
    }

    /// The size that pods have now: an expansion counts once the node has carried it out. For a CSI driver's, the claim reports that.
    pub fn provided_size(&self) -> Quantity {
        let reported = self.status.capacity.filter(|_| self.external().is_none());
        reported.unwrap_or_else(|| self.size())
    }

    /// The mechanism that enforces the size, as tables show it.
    pub fn enforcement(&self) -> &'static str {
        match self.status.limit {
            _ if self.external().is_some() => "CSI driver",
            VolumeLimit::None => "not enforced",
            VolumeLimit::Quota => "project quota",
            VolumeLimit::Loop => "loop file",
        }
    }

    /// Its driver and that driver's settings; `None` for other sources.
    pub fn driver(&self) -> Option<(StorageDriver, &CsiVolumeSource)> {
        let source = self.spec.csi.as_ref()?;
        Some((StorageDriver::named(&source.driver)?, source))
    }

    /// The source, if its driver is a CSI driver and not one of skep's own. A source such as `awsElasticBlockStore` is
    /// translated for its driver.
    pub fn external(&self) -> Option<Cow<'_, CsiVolumeSource>> {
        match &self.spec.csi {
            Some(source) => self.driver().is_none().then_some(Cow::Borrowed(source)),
            None => {
                let namespace = self.spec.claim_ref.as_ref().map(|claim| claim.namespace.as_str());
                migrated_source::translate(&self.metadata, &self.spec.foreign, namespace).map(Cow::Owned)
            }
        }
    }

    /// The name of the driver of [`Self::external`].
    pub fn external_driver(&self) -> Option<&str> {
        match self.external()? {
            Cow::Borrowed(source) => Some(&source.driver),
            Cow::Owned(_) => migrated_source::driver(&self.spec.foreign),
        }
    }

    /// The node that provisions, expands and erases the volume; `None` for a volume that people manage.
    pub fn manager(&self) -> Option<&str> {
        self.driver()?;
        if let Some(replication) = self.replication() {
            return Some(&replication.primary);
        }
        self.metadata
            .annotations
            .get(well_known::VOLUME_NODE)
            .map(String::as_str)
    }

    /// The copies of a replicated volume.
    pub fn replication(&self) -> Option<&VolumeReplication> {
        self.status.replication.as_deref()
    }

    /// The managing node, and the others that have a copy.
    pub fn nodes(&self) -> impl Iterator<Item = &str> {
        let manager = self.manager();
        let copies = self.replication().into_iter().flat_map(|record| &record.copies);
        let others = copies.map(|copy| copy.node.as_str());
        manager
            .into_iter()
            .chain(others.filter(move |node| Some(*node) != manager))
    }

    /// The managing node, if only that node can mount the volume.
    pub fn home(&self) -> Option<&str> {
        let (driver, source) = self.driver()?;
        self.manager()
            .filter(|_| driver.is_node_local(&source.volume_attributes))
    }

    /// The node that has the only current copy of the data, if skep manages the volume.
    pub fn only_node(&self) -> Option<&str> {
        let is_redundant = self.replication().is_some_and(VolumeReplication::is_redundant);
        self.home().filter(|_| self.is_usable() && !is_redundant)
    }

    /// True if its node affinity includes the node.
    pub fn is_reachable_from(&self, node: &Node) -> bool {
        let affinity = self.spec.node_affinity.as_ref();
        affinity.is_none_or(|affinity| {
            affinity
                .required
                .selects(&node.metadata.name, &node.metadata.labels)
        })
    }

    /// True if pods can mount it.
    pub fn is_usable(&self) -> bool {
        self.manager().is_none() || self.status.data == VolumeData::Provisioned
    }

    /// True if `claimRef` has the uid of this claim or snapshot.
    pub fn belongs_to(&self, holder: &ObjectMeta) -> bool {
        self.spec
            .claim_ref
            .as_ref()
            .is_some_and(|reference| reference.uid == holder.uid)
    }

    /// True if no claim has it or has had it; it may be reserved for a name.
    pub fn is_unclaimed(&self) -> bool {
        self.spec
            .claim_ref
            .as_ref()
            .is_none_or(|reference| reference.uid.is_empty())
    }

    /// The claim or snapshot that `claimRef` names.
    pub fn holder(&self) -> Option<(Kind, ObjectKey)> {
        let reference = self.spec.claim_ref.as_ref()?;
        let kind = Kind::from_name(&reference.kind).unwrap_or(Kind::PersistentVolumeClaim);
        Some((kind, ObjectKey::new(&reference.namespace, &reference.name)))
    }
}

impl Node {
    /// True if the node's agent has the driver, and its machine what the driver needs.
    pub fn has_driver(&self, driver: StorageDriver) -> bool {
        self.status
            .storage_drivers
            .iter()
            .any(|name| name == driver.name())
    }

    /// True if the node is ready, and its agent has storage drivers.
    pub fn serves_volumes(&self) -> bool {
        !self.status.storage_drivers.is_empty()
            && NodeCondition::is_true(&self.status.conditions, NodeConditionType::Ready)
    }
}
