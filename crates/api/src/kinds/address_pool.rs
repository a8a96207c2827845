//! Addresses for load balancers.

use serde::{Deserialize, Serialize};

use crate::{LabelSelector, ObjectMeta, is_default};

/// Addresses of the local network that services of type LoadBalancer get. One node at a time answers for each.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct AddressPool {
    /// Name, labels and the like.
    pub metadata: ObjectMeta,
    /// Desired state.
    pub spec: AddressPoolSpec,
    /// Observed state.
    #[serde(skip_serializing_if = "is_default")]
    pub status: AddressPoolStatus,
}

/// Desired state of an address pool.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct AddressPoolSpec {
    /// Addresses, ranges such as `192.168.1.200-192.168.1.220`, and blocks such as `192.168.1.224/28`; nothing else may use them.
    pub addresses: Vec<String>,
    /// False where only services get one that ask for it or for the pool; true where not stated.
    pub auto_assign: bool,
    /// The nodes that may answer for its addresses; all where left out.
    #[serde(skip_serializing_if = "is_default")]
    pub node_selector: Option<LabelSelector>,
    /// The services that may have its addresses; all where left out. Pools that state it are used first.
    #[serde(skip_serializing_if = "is_default")]
    pub service_allocation: Option<ServiceAllocation>,
}

/// Reserves an address pool for some services.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct ServiceAllocation {
    /// Of several pools for a service, the one with the lowest number is used first, and one without a number last.
    #[serde(skip_serializing_if = "is_default")]
    pub priority: i32,
    /// The namespaces of the services, besides those of `namespaceSelectors`; all where both are left out.
    #[serde(skip_serializing_if = "is_default")]
    pub namespaces: Vec<String>,
    /// Further namespaces: those that one of these selects.
    #[serde(skip_serializing_if = "is_default")]
    pub namespace_selectors: Vec<LabelSelector>,
    /// Within the namespaces, the services that one of these selects; all where left out.
    #[serde(skip_serializing_if = "is_default")]
    pub service_selectors: Vec<LabelSelector>,
}

impl Default for AddressPoolSpec {
    fn default() -> Self {
        Self {
            addresses: Vec::new(),
            auto_assign: true,
            node_selector: None,
            service_allocation: None,
        }
    }
}

/// Observed state of an address pool.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct AddressPoolStatus {
    /// Addresses that services have.
    pub assigned: i32,
    /// Addresses that are left.
    pub free: i32,
}
