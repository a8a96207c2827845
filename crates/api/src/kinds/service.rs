//! A stable name and address for a changing set of pods.

use serde::{Deserialize, Serialize};

use crate::{Condition, IntOrString, ObjectMeta, Protocol, StringMap, is_default};

/// A stable name and virtual address for a set of pods, or for endpoints outside the cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct Service {
    /// Name, labels and the like.
    pub metadata: ObjectMeta,
    /// Desired state.
    pub spec: ServiceSpec,
    /// Observed state.
    #[serde(skip_serializing_if = "is_default")]
    pub status: ServiceStatus,
}

/// Desired state of a service.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct ServiceSpec {
    /// How the service is reached; ClusterIP where not stated.
    #[serde(rename = "type")]
    pub r#type: ServiceType,
    /// Labels of the pods behind it. Empty: its endpoints are managed by others, as EndpointSlices.
    #[serde(skip_serializing_if = "is_default")]
    #[cfg_attr(test, schemars(extend("x-kubernetes-map-type" = "atomic")))]
    pub selector: StringMap,
    /// The ports it listens on.
    #[serde(skip_serializing_if = "is_default")]
    #[cfg_attr(test, schemars(extend("x-kubernetes-patch-merge-key" = "port")))]
    pub ports: Vec<ServicePort>,
    /// Its virtual IP; allocated where empty. `None` makes it headless: its name resolves to the pods themselves.
    #[serde(skip_serializing_if = "is_default", rename = "clusterIP")]
    pub cluster_ip: String,
    /// The same, one for each IP family.
    #[serde(skip_serializing_if = "is_default", rename = "clusterIPs")]
    pub cluster_ips: Vec<String>,
    /// The IP families it is served in.
    #[serde(skip_serializing_if = "is_default")]
    pub ip_families: Vec<IpFamily>,
    /// Whether one IP family is enough; SingleStack where not stated.
    #[serde(skip_serializing_if = "is_default")]
    pub ip_family_policy: Option<IpFamilyPolicy>,
    /// Addresses of nodes, routed there by others, at which the service answers as well.
    #[serde(skip_serializing_if = "is_default", rename = "externalIPs")]
    pub external_ips: Vec<String>,
    /// For ExternalName: the DNS name that the service is an alias of.
    #[serde(skip_serializing_if = "is_default")]
    pub external_name: String,
    /// Whether a client keeps the endpoint of its first connection.
    #[serde(skip_serializing_if = "is_default")]
    pub session_affinity: SessionAffinity,
    /// How long it keeps it.
    #[serde(skip_serializing_if = "is_default")]
    pub session_affinity_config: Option<SessionAffinityConfig>,
    /// Which endpoints take traffic from outside the cluster; Cluster where not stated.
    #[serde(skip_serializing_if = "is_default")]
    pub external_traffic_policy: Option<TrafficPolicy>,
    /// Which endpoints take traffic to the cluster IP; Cluster where not stated.
    #[serde(skip_serializing_if = "is_default")]
    pub internal_traffic_policy: Option<TrafficPolicy>,
    /// The node port at which load balancers check whether a node has endpoints; only where `externalTrafficPolicy` is Local.
    #[serde(skip_serializing_if = "is_default")]
    pub health_check_node_port: i32,
    /// True where endpoints count as ready before their pods are.
    #[serde(skip_serializing_if = "is_default")]
    pub publish_not_ready_addresses: bool,
    /// The address wanted of a load balancer.
    #[serde(skip_serializing_if = "is_default", rename = "loadBalancerIP")]
    pub load_balancer_ip: String,
    /// Who provides the load balancer; skep where not stated.
    #[serde(skip_serializing_if = "is_default")]
    pub load_balancer_class: Option<String>,
    /// Blocks of addresses that may use the load balancer; all where empty.
    #[serde(skip_serializing_if = "is_default")]
    pub load_balancer_source_ranges: Vec<String>,
    /// Whether a LoadBalancer gets node ports too; true where not stated.
    #[serde(skip_serializing_if = "is_default")]
    pub allocate_load_balancer_node_ports: Option<bool>,
    /// Which endpoints are preferred: `PreferClose` or `PreferSameZone` for those in the client's zone, `PreferSameNode` for
    /// those on its node.
    #[serde(skip_serializing_if = "is_default")]
    pub traffic_distribution: Option<TrafficDistribution>,
}

/// How a service is reached.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub enum ServiceType {
    /// At a virtual IP inside the cluster.
    #[default]
    ClusterIP,
    /// The same, and at one port of every node.
    NodePort,
    /// The same, and at an address of its own outside the cluster.
    LoadBalancer,
    /// Its name is an alias of another DNS name.
    ExternalName,
}

/// A port of a service.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct ServicePort {
    /// Needed where there are several.
    #[serde(skip_serializing_if = "is_default")]
    pub name: String,
    /// TCP, UDP or SCTP.
    pub protocol: Protocol,
    /// The protocol spoken over it, such as `http` or `kubernetes.io/h2c`.
    #[serde(skip_serializing_if = "is_default")]
    pub app_protocol: Option<String>,
    /// The service's port, 1 to 65535.
    pub port: i32,
    /// The pods' port, a number or the name of a container port; `port` where not stated.
    #[serde(skip_serializing_if = "is_default")]
    pub target_port: Option<IntOrString>,
    /// The port of every node; allocated where the type needs one and it is 0.
    #[serde(skip_serializing_if = "is_default")]
    pub node_port: i32,
}

/// An IP family.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub enum IpFamily {
    /// IPv4.
    #[default]
    IPv4,
    /// IPv6.
    IPv6,
}

/// Whether one IP family is enough.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub enum IpFamilyPolicy {
    /// One family.
    #[default]
    SingleStack,
    /// Both where the cluster has both.
    PreferDualStack,
    /// Both, or none.
    RequireDualStack,
}

/// Whether a client keeps its endpoint.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub enum SessionAffinity {
    /// Each connection may go to another endpoint.
    #[default]
    None,
    /// Connections from one address go to one endpoint.
    ClientIP,
}

/// Settings of session affinity.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct SessionAffinityConfig {
    /// For ClientIP.
    #[serde(skip_serializing_if = "is_default", rename = "clientIP")]
    pub client_ip: Option<ClientIpConfig>,
}

/// Settings of affinity by client address.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct ClientIpConfig {
    /// Seconds without a new connection after which the client may get another endpoint; 10800 where not stated.
    #[serde(skip_serializing_if = "is_default")]
    pub timeout_seconds: Option<i32>,
}

/// Which endpoints take traffic.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub enum TrafficPolicy {
    /// The endpoints of all nodes.
    #[default]
    Cluster,
    /// The endpoints of the node that the traffic comes to; it is dropped where there are none.
    Local,
}

/// Which endpoints are preferred.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub enum TrafficDistribution {
    /// The endpoints in the client's zone.
    #[default]
    PreferClose,
    /// The endpoints in the client's zone.
    PreferSameZone,
    /// The endpoints on the client's node, then those in its zone.
    PreferSameNode,
}

/// Observed state of a service.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct ServiceStatus {
    /// Where a LoadBalancer is reached from outside.
    #[serde(skip_serializing_if = "is_default")]
    pub load_balancer: LoadBalancerStatus,
    /// How it is doing, one entry a type.
    #[serde(skip_serializing_if = "is_default")]
    #[cfg_attr(test, schemars(extend("x-kubernetes-patch-merge-key" = "type")))]
    pub conditions: Vec<Condition>,
}

/// Where something is reached from outside.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct LoadBalancerStatus {
    /// Its addresses.
    #[serde(skip_serializing_if = "is_default")]
    pub ingress: Vec<LoadBalancerIngress>,
}

/// An address outside the cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct LoadBalancerIngress {
    /// An IP address.
    #[serde(skip_serializing_if = "is_default")]
    pub ip: String,
    /// Or a DNS name.
    #[serde(skip_serializing_if = "is_default")]
    pub hostname: String,
    /// Whether packets reach a node with this address (VIP) or with the node's (Proxy).
    #[serde(skip_serializing_if = "is_default")]
    pub ip_mode: Option<IpMode>,
    /// The ports that answer there.
    #[serde(skip_serializing_if = "is_default")]
    pub ports: Vec<PortStatus>,
}

/// How packets to an outside address reach a node.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub enum IpMode {
    /// With the outside address as their destination.
    #[default]
    VIP,
    /// With the node's or the pod's address as their destination.
    Proxy,
}

/// A port that answers at an outside address.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct PortStatus {
    /// The port.
    pub port: i32,
    /// TCP, UDP or SCTP.
    pub protocol: Protocol,
    /// The problem with the port, in CamelCase.
    #[serde(skip_serializing_if = "is_default")]
    pub error: Option<String>,
}

impl Service {
    /// The `clusterIP` of headless services.
    pub const HEADLESS: &'static str = "None";

    /// The default timeout of session affinity, in seconds.
    pub const AFFINITY_SECONDS: i32 = 10_800;

    /// True if its name resolves to the endpoints.
    pub fn is_headless(&self) -> bool {
        self.spec.cluster_ip == Self::HEADLESS
    }

    /// True if it has node ports.
    pub fn has_node_ports(&self) -> bool {
        match self.spec.r#type {
            ServiceType::NodePort => true,
            ServiceType::LoadBalancer => self.spec.allocate_load_balancer_node_ports != Some(false),
            ServiceType::ClusterIP | ServiceType::ExternalName => false,
        }
    }
}
