//! Nodes.

use serde::{Deserialize, Serialize};

use crate::{
    Cidr, CompactMap, ConditionStatus, MachineUpgrade, NodeEngine, NodeSystemInfo, ObjectMeta, Quantity,
    Time, is_default, open_enum::open_enum, well_known,
};

/// Amounts of resources by name: `cpu`, `memory`, `ephemeral-storage`, `pods`, extended resources.
pub type ResourceList = CompactMap<Quantity>;

/// A machine that runs pods.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct Node {
    /// Name, labels and the like.
    pub metadata: ObjectMeta,
    /// Desired state.
    #[serde(skip_serializing_if = "is_default")]
    pub spec: NodeSpec,
    /// Observed state.
    #[serde(skip_serializing_if = "is_default")]
    pub status: NodeStatus,
}

impl Node {
    /// True if a provider's id means this node: it is the one that the agent or a cloud's manager states, or else ends in the node's name.
    pub fn is_instance(&self, id: &str) -> bool {
        match self.status.node_info.provider_id.as_str() {
            "" if !id.is_empty() && id == self.spec.provider_id => true,
            "" => id.rsplit('/').next() == Some(&self.metadata.name),
            stated => stated == id,
        }
    }

    /// True if its agent runs with `--cloud-provider external`.
    pub fn has_cloud_manager(&self) -> bool {
        self.metadata
            .annotations
            .contains_key(crate::well_known::CLOUD_PROVIDER)
    }
}

/// Desired state of a node.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct NodeSpec {
    /// Address range for the node's pods, such as `10.64.3.0/24`.
    #[serde(skip_serializing_if = "is_default", rename = "podCIDR")]
    pub pod_cidr: String,
    /// The same, one for each IP family.
    #[serde(skip_serializing_if = "is_default", rename = "podCIDRs")]
    #[cfg_attr(test, schemars(extend("x-kubernetes-list-type" = "set")))]
    pub pod_cidrs: Vec<String>,
    /// IPv4 ranges for the pods that do not fit into `podCIDR`. The cluster assigns them and takes them back; read-only.
    #[serde(skip_serializing_if = "is_default", rename = "additionalPodCIDRs")]
    pub additional_pod_cidrs: Vec<String>,
    /// True excludes the node from scheduling (`skep cordon`).
    #[serde(skip_serializing_if = "is_default")]
    pub unschedulable: bool,
    /// Repel pods that do not tolerate them.
    #[serde(skip_serializing_if = "is_default")]
    pub taints: Vec<Taint>,
    /// The machine's id at its provider, as another program has written it.
    #[serde(skip_serializing_if = "is_default", rename = "providerID")]
    pub provider_id: String,
    /// The predecessor of `providerID`.
    #[serde(skip_serializing_if = "is_default", rename = "externalID")]
    pub external_id: String,
}

/// Repels pods that do not tolerate it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct Taint {
    /// The taint's key.
    pub key: String,
    /// The taint's value.
    #[serde(skip_serializing_if = "is_default")]
    pub value: String,
    /// The effect on pods that do not tolerate the taint.
    pub effect: TaintEffect,
    /// When the taint was added.
    #[serde(skip_serializing_if = "is_default")]
    pub time_added: Option<Time>,
}

/// The effect on pods that do not tolerate a taint.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub enum TaintEffect {
    /// They are not scheduled to the node.
    #[default]
    NoSchedule,
    /// They are scheduled to the node only if no other fits.
    PreferNoSchedule,
    /// They are not scheduled to the node, and running ones are evicted.
    NoExecute,
}

/// Observed state of a node.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct NodeStatus {
    /// The node's total resources.
    #[serde(skip_serializing_if = "is_default")]
    pub capacity: ResourceList,
    /// Resources available to pods.
    #[serde(skip_serializing_if = "is_default")]
    pub allocatable: ResourceList,
    /// Conditions, one for each type.
    #[serde(skip_serializing_if = "is_default")]
    #[cfg_attr(test, schemars(extend("x-kubernetes-patch-merge-key" = "type")))]
    pub conditions: Vec<NodeCondition>,
    /// Addresses of the node.
    #[serde(skip_serializing_if = "is_default")]
    #[cfg_attr(test, schemars(extend("x-kubernetes-patch-merge-key" = "type")))]
    pub addresses: Vec<NodeAddress>,
    /// Addresses of AddressPools that the node answers for.
    #[serde(rename = "loadBalancerIPs", skip_serializing_if = "is_default")]
    pub load_balancer_ips: Vec<String>,
    /// The storage drivers of its agent; none in releases without persistent volumes.
    #[serde(skip_serializing_if = "is_default")]
    pub storage_drivers: Vec<String>,
    /// The CSI drivers that have registered with its agent; the CSINode of the same name follows.
    #[serde(skip_serializing_if = "is_default")]
    pub csi_drivers: Vec<crate::NodeCsiDriver>,
    /// Versions and identifiers of the machine.
    #[serde(skip_serializing_if = "is_default")]
    pub node_info: NodeSystemInfo,
    /// Images on the node, largest first.
    #[serde(skip_serializing_if = "is_default")]
    pub images: Vec<ContainerImage>,
    /// How the node serves ingresses; missing where it serves none.
    #[serde(skip_serializing_if = "is_default")]
    pub ingress: Option<NodeIngress>,
    /// The agent's part in the latest upgrade of skep.
    #[serde(skip_serializing_if = "is_default")]
    pub upgrade: Option<MachineUpgrade>,
    /// The runtime and shim sharing of the node's new containers.
    #[serde(skip_serializing_if = "is_default")]
    pub engine: Option<NodeEngine>,
    /// The ports of the node's daemons.
    #[serde(skip_serializing_if = "is_default")]
    pub daemon_endpoints: NodeDaemonEndpoints,
    /// The engine's runtimes, which a RuntimeClass can name.
    #[serde(skip_serializing_if = "is_default")]
    pub runtime_handlers: Vec<NodeRuntimeHandler>,
    /// Attachable volumes that are mounted.
    #[serde(skip_serializing_if = "is_default")]
    pub volumes_in_use: Vec<String>,
    /// Volumes that are attached to the node.
    #[serde(skip_serializing_if = "is_default")]
    pub volumes_attached: Vec<AttachedVolume>,
    /// Optional abilities of the engine.
    #[serde(skip_serializing_if = "is_default")]
    pub features: Option<NodeFeatures>,
    /// Optional features of Kubernetes that the node has, sorted; other schedulers read them.
    #[serde(skip_serializing_if = "is_default")]
    pub declared_features: Vec<String>,
    /// Deprecated: only clients write it.
    #[serde(skip_serializing_if = "is_default")]
    pub phase: String,
}

/// The ports of a node's daemons.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct NodeDaemonEndpoints {
    /// Where the node's metrics are served.
    pub kubelet_endpoint: DaemonEndpoint,
}

/// The port of a daemon.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct DaemonEndpoint {
    /// The port.
    #[serde(rename = "Port")]
    pub port: i32,
}

/// A runtime of the engine.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct NodeRuntimeHandler {
    /// Its name; empty for the default one.
    pub name: String,
    /// Its optional abilities.
    #[serde(skip_serializing_if = "is_default")]
    pub features: Option<NodeRuntimeHandlerFeatures>,
}

/// Optional abilities of a runtime.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct NodeRuntimeHandlerFeatures {
    /// True if it has `recursiveReadOnly`.
    #[serde(skip_serializing_if = "is_default")]
    pub recursive_read_only_mounts: Option<bool>,
    /// True if it has `hostUsers: false`.
    #[serde(skip_serializing_if = "is_default")]
    pub user_namespaces: Option<bool>,
}

/// A volume that is attached to a node.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct AttachedVolume {
    /// Its unique name.
    pub name: String,
    /// Its device.
    pub device_path: String,
}

/// Optional abilities of an engine.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct NodeFeatures {
    /// True if it has `supplementalGroupsPolicy: Strict`.
    #[serde(skip_serializing_if = "is_default")]
    pub supplemental_groups_policy: Option<bool>,
}

/// How a node serves ingresses.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct NodeIngress {
    /// The port for HTTP; 0 while it is not served.
    #[serde(skip_serializing_if = "is_default")]
    pub http_port: i32,
    /// The port for HTTPS; 0 while it is not served.
    #[serde(skip_serializing_if = "is_default")]
    pub https_port: i32,
    /// True while the proxy serves Gateways.
    #[serde(skip_serializing_if = "is_default")]
    pub gateways: bool,
    /// Why a port is not served, for people.
    #[serde(skip_serializing_if = "is_default")]
    pub message: String,
}

/// A condition of a node.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct NodeCondition {
    /// Type of the condition.
    #[serde(rename = "type")]
    pub r#type: NodeConditionType,
    /// Whether the condition holds.
    pub status: ConditionStatus,
    /// When the node last reported it.
    #[serde(skip_serializing_if = "is_default")]
    pub last_heartbeat_time: Option<Time>,
    /// When `status` last changed.
    #[serde(skip_serializing_if = "is_default")]
    pub last_transition_time: Option<Time>,
    /// Short machine-readable cause, in CamelCase.
    #[serde(skip_serializing_if = "is_default")]
    pub reason: String,
    /// The cause, for people.
    #[serde(skip_serializing_if = "is_default")]
    pub message: String,
}

open_enum! {
    /// Type of a node's condition. Other programs add their own.
    NodeConditionType {
        /// The node can run pods.
        Ready = "Ready",
        /// Memory is low.
        MemoryPressure = "MemoryPressure",
        /// Disk space is low.
        DiskPressure = "DiskPressure",
        /// Process ids are running out.
        PIDPressure = "PIDPressure",
        /// The pod network is not set up.
        NetworkUnavailable = "NetworkUnavailable",
    }
}

/// An address of a node.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct NodeAddress {
    /// The kind of address.
    #[serde(rename = "type")]
    pub r#type: NodeAddressType,
    /// The address or name.
    pub address: String,
}

impl NodeAddress {
    /// True for the types that a node's agent reports. Clients write the others.
    pub fn is_reported(&self) -> bool {
        matches!(
            self.r#type,
            NodeAddressType::InternalIP | NodeAddressType::Hostname
        )
    }
}

/// The kind of an address.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub enum NodeAddressType {
    /// Reachable from inside the cluster.
    #[default]
    InternalIP,
    /// Reachable from outside the cluster.
    ExternalIP,
    /// The machine's name.
    Hostname,
    /// A DNS name inside the cluster's network.
    InternalDNS,
    /// A DNS name outside of it.
    ExternalDNS,
}

/// An image on a node.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct ContainerImage {
    /// The image's names and tags.
    pub names: Vec<String>,
    /// Size of the image in bytes.
    #[serde(skip_serializing_if = "is_default")]
    pub size_bytes: i64,
}

impl Node {
    /// The reason of a node that is not ready because its machine goes down, and of the pods and containers that it stops for that.
    pub const SHUTDOWN: &'static str = "NodeShutdown";

    /// True from the start of an orderly shutdown until the node is back, or its lease expires.
    pub fn is_shutting_down(&self) -> bool {
        let ready = NodeCondition::find(&self.status.conditions, NodeConditionType::Ready);
        ready.is_some_and(|ready| ready.reason == Self::SHUTDOWN)
    }

    /// True if the condition Ready holds.
    pub fn is_ready(&self) -> bool {
        NodeCondition::is_true(&self.status.conditions, NodeConditionType::Ready)
    }

    /// The IPv4 blocks of the node's pods in the order in which they are filled: `podCIDR`, then the additional ones.
    pub fn pod_blocks(&self) -> impl Iterator<Item = Cidr> {
        let first = Cidr::parse_lenient(&self.spec.pod_cidr).filter(|block| block.address.is_ipv4());
        first.into_iter().chain(self.additional_blocks())
    }

    /// The blocks of `spec.additionalPodCIDRs`.
    pub fn additional_blocks(&self) -> impl Iterator<Item = Cidr> {
        let blocks = self.spec.additional_pod_cidrs.iter();
        blocks.filter_map(|block| Cidr::parse_ipv4(block).ok())
    }

    /// The newest format of its agent, if that is older than the server.
    pub fn older_agent_format(&self) -> Option<u32> {
        self.metadata
            .annotations
            .get(well_known::AGENT_FORMAT)?
            .parse()
            .ok()
    }

    /// False if its agent is older than this format.
    pub fn supports_format(&self, format: u32) -> bool {
        self.older_agent_format().is_none_or(|own| own >= format)
    }
}
