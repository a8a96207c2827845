//! Storage classes, and the drivers that they name.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::{Node, ObjectMeta, Quantity, is_default};

/// Describes how volumes are provisioned for the claims that name it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct StorageClass {
    /// Name, labels and the like.
    pub metadata: ObjectMeta,
    /// `skep.io/local`, `skep.io/replicated`, `skep.io/nfs`, `skep.io/docker`, or `kubernetes.io/no-provisioner` for volumes that are created by hand.
    pub provisioner: String,
    /// Of skep.io/local: `limit` (auto, loop, none), `path`, `iops`, `throughput`. Of skep.io/replicated: `path`, `rebuildAfter`. Of skep.io/nfs: `server`,
    /// `share`. Of skep.io/docker: `driver`, `scope` (node, cluster), `opt.NAME`.
    #[serde(skip_serializing_if = "is_default")]
    pub parameters: BTreeMap<String, String>,
    /// Reclaim policy of provisioned volumes; Delete where not stated.
    #[serde(skip_serializing_if = "is_default")]
    pub reclaim_policy: Option<ReclaimPolicy>,
    /// Mount options of provisioned volumes; for NFS, loop files and replicated volumes.
    #[serde(skip_serializing_if = "is_default")]
    pub mount_options: Vec<String>,
    /// True lets bound claims request more storage.
    #[serde(skip_serializing_if = "is_default")]
    pub allow_volume_expansion: Option<bool>,
    /// When claims are bound; where not stated, WaitForFirstConsumer for volumes that skep provisions on one node, else Immediate.
    #[serde(skip_serializing_if = "is_default")]
    pub volume_binding_mode: Option<VolumeBindingMode>,
    /// The nodes on which volumes are provisioned: one of the terms must hold. All nodes where empty.
    #[serde(skip_serializing_if = "is_default")]
    pub allowed_topologies: Vec<TopologySelectorTerm>,
}

/// When a claim is bound to a volume.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub enum VolumeBindingMode {
    /// When the claim is created.
    #[default]
    Immediate,
    /// When the first pod that uses the claim is scheduled.
    WaitForFirstConsumer,
}

/// Selects nodes: every requirement must hold.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct TopologySelectorTerm {
    /// Requirements on the node's labels.
    pub match_label_expressions: Vec<TopologySelectorLabelRequirement>,
}

/// A node label and the values that it may have.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct TopologySelectorLabelRequirement {
    /// The label's key.
    pub key: String,
    /// The allowed values.
    pub values: Vec<String>,
}

/// The storage drivers that are built into the agent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StorageDriver {
    /// A directory or a loop file on one node.
    Local,
    /// A directory of an NFS export.
    Nfs,
    /// A volume of the Docker engine, with any of its volume drivers.
    Docker,
    /// A loop file on each of two nodes, mirrored by DRBD.
    Replicated,
}

impl StorageDriver {
    /// The drivers that every node has.
    pub const BASIC: [Self; 3] = [Self::Local, Self::Nfs, Self::Docker];

    /// The parameter of replicated volumes that sets how long a node may be away before its copy is rebuilt on another.
    pub const REBUILD_AFTER: &'static str = "rebuildAfter";

    /// The name in `provisioner` and `csi.driver`.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Local => "skep.io/local",
            Self::Nfs => "skep.io/nfs",
            Self::Docker => "skep.io/docker",
            Self::Replicated => "skep.io/replicated",
        }
    }

    /// The driver of this name. The provisioner of k3s means the same as the local one.
    pub fn named(name: &str) -> Option<Self> {
        let own = Self::BASIC
            .into_iter()
            .chain([Self::Replicated])
            .find(|driver| driver.name() == name);
        own.or((name == "rancher.io/local-path").then_some(Self::Local))
    }

    /// True if only one node at a time reaches the volumes that have these parameters.
    pub fn is_node_local(self, parameters: &BTreeMap<String, String>) -> bool {
        match self {
            Self::Local | Self::Replicated => true,
            Self::Nfs => false,
            Self::Docker => parameters.get("scope").is_none_or(|scope| scope == "node"),
        }
    }

    /// True if the volumes that have these parameters are a file system in a file, whose room is reserved at once.
    pub fn is_image(self, parameters: &BTreeMap<String, String>) -> bool {
        self == Self::Replicated || parameters.get("limit").is_some_and(|limit| limit == "loop")
    }
}

/// The limits of a volume's reads, and separately of its writes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct IoLimits {
    /// Operations per second.
    pub iops: Option<i64>,
    /// Bytes per second.
    pub throughput: Option<i64>,
}

impl IoLimits {
    /// The first format with these parameters.
    pub const SINCE: u32 = 22;

    /// The limits in the parameters of a class, or the attributes of a volume; `None` if there is none.
    pub fn of(driver: StorageDriver, parameters: &BTreeMap<String, String>) -> Option<Self> {
        let rate = |name: &str| Some(parameters.get(name)?.parse::<Quantity>().ok()?.units());
        let limits = Self {
            iops: rate("iops"),
            throughput: rate("throughput"),
        };
        (driver == StorageDriver::Local && limits != Self::default()).then_some(limits)
    }
}

impl StorageClass {
    /// Annotation: `true` makes this the class of claims that name none.
    pub const IS_DEFAULT: &'static str = "storageclass.kubernetes.io/is-default-class";
    /// The provisioner of classes whose volumes are created by hand.
    pub const NO_PROVISIONER: &'static str = "kubernetes.io/no-provisioner";

    /// The driver that provisions its volumes; `None` if skep provisions none.
    pub fn driver(&self) -> Option<StorageDriver> {
        StorageDriver::named(&self.provisioner)
    }

    /// The CSI driver to which Kubernetes hands the claims of this class, if its provisioner is a former part of Kubernetes.
    pub fn migrated_to(&self) -> Option<&'static str> {
        let provisioner = self.provisioner.strip_prefix("kubernetes.io/")?;
        let mut drivers = super::migrated_source::DRIVERS.iter();
        drivers.find(|one| one.1 == provisioner).map(|one| one.2)
    }

    /// The program that provisions its volumes.
    pub fn served_by(&self) -> &str {
        self.migrated_to().unwrap_or(&self.provisioner)
    }

    /// True if it is marked as the default class.
    pub fn is_default(&self) -> bool {
        self.metadata
            .annotations
            .get(Self::IS_DEFAULT)
            .is_some_and(|value| value == "true")
    }

    /// True if `allowedTopologies` includes the node.
    pub fn allows(&self, node: &Node) -> bool {
        let holds = |wanted: &TopologySelectorLabelRequirement| {
            node.metadata
                .labels
                .get(&wanted.key)
                .is_some_and(|value| wanted.values.contains(value))
        };
        let terms = &self.allowed_topologies;
        terms.is_empty()
            || terms
                .iter()
                .any(|term| term.match_label_expressions.iter().all(holds))
    }
}

/// Whether data outlives the object that uses it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub enum ReclaimPolicy {
    /// It is kept.
    #[default]
    Retain,
    /// It is deleted.
    Delete,
    /// For persistent volumes: Kubernetes would empty the volume and offer it again. skep keeps the data.
    Recycle,
}
