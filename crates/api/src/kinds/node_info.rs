//! Versions and identifiers of a node's machine.

use serde::{Deserialize, Serialize};

use crate::is_default;

/// Versions and identifiers of a machine.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct NodeSystemInfo {
    /// The content of `/etc/machine-id`.
    #[serde(skip_serializing_if = "is_default", rename = "machineID")]
    pub machine_id: String,
    /// The UUID in the machine's firmware.
    #[serde(skip_serializing_if = "is_default", rename = "systemUUID")]
    pub system_uuid: String,
    /// Changes with each boot.
    #[serde(skip_serializing_if = "is_default", rename = "bootID")]
    pub boot_id: String,
    /// The kernel's release, as `uname -r` prints it.
    #[serde(skip_serializing_if = "is_default")]
    pub kernel_version: String,
    /// The distribution's name and version.
    #[serde(skip_serializing_if = "is_default")]
    pub os_image: String,
    /// The engine and its version, such as `docker://20.10.24`.
    #[serde(skip_serializing_if = "is_default")]
    pub container_runtime_version: String,
    /// The version of the node's skep agent.
    #[serde(skip_serializing_if = "is_default")]
    pub kubelet_version: String,
    /// `linux`.
    #[serde(skip_serializing_if = "is_default")]
    pub operating_system: String,
    /// `amd64`, `arm64`, …
    #[serde(skip_serializing_if = "is_default")]
    pub architecture: String,
    /// The machine's id at its provider (`skep agent --provider-id`).
    #[serde(skip_serializing_if = "is_default", rename = "providerID")]
    pub provider_id: String,
    /// The MAC address that wakes the machine; only if its agent may power it off (`skep agent --power-off-command`).
    #[serde(skip_serializing_if = "is_default")]
    pub wake_on_lan_address: String,
    /// Empty, as in Kubernetes.
    #[serde(skip_serializing_if = "is_default")]
    pub kube_proxy_version: String,
    /// The machine's swap space.
    #[serde(skip_serializing_if = "is_default")]
    pub swap: Option<NodeSwapStatus>,
}

/// Swap space.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct NodeSwapStatus {
    /// Total swap space of the node in bytes.
    #[serde(skip_serializing_if = "is_default")]
    pub capacity: Option<i64>,
}
