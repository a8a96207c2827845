//! Volumes of storage drivers, and the CSI drivers of a node.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::{ObjectKey, StringMap, is_default, names, node_label};

/// As in a CSINode.
const NODE_ID_BYTES_MAX: usize = 256;

/// A volume of a storage driver.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct CsiVolumeSource {
    /// `skep.io/local`, `skep.io/replicated`, `skep.io/nfs`, `skep.io/docker`, or the name of a CSI driver.
    pub driver: String,
    /// Name of the volume's directory or of the Docker volume, or its id at a CSI driver.
    pub volume_handle: String,
    /// True mounts it read-only.
    #[serde(skip_serializing_if = "is_default")]
    pub read_only: bool,
    /// The driver's parameters, as in a storage class.
    #[serde(skip_serializing_if = "is_default")]
    pub volume_attributes: BTreeMap<String, String>,
    /// The file system; for CSI drivers.
    #[serde(skip_serializing_if = "is_default")]
    pub fs_type: String,
    /// Credentials for attaching; for CSI drivers.
    #[serde(skip_serializing_if = "is_default")]
    pub controller_publish_secret_ref: Option<Box<SecretReference>>,
    /// Credentials for expanding; for CSI drivers.
    #[serde(skip_serializing_if = "is_default")]
    pub controller_expand_secret_ref: Option<Box<SecretReference>>,
    /// Credentials for staging on a node; for CSI drivers.
    #[serde(skip_serializing_if = "is_default")]
    pub node_stage_secret_ref: Option<Box<SecretReference>>,
    /// Credentials for mounting; for CSI drivers.
    #[serde(skip_serializing_if = "is_default")]
    pub node_publish_secret_ref: Option<Box<SecretReference>>,
    /// Credentials for expanding on a node; for CSI drivers.
    #[serde(skip_serializing_if = "is_default")]
    pub node_expand_secret_ref: Option<Box<SecretReference>>,
}

/// Refers to a secret in any namespace.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
#[cfg_attr(test, schemars(extend("x-kubernetes-map-type" = "atomic")))]
pub struct SecretReference {
    /// Its name.
    #[serde(skip_serializing_if = "is_default")]
    pub name: String,
    /// Its namespace.
    #[serde(skip_serializing_if = "is_default")]
    pub namespace: String,
}

/// A CSI driver that has registered with a node's agent.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct NodeCsiDriver {
    /// The driver's name.
    pub name: String,
    /// The node's id at the driver.
    #[serde(rename = "nodeID")]
    pub node_id: String,
    /// The labels that determine which volumes the node reaches.
    #[serde(skip_serializing_if = "is_default")]
    pub topology: BTreeMap<String, String>,
    /// The most volumes on the node; 0 for any number.
    #[serde(skip_serializing_if = "is_default")]
    pub volumes_max: i32,
}

impl CsiVolumeSource {
    /// The value of a parameter; empty if it is not set.
    pub fn attribute(&self, name: &str) -> &str {
        self.volume_attributes.get(name).map_or("", String::as_str)
    }

    /// The secrets that a node passes to the driver.
    pub fn node_secrets(&self) -> impl Iterator<Item = ObjectKey> {
        let all = [
            &self.node_stage_secret_ref,
            &self.node_publish_secret_ref,
            &self.node_expand_secret_ref,
        ];
        all.into_iter()
            .flatten()
            .map(|secret| ObjectKey::new(&secret.namespace, &secret.name))
    }
}

impl NodeCsiDriver {
    /// Why a node with these labels cannot have the driver. A driver sets only labels that the agent could, and changes none.
    pub fn problem(&self, labels: &StringMap) -> Option<String> {
        if let Some(problem) = names::csi_driver(&self.name) {
            return Some(format!("its name {problem}"));
        }
        if !(1..=NODE_ID_BYTES_MAX).contains(&self.node_id.len()) {
            return Some(format!("its node id must have 1 to {NODE_ID_BYTES_MAX} bytes"));
        }
        self.topology.iter().find_map(|(key, value)| {
            let problem = match labels.get(key) {
                Some(present) if present == value => None,
                Some(present) => Some(format!(
                    "has the value {value:?}, and the node's label {present:?}: correct or remove the label"
                )),
                None if node_label::is_ours(key) => Some("is reserved for skep".to_owned()),
                None => node_label::problem(key, value),
            };
            problem.map(|problem| format!("its topology key {key:?} {problem}"))
        })
    }
}
