//! Security contexts of pods and containers.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::is_default;

/// Privileges of all containers of a pod; a container's own context wins.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct PodSecurityContext {
    /// User id of the processes; the image's where not stated.
    #[serde(skip_serializing_if = "is_default")]
    pub run_as_user: Option<i64>,
    /// Group id of the processes; the image's where not stated.
    #[serde(skip_serializing_if = "is_default")]
    pub run_as_group: Option<i64>,
    /// True refuses to start a container that would run as root.
    #[serde(skip_serializing_if = "is_default")]
    pub run_as_non_root: Option<bool>,
    /// Group that owns the pod's volumes; all processes are members.
    #[serde(skip_serializing_if = "is_default")]
    pub fs_group: Option<i64>,
    /// When the files of persistent volumes are given to `fsGroup`; Always where not stated.
    #[serde(skip_serializing_if = "is_default")]
    pub fs_group_change_policy: FsGroupChangePolicy,
    /// Additional groups of the processes.
    #[serde(skip_serializing_if = "is_default")]
    pub supplemental_groups: Vec<i64>,
    /// Restricts system calls.
    #[serde(skip_serializing_if = "is_default")]
    pub seccomp_profile: Option<SeccompProfile>,
    /// Kernel parameters of the pod's namespaces.
    #[serde(skip_serializing_if = "is_default")]
    pub sysctls: Vec<Sysctl>,
}

/// When the files of a persistent volume are given to the pod's `fsGroup`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum FsGroupChangePolicy {
    /// At every start of a pod.
    #[default]
    Always,
    /// Only if the top folder has another group or lacks its permissions.
    OnRootMismatch,
}

/// A kernel parameter.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct Sysctl {
    /// Name of the parameter, such as `net.core.somaxconn`.
    pub name: String,
    /// Its value.
    pub value: String,
}

/// Privileges of a container; wins over the pod's context.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct SecurityContext {
    /// User id of the processes.
    #[serde(skip_serializing_if = "is_default")]
    pub run_as_user: Option<i64>,
    /// Group id of the processes.
    #[serde(skip_serializing_if = "is_default")]
    pub run_as_group: Option<i64>,
    /// True refuses to start the container if it would run as root.
    #[serde(skip_serializing_if = "is_default")]
    pub run_as_non_root: Option<bool>,
    /// True mounts the root file system read-only; volumes stay writable.
    #[serde(skip_serializing_if = "is_default")]
    pub read_only_root_filesystem: bool,
    /// True gives the container all privileges of the host's root.
    #[serde(skip_serializing_if = "is_default")]
    pub privileged: bool,
    /// False prevents processes from gaining privileges (no_new_privs).
    #[serde(skip_serializing_if = "is_default")]
    pub allow_privilege_escalation: Option<bool>,
    /// Linux capabilities to add and to drop.
    #[serde(skip_serializing_if = "is_default")]
    pub capabilities: Option<Capabilities>,
    /// Restricts system calls.
    #[serde(skip_serializing_if = "is_default")]
    pub seccomp_profile: Option<SeccompProfile>,
}

/// Linux capabilities, without the prefix `CAP_`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct Capabilities {
    /// Capabilities added to the engine's default set.
    #[serde(skip_serializing_if = "is_default")]
    pub add: Vec<String>,
    /// Capabilities dropped from it; `ALL` drops every one.
    #[serde(skip_serializing_if = "is_default")]
    pub drop: Vec<String>,
}

/// Restricts system calls.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct SeccompProfile {
    /// Source of the profile.
    #[serde(rename = "type")]
    pub r#type: SeccompProfileType,
    /// For Localhost: file name of the profile, in the node's `seccomp` folder.
    #[serde(skip_serializing_if = "is_default")]
    pub localhost_profile: String,
}

/// Source of a seccomp profile.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub enum SeccompProfileType {
    /// The engine's default profile.
    #[default]
    RuntimeDefault,
    /// No restriction.
    Unconfined,
    /// A file on the node.
    Localhost,
}
