//! Volumes and their sources.

use serde::{Deserialize, Serialize};

use crate::{
    EphemeralVolumeSource, ForeignSource, HostPathVolumeSource, ImagePullPolicy, NfsVolumeSource,
    PersistentVolumeClaimVolumeSource, Quantity, is_default, open_enum::open_enum,
};

/// Files that the pod's containers can mount. Exactly one source is set.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct Volume {
    /// Name within the pod.
    pub name: String,
    /// The keys of a config map as files.
    #[serde(skip_serializing_if = "is_default")]
    pub config_map: Option<ConfigMapVolumeSource>,
    /// The keys of a secret as files, in memory only.
    #[serde(skip_serializing_if = "is_default")]
    pub secret: Option<SecretVolumeSource>,
    /// An empty directory that is deleted with the pod.
    #[serde(skip_serializing_if = "is_default")]
    pub empty_dir: Option<EmptyDirVolumeSource>,
    /// A file or directory of the node.
    #[serde(skip_serializing_if = "is_default")]
    pub host_path: Option<HostPathVolumeSource>,
    /// Several sources in one directory.
    #[serde(skip_serializing_if = "is_default")]
    pub projected: Option<ProjectedVolumeSource>,
    /// Fields of the pod as files.
    #[serde(skip_serializing_if = "is_default", rename = "downwardAPI")]
    pub downward_api: Option<DownwardApiVolumeSource>,
    /// The volume of a claim.
    #[serde(skip_serializing_if = "is_default")]
    pub persistent_volume_claim: Option<PersistentVolumeClaimVolumeSource>,
    /// A claim that is created and deleted with the pod.
    #[serde(skip_serializing_if = "is_default")]
    pub ephemeral: Option<Box<EphemeralVolumeSource>>,
    /// An NFS export.
    #[serde(skip_serializing_if = "is_default")]
    pub nfs: Option<NfsVolumeSource>,
    /// The files of an image, read-only.
    #[serde(skip_serializing_if = "is_default")]
    pub image: Option<ImageVolumeSource>,
    /// A source for which skep has no driver.
    #[serde(flatten)]
    pub foreign: ForeignSource,
}

/// The keys of a config map as files.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct ConfigMapVolumeSource {
    /// Name of the config map.
    pub name: String,
    /// Keys and their paths; all keys where empty.
    #[serde(skip_serializing_if = "is_default")]
    pub items: Vec<KeyToPath>,
    /// Permission bits of the files; 0644 where not stated.
    pub default_mode: i32,
    /// True where the config map or its keys may be missing.
    #[serde(skip_serializing_if = "is_default")]
    pub optional: Option<bool>,
}

impl Default for ConfigMapVolumeSource {
    fn default() -> Self {
        Self {
            name: String::new(),
            items: Vec::new(),
            default_mode: 0o644,
            optional: None,
        }
    }
}

/// The keys of a secret as files, in memory only.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct SecretVolumeSource {
    /// Name of the secret.
    pub secret_name: String,
    /// Keys and their paths; all keys where empty.
    #[serde(skip_serializing_if = "is_default")]
    pub items: Vec<KeyToPath>,
    /// Permission bits of the files; 0644 where not stated.
    pub default_mode: i32,
    /// True where the secret or its keys may be missing.
    #[serde(skip_serializing_if = "is_default")]
    pub optional: Option<bool>,
}

impl Default for SecretVolumeSource {
    fn default() -> Self {
        Self {
            secret_name: String::new(),
            items: Vec::new(),
            default_mode: 0o644,
            optional: None,
        }
    }
}

/// Path of a key's file in a volume.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct KeyToPath {
    /// The key.
    pub key: String,
    /// Path below the mount; relative, without `..`.
    pub path: String,
    /// Permission bits of the file; the volume's where not stated.
    #[serde(skip_serializing_if = "is_default")]
    pub mode: Option<i32>,
}

/// An empty directory that is deleted with the pod.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct EmptyDirVolumeSource {
    /// Empty for the node's disk, or `Memory`.
    #[serde(skip_serializing_if = "is_default")]
    pub medium: StorageMedium,
    /// Most that the directory may hold; for Memory the size of the file system.
    #[serde(skip_serializing_if = "is_default")]
    pub size_limit: Option<Quantity>,
}

open_enum! {
    /// Storage medium of a directory.
    StorageMedium {
        /// The node's disk.
        Disk = "",
        /// The node's memory (tmpfs).
        Memory = "Memory",
    }
}

/// The files of an image.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct ImageVolumeSource {
    /// The image.
    #[serde(skip_serializing_if = "is_default")]
    pub reference: String,
    /// When it is pulled; as for a container where not stated.
    #[serde(skip_serializing_if = "is_default")]
    pub pull_policy: Option<ImagePullPolicy>,
}

/// Several sources in one directory.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct ProjectedVolumeSource {
    /// The sources; their paths may not overlap.
    pub sources: Vec<VolumeProjection>,
    /// Permission bits of the files; 0644 where not stated.
    pub default_mode: i32,
}

impl Default for ProjectedVolumeSource {
    fn default() -> Self {
        Self {
            sources: Vec::new(),
            default_mode: 0o644,
        }
    }
}

/// One source of a projected volume. Exactly one field is set.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct VolumeProjection {
    /// Keys of a config map.
    #[serde(skip_serializing_if = "is_default")]
    pub config_map: Option<ConfigMapProjection>,
    /// Keys of a secret.
    #[serde(skip_serializing_if = "is_default")]
    pub secret: Option<SecretProjection>,
    /// Fields of the pod.
    #[serde(skip_serializing_if = "is_default", rename = "downwardAPI")]
    pub downward_api: Option<DownwardApiProjection>,
    /// A token of the pod's service account.
    #[serde(skip_serializing_if = "is_default")]
    pub service_account_token: Option<ServiceAccountTokenProjection>,
}

/// A token of the pod's service account. It is replaced before it expires, and is invalid once the pod is gone.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct ServiceAccountTokenProjection {
    /// The intended recipient; the cluster's API where not stated.
    #[serde(skip_serializing_if = "is_default")]
    pub audience: String,
    /// Lifetime of each token, at least 600; 3600 where not stated.
    pub expiration_seconds: i64,
    /// Path below the mount; relative, without `..`.
    pub path: String,
}

impl Default for ServiceAccountTokenProjection {
    fn default() -> Self {
        Self {
            audience: String::new(),
            expiration_seconds: 3600,
            path: String::new(),
        }
    }
}

/// Keys of a config map.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct ConfigMapProjection {
    /// Name of the config map.
    pub name: String,
    /// Keys and their paths; all keys where empty.
    #[serde(skip_serializing_if = "is_default")]
    pub items: Vec<KeyToPath>,
    /// True where the config map or its keys may be missing.
    #[serde(skip_serializing_if = "is_default")]
    pub optional: Option<bool>,
}

/// Keys of a secret.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct SecretProjection {
    /// Name of the secret.
    pub name: String,
    /// Keys and their paths; all keys where empty.
    #[serde(skip_serializing_if = "is_default")]
    pub items: Vec<KeyToPath>,
    /// True where the secret or its keys may be missing.
    #[serde(skip_serializing_if = "is_default")]
    pub optional: Option<bool>,
}

/// Fields of the pod as files.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct DownwardApiProjection {
    /// The files.
    #[serde(skip_serializing_if = "is_default")]
    pub items: Vec<DownwardApiVolumeFile>,
}

/// Fields of the pod as files.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct DownwardApiVolumeSource {
    /// The files.
    #[serde(skip_serializing_if = "is_default")]
    pub items: Vec<DownwardApiVolumeFile>,
    /// Permission bits of the files; 0644 where not stated.
    pub default_mode: i32,
}

impl Default for DownwardApiVolumeSource {
    fn default() -> Self {
        Self {
            items: Vec::new(),
            default_mode: 0o644,
        }
    }
}

/// A file that contains a field of the pod. Exactly one of `fieldRef` and `resourceFieldRef` is set.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct DownwardApiVolumeFile {
    /// Path below the mount; relative, without `..`.
    pub path: String,
    /// A field of the pod; metadata only.
    #[serde(skip_serializing_if = "is_default")]
    pub field_ref: Option<ObjectFieldSelector>,
    /// A container's request or limit.
    #[serde(skip_serializing_if = "is_default")]
    pub resource_field_ref: Option<ResourceFieldSelector>,
    /// Permission bits of the file; the volume's where not stated.
    #[serde(skip_serializing_if = "is_default")]
    pub mode: Option<i32>,
}

/// A field of the pod.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
#[cfg_attr(test, schemars(extend("x-kubernetes-map-type" = "atomic")))]
pub struct ObjectFieldSelector {
    /// `v1`.
    #[serde(skip_serializing_if = "is_default")]
    pub api_version: String,
    /// `metadata.name`, `metadata.labels['key']`, `status.podIP`, …
    pub field_path: String,
}

/// A container's request or limit.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
#[cfg_attr(test, schemars(extend("x-kubernetes-map-type" = "atomic")))]
pub struct ResourceFieldSelector {
    /// Name of the container; the one that refers to it where not stated.
    #[serde(skip_serializing_if = "is_default")]
    pub container_name: String,
    /// `limits.cpu`, `requests.memory`, …
    pub resource: String,
    /// Unit of the value, 1 where not stated; the result is rounded up.
    #[serde(skip_serializing_if = "is_default")]
    pub divisor: Option<Quantity>,
}

/// Mounts a volume into a container.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct VolumeMount {
    /// The volume's name.
    pub name: String,
    /// Path in the container.
    pub mount_path: String,
    /// Path within the volume to mount; relative, without `..`.
    #[serde(skip_serializing_if = "is_default")]
    pub sub_path: String,
    /// As `subPath`, and in its place, with `$(VAR)` replaced by the container's variables.
    #[serde(skip_serializing_if = "is_default")]
    pub sub_path_expr: String,
    /// True mounts the volume read-only.
    #[serde(skip_serializing_if = "is_default")]
    pub read_only: bool,
    /// Whether mounts made later on one side become visible on the other.
    #[serde(skip_serializing_if = "is_default")]
    pub mount_propagation: Option<MountPropagation>,
    /// Whether `readOnly` also holds for the mounts below the volume; Disabled where not stated.
    #[serde(skip_serializing_if = "is_default")]
    pub recursive_read_only: Option<RecursiveReadOnly>,
}

/// Whether mounts made later on one side become visible on the other.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub enum MountPropagation {
    /// Neither side sees the other's mounts.
    #[default]
    None,
    /// The container sees the host's mounts.
    HostToContainer,
    /// Both sides see each other's mounts; for privileged containers only.
    Bidirectional,
}

/// Whether `readOnly` also holds for the mounts below a volume.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub enum RecursiveReadOnly {
    /// It does not.
    #[default]
    Disabled,
    /// It does where the node can do that.
    IfPossible,
    /// It does, or the container does not start.
    Enabled,
}
