//! The networks of stacks: shared names, stable addresses, and the settings that a pod's spec has no fields for.

use std::{collections::BTreeMap, net::IpAddr};

use serde::{Deserialize, Serialize};

pub use crate::marks::{ALL_PORTS, ALLOW_NETWORKS, NETWORK_LABEL, NETWORK_OPTIONS, NETWORKS, STABLE_ADDRESS};
use crate::{ObjectMeta, Service, is_default};

/// A value of [`ALL_PORTS`].
pub const BALANCED: &str = "balanced";

/// A pod joins networks of the engine only if it lists this path as a `hostPath` volume, so that whatever keeps pods from the
/// engine also keeps them from its networks.
pub const ENGINE_SOCKET: &str = "/var/run/docker.sock";

/// The settings of a pod's network namespace.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct NetworkOptions {
    /// Takes the place of `spec.hostname`, and may have dots.
    #[serde(skip_serializing_if = "is_default")]
    pub hostname: String,
    /// Appended to the host name in `/etc/hosts`.
    #[serde(skip_serializing_if = "is_default")]
    pub domain: String,
    /// Answer names outside the cluster, instead of the node's name servers.
    #[serde(skip_serializing_if = "is_default")]
    pub name_servers: Vec<IpAddr>,
    /// Networks of the node's engine, which the pod joins besides the pod network.
    #[serde(skip_serializing_if = "is_default")]
    pub engine_networks: Vec<EngineNetwork>,
}

/// A pod's place on a network of the engine, and how that network is created where it is missing.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct EngineNetwork {
    /// Its name in the engine.
    pub name: String,
    /// The pod's names there.
    #[serde(skip_serializing_if = "is_default")]
    pub aliases: Vec<String>,
    /// The pod's fixed addresses, at most one of each family.
    #[serde(skip_serializing_if = "is_default")]
    pub addresses: Vec<IpAddr>,
    /// Empty: the engine chooses.
    #[serde(skip_serializing_if = "is_default")]
    pub subnets: Vec<Subnet>,
    /// True if it leads nowhere else.
    #[serde(skip_serializing_if = "is_default")]
    pub internal: bool,
    /// The network's labels.
    #[serde(skip_serializing_if = "is_default")]
    pub labels: BTreeMap<String, String>,
}

/// An entry of Compose's `ipam.config`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Subnet {
    /// Such as `172.28.0.0/16`.
    pub cidr: String,
    /// The part for containers without a fixed address; empty: all.
    #[serde(skip_serializing_if = "is_default")]
    pub range: String,
    /// The node's address; empty: the first.
    #[serde(skip_serializing_if = "is_default")]
    pub gateway: String,
}

impl NetworkOptions {
    /// The options of a pod; the defaults without the annotation.
    ///
    /// # Errors
    /// If the annotation is malformed.
    pub fn of(pod: &ObjectMeta) -> Result<Self, String> {
        let invalid = |why: String| format!("the annotation {NETWORK_OPTIONS} is invalid: {why}");
        let text = pod.annotations.get(NETWORK_OPTIONS);
        let parsed = text.map_or(Ok(Self::default()), |text| serde_json::from_str(text));
        let options: Self = parsed.map_err(|error| invalid(error.to_string()))?;
        Self::check_hostname(&options.hostname).map_err(invalid)?;
        Self::check_hostname(&options.domain).map_err(invalid)?;
        Ok(options)
    }

    /// # Errors
    /// If the kernel or `/etc/hosts` cannot have this name.
    pub fn check_hostname(name: &str) -> Result<(), String> {
        let is_plain = |c: char| c.is_ascii_alphanumeric() || "._-".contains(c);
        if name.len() <= 64 && name.chars().all(is_plain) {
            return Ok(());
        }
        Err("a host name has up to 64 letters, digits, `.`, `_` and `-`".to_owned())
    }
}

impl Service {
    /// The entries of [`NETWORKS`].
    pub fn stack_networks(&self) -> impl Iterator<Item = &str> {
        let list = self.metadata.annotations.get(NETWORKS);
        list.into_iter().flat_map(|list| list.split(','))
    }

    /// True if it has the annotation [`ALL_PORTS`].
    pub fn has_all_ports(&self) -> bool {
        self.metadata.annotations.contains_key(ALL_PORTS)
    }
}

/// True for a network that is named after this stack. Other stacks are on it only by their own choice.
pub fn owns_network(stack: &str, network: &str) -> bool {
    network.split_once('_').is_some_and(|(owner, _)| owner == stack)
}
