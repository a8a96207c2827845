//! The predecessor of [`crate::EndpointSlice`].

use serde::{Deserialize, Serialize};

use crate::{EndpointPort, ObjectMeta, ObjectReference, is_default};

/// All endpoints of the service of the same name, for clients that do not know EndpointSlices.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct Endpoints {
    /// Name, labels and the like.
    pub metadata: ObjectMeta,
    /// Endpoints by their ports.
    #[serde(skip_serializing_if = "is_default")]
    pub subsets: Vec<EndpointSubset>,
}

/// Addresses that have the same ports.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct EndpointSubset {
    /// The addresses that take traffic.
    #[serde(skip_serializing_if = "is_default")]
    pub addresses: Vec<EndpointAddress>,
    /// The addresses that take no traffic yet, or no longer.
    #[serde(skip_serializing_if = "is_default")]
    pub not_ready_addresses: Vec<EndpointAddress>,
    /// Their ports.
    #[serde(skip_serializing_if = "is_default")]
    pub ports: Vec<EndpointPort>,
}

/// The address of an endpoint.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct EndpointAddress {
    /// The address.
    pub ip: String,
    /// The host name by which the service's name finds it.
    #[serde(skip_serializing_if = "is_default")]
    pub hostname: String,
    /// The node it is on.
    #[serde(skip_serializing_if = "is_default")]
    pub node_name: Option<String>,
    /// The object behind it.
    #[serde(skip_serializing_if = "is_default")]
    pub target_ref: Option<ObjectReference>,
}
