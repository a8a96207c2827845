//! Endpoints of services.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::{ObjectMeta, ObjectReference, Protocol, is_default};

/// Some of the endpoints of a service. The label `kubernetes.io/service-name` names the service, which may have several.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct EndpointSlice {
    /// Name, labels and the like.
    pub metadata: ObjectMeta,
    /// The kind of address that its endpoints have; it may not change.
    pub address_type: AddressType,
    /// The endpoints, at most 1000.
    pub endpoints: Vec<Endpoint>,
    /// The ports that every endpoint has, at most 100.
    #[serde(skip_serializing_if = "is_default")]
    pub ports: Vec<EndpointPort>,
}

/// A kind of address.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub enum AddressType {
    /// IPv4 addresses.
    #[default]
    IPv4,
    /// IPv6 addresses.
    IPv6,
    /// DNS names.
    FQDN,
}

/// Something that takes a service's traffic, mostly a pod.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct Endpoint {
    /// Its addresses; the first one is used.
    pub addresses: Vec<String>,
    /// Whether it takes traffic.
    #[serde(skip_serializing_if = "is_default")]
    pub conditions: EndpointConditions,
    /// The host name by which the service's name finds it.
    #[serde(skip_serializing_if = "is_default")]
    pub hostname: Option<String>,
    /// The node it is on.
    #[serde(skip_serializing_if = "is_default")]
    pub node_name: Option<String>,
    /// The zone it is in.
    #[serde(skip_serializing_if = "is_default")]
    pub zone: Option<String>,
    /// The object behind it.
    #[serde(skip_serializing_if = "is_default")]
    pub target_ref: Option<ObjectReference>,
    /// Who should prefer it.
    #[serde(skip_serializing_if = "is_default")]
    pub hints: Option<EndpointHints>,
    /// More about where it is.
    #[serde(skip_serializing_if = "is_default")]
    pub deprecated_topology: BTreeMap<String, String>,
}

/// Whether an endpoint takes traffic; what is not stated is unknown.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct EndpointConditions {
    /// It takes new connections: never true while it terminates, unless the service publishes addresses that are not ready.
    #[serde(skip_serializing_if = "is_default")]
    pub ready: Option<bool>,
    /// It answers, also while it terminates; as `ready` where not stated.
    #[serde(skip_serializing_if = "is_default")]
    pub serving: Option<bool>,
    /// It is being ended.
    #[serde(skip_serializing_if = "is_default")]
    pub terminating: Option<bool>,
}

/// Who should prefer an endpoint.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct EndpointHints {
    /// Clients in these zones.
    #[serde(skip_serializing_if = "is_default")]
    pub for_zones: Vec<ForZone>,
    /// Clients on these nodes.
    #[serde(skip_serializing_if = "is_default")]
    pub for_nodes: Vec<ForNode>,
}

/// A zone whose clients should prefer an endpoint.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct ForZone {
    /// Its name.
    pub name: String,
}

/// A node whose clients should prefer an endpoint.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct ForNode {
    /// Its name.
    pub name: String,
}

/// A port of endpoints.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct EndpointPort {
    /// The name of the service's port; empty where that has none.
    #[serde(skip_serializing_if = "is_default")]
    pub name: Option<String>,
    /// TCP, UDP or SCTP.
    #[serde(skip_serializing_if = "is_default")]
    pub protocol: Option<Protocol>,
    /// The port; every port where not stated.
    #[serde(skip_serializing_if = "is_default")]
    pub port: Option<i32>,
    /// The protocol spoken over it.
    #[serde(skip_serializing_if = "is_default")]
    pub app_protocol: Option<String>,
}

impl EndpointConditions {
    /// True if it accepts new connections; unknown counts as ready.
    pub fn is_ready(self) -> bool {
        self.ready.unwrap_or(true)
    }

    /// True if it answers, also while it terminates.
    pub fn is_serving(self) -> bool {
        self.serving.unwrap_or_else(|| self.is_ready())
    }

    /// True if it is terminating.
    pub fn is_terminating(self) -> bool {
        self.terminating.unwrap_or(false)
    }
}

impl EndpointSlice {
    /// The label that names the service.
    pub const SERVICE_NAME: &'static str = "kubernetes.io/service-name";

    /// The label that names the slice's controller.
    pub const MANAGED_BY: &'static str = "endpointslice.kubernetes.io/managed-by";

    /// The service it belongs to.
    pub fn service(&self) -> Option<&str> {
        self.metadata.labels.get(Self::SERVICE_NAME).map(String::as_str)
    }
}
