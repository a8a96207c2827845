//! A pod's storage: its mounts, its claims, and the data that ties it to a node.

use std::collections::BTreeMap;

use serde_json::{Value as Json, json};
use skep_api::stack::{Device, EngineNetwork};

use super::fields::hash;
use crate::Site;

/// Data that only one node has.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Data {
    pub(super) location: DataLocation,
    /// That node, if it is known.
    pub(super) node: Option<String>,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum DataLocation {
    /// A claim whose volume is on one node.
    Claim(String),
    /// A claim that is another volume on each node.
    PerNode(String),
    /// An absolute path.
    Path(String),
    /// A port at a single address, such as 127.0.0.1.
    Address(String),
    /// A network of the engine.
    Network(String),
    /// A device file.
    Device(String),
}

impl DataLocation {
    pub(super) fn describe(&self) -> String {
        match self {
            Self::Claim(name) | Self::PerNode(name) => format!("volume {name}"),
            Self::Path(text) | Self::Address(text) | Self::Device(text) => text.clone(),
            Self::Network(name) => format!("network {name}"),
        }
    }
}

/// The claim for a volume.
#[derive(Clone)]
pub(super) struct Claim {
    pub(super) name: String,
    /// True if the data is on one node.
    pub(super) is_local: bool,
    /// Set unless all nodes reach the same data.
    pub(super) data: Option<Data>,
}

impl Claim {
    /// A claim on one node: that of its volume if it has one, else `node`.
    pub(super) fn local(site: &Site, name: String, node: Option<&str>) -> Self {
        let known = site.claims.get(&name).and_then(|claim| claim.node.as_deref());
        let data = Data {
            location: DataLocation::Claim(name.clone()),
            node: known.or(node).map(str::to_owned),
        };
        Self {
            name,
            is_local: true,
            data: Some(data),
        }
    }
}

/// The volumes of a pod and the mounts of its container.
#[derive(Default)]
pub(super) struct Mounts {
    /// By name.
    pub(super) volumes: BTreeMap<String, Json>,
    pub(super) by_target: BTreeMap<String, Json>,
    /// True if the container writes to a named volume that lives on one node.
    pub(super) writes_local_volume: bool,
    /// The claims, paths and addresses that tie the container to one node.
    pub(super) data: Vec<Data>,
    pub(super) devices: Vec<Device>,
    pub(super) engine_networks: Vec<EngineNetwork>,
}

impl Mounts {
    /// Lists a path without mounting it. The agent requires that for a device or the engine's networks.
    pub(super) fn grant(&mut self, path: &str) {
        let name = format!("access-{}", hash(&path.into()));
        self.volumes
            .insert(name.clone(), json!({"name": name, "hostPath": {"path": path}}));
    }
}
