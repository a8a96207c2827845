//! The tunnels between nodes, as annotations describe them: each Node has its [`Tunnels`], and the cluster its [`Encryption`].

mod encryption;
mod key;

use std::{collections::BTreeMap, net::IpAddr};

use serde::{Deserialize, Serialize};

pub use self::{
    encryption::{Encryption, Generation},
    key::{Listener, WireguardKey},
};
use crate::marks;
pub use crate::marks::PUBLIC_ADDRESS;
use crate::{ConditionStatus, Node, NodeCondition, NodeConditionType, well_known::POD_NETWORK};

/// The UDP port of VXLAN.
pub const VXLAN_PORT: u16 = 8472;

/// The UDP ports of WireGuard: a node has two devices while keys are rotated.
pub const WIREGUARD_PORTS: [u16; 2] = [7446, 7447];

/// An agent's report of its node's tunnels. A node with a report sends VXLAN from its internal IP; agents of earlier releases
/// report nothing, and leave the choice of the source address to the kernel.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Tunnels {
    /// The node's WireGuard devices.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub wireguard: BTreeMap<Generation, Listener>,
    /// The generation that carries the node's packets to all other nodes; `None` while some go in plain text.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub sends: Option<Generation>,
    /// True if the node refuses plain text.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub enforced: bool,
    /// Why the node does not reach the wanted state, and what to do.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub problem: String,
    /// The [prefix](crate::Ipv6Prefix) that the node has followed; empty while the cluster has none.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub ipv6: String,
    /// True if the node has followed the cluster into having [no IPv4](crate::PrimaryFamily).
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub ipv6_only: bool,
    /// Why the node's pods cannot have IPv6, and what to do.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub no_ipv6: String,
}

impl Tunnels {
    /// The Node annotation that holds the report as JSON. An agent that has just started sends it empty: the stored one stays.
    pub const ANNOTATION: &str = marks::TUNNELS;

    /// The report of a node; `None` if it has no valid one.
    pub fn of(node: &Node) -> Option<Self> {
        serde_json::from_str(node.metadata.annotations.get(Self::ANNOTATION)?).ok()
    }

    /// The value of the annotation.
    pub fn to_annotation(&self) -> String {
        serde_json::to_string(self).unwrap_or_default()
    }
}

/// The address in [`PUBLIC_ADDRESS`].
pub fn public_address(node: &Node) -> Option<IpAddr> {
    node.metadata.annotations.get(PUBLIC_ADDRESS)?.parse().ok()
}

/// True if changes of the tunnels wait for this node: it is on skep's pod network, and is not lost.
pub fn is_awaited(node: &Node) -> bool {
    let ready = NodeCondition::find(&node.status.conditions, NodeConditionType::Ready);
    !node.metadata.annotations.contains_key(POD_NETWORK)
        && ready.is_none_or(|ready| ready.status != ConditionStatus::Unknown)
}
