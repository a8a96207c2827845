//! Typed views of the stored kinds of CSI, and the names that Kubernetes derives for a driver's volumes.

use std::collections::BTreeMap;

use serde::{Deserialize, de::DeserializeOwned};
use sha2::{Digest, Sha256};

use crate::marks;
use crate::{CsiVolumeSource, Kind, Object, ObjectKey};

/// The first format in which nodes report CSI drivers, and which has VolumeSnapshotContent.
pub const SINCE: u32 = 15;

/// The beginning of a CSI volume's name in the status of a node.
pub const UNIQUE_PREFIX: &str = "kubernetes.io/csi/";

/// The spec of a CSIDriver.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct DriverSpec {
    /// A volume is mounted only once its VolumeAttachment is marked as attached.
    pub attach_required: bool,
    /// The driver receives the pod's identity.
    pub pod_info_on_mount: bool,
    /// CSIStorageCapacities limit the nodes for new volumes.
    pub storage_capacity: bool,
    /// Mounted volumes are published again from time to time.
    pub requires_republish: bool,
    /// Which volumes are given to a pod's `fsGroup`.
    pub fs_group_policy: FsGroupPolicy,
    /// The lifecycle modes that the driver supports.
    pub volume_lifecycle_modes: Vec<Lifecycle>,
    /// The tokens of the pod's service account that the driver gets.
    pub token_requests: Vec<DriverToken>,
    /// The tokens are among the request's secrets, and not in its volume context.
    pub service_account_token_in_secrets: bool,
    /// How often a node asks the driver again for the most volumes that it can have.
    pub node_allocatable_update_period_seconds: Option<u64>,
}

/// Which volumes of a driver are given to a pod's `fsGroup`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
pub enum FsGroupPolicy {
    /// Volumes of one node that state a file system.
    #[serde(rename = "ReadWriteOnceWithFSType")]
    ReadWriteOnceWithFsType,
    /// All.
    File,
    /// None.
    None,
}

/// A value of `volumeLifecycleModes`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
pub enum Lifecycle {
    /// Through a claim.
    Persistent,
    /// Inline, in its own spec.
    Ephemeral,
}

/// A token that a driver asks for.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct DriverToken {
    /// Empty for the API's own.
    pub audience: String,
    /// The lifetime; an hour if not set.
    pub expiration_seconds: Option<i64>,
}

/// A VolumeAttachment.
#[derive(Clone, Copy, Debug)]
pub struct Attachment<'a>(pub &'a Object);

/// The status of a VolumeAttachment, which the driver's attacher writes.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct AttachmentStatus {
    /// The node reaches the volume.
    pub attached: bool,
    /// The publish context for the node's calls.
    pub attachment_metadata: BTreeMap<String, String>,
}

/// A driver in a CSINode.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub struct ListedDriver {
    /// The driver's name.
    pub name: String,
    allocatable: BTreeMap<String, Option<usize>>,
}

impl Default for DriverSpec {
    fn default() -> Self {
        Self {
            attach_required: true,
            pod_info_on_mount: false,
            storage_capacity: false,
            requires_republish: false,
            fs_group_policy: FsGroupPolicy::ReadWriteOnceWithFsType,
            volume_lifecycle_modes: vec![Lifecycle::Persistent],
            token_requests: Vec::new(),
            service_account_token_in_secrets: false,
            node_allocatable_update_period_seconds: None,
        }
    }
}

impl DriverSpec {
    /// A driver without a CSIDriver has the defaults.
    pub fn of(driver: Option<&Object>) -> Self {
        driver.map_or_default(|driver| part(driver, "spec"))
    }
}

impl<'a> Attachment<'a> {
    /// Annotation of the attachments that skep manages: the [unique name](CsiVolumeSource::unique_name) of the volume.
    pub const VOLUME: &'static str = marks::ATTACHED_VOLUME;

    /// `None` for other kinds.
    pub fn of(object: &'a Object) -> Option<Self> {
        (object.kind() == Kind::VolumeAttachment).then_some(Self(object))
    }

    /// The name of the node.
    pub fn node(self) -> String {
        part(self.0, "spec.nodeName")
    }

    /// The unique name of the volume; `None` for an attachment that another program has created.
    pub fn unique_name(self) -> Option<&'a str> {
        self.0.meta().annotations.get(Self::VOLUME).map(String::as_str)
    }

    /// The attacher's result.
    pub fn status(self) -> AttachmentStatus {
        part(self.0, "status")
    }

    /// The attacher's last error; empty if there is none.
    pub fn error(self) -> String {
        if self.0.meta().is_deleting() {
            part(self.0, "status.detachError.message")
        } else {
            part(self.0, "status.attachError.message")
        }
    }
}

impl ListedDriver {
    /// The drivers of a CSINode.
    pub fn all(node: &Object) -> Vec<Self> {
        part(node, "spec.drivers")
    }

    /// The most volumes that the node can have.
    pub fn volumes_max(&self) -> Option<usize> {
        self.allocatable.get("count").copied().flatten()
    }
}

impl CsiVolumeSource {
    /// The name in `volumesInUse` and `volumesAttached` of a node.
    pub fn unique_name(&self) -> String {
        format!("{UNIQUE_PREFIX}{}^{}", self.driver, self.volume_handle)
    }

    /// The key of its VolumeAttachment for a node.
    pub fn attachment(&self, node: &str) -> ObjectKey {
        ObjectKey::cluster(format!(
            "csi-{}",
            digest(&[&self.volume_handle, &self.driver, node])
        ))
    }
}

/// The SHA-256 of the joined parts, in hexadecimal.
pub fn digest(parts: &[&str]) -> String {
    let bytes = Sha256::digest(parts.concat());
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}

/// The field at a dotted path of an object that is kept as JSON; the default if it is missing or of another type.
pub fn part<T: DeserializeOwned + Default>(object: &Object, path: &str) -> T {
    let Object::Custom(object) = object else {
        return T::default();
    };
    let value = object.field(path).and_then(|value| T::deserialize(value).ok());
    value.unwrap_or_default()
}
