//! Network policies.

use serde::{Deserialize, Serialize};

use crate::{IntOrString, LabelSelector, ObjectMeta, Protocol, is_default};

/// Restricts the connections of the pods it selects to those that a policy allows. What several policies allow adds up.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct NetworkPolicy {
    /// Name, labels and the like.
    pub metadata: ObjectMeta,
    /// Desired state.
    pub spec: NetworkPolicySpec,
}

/// Desired state of a policy.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct NetworkPolicySpec {
    /// The pods of the namespace that it restricts; all where empty.
    pub pod_selector: LabelSelector,
    /// Connections to the pods that are allowed.
    #[serde(skip_serializing_if = "is_default")]
    pub ingress: Vec<NetworkPolicyIngressRule>,
    /// Connections from the pods that are allowed.
    #[serde(skip_serializing_if = "is_default")]
    pub egress: Vec<NetworkPolicyEgressRule>,
    /// The directions it restricts; where not stated Ingress, and Egress where there are egress rules.
    #[serde(skip_serializing_if = "is_default")]
    pub policy_types: Vec<PolicyType>,
}

/// A direction, seen from the pod.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub enum PolicyType {
    /// Connections to the pod.
    #[default]
    Ingress,
    /// Connections from the pod.
    Egress,
}

/// Connections to a pod that are allowed; an empty rule allows all.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct NetworkPolicyIngressRule {
    /// To these ports; to any where empty.
    #[serde(skip_serializing_if = "is_default")]
    pub ports: Vec<NetworkPolicyPort>,
    /// From any of these; from anywhere where empty.
    #[serde(skip_serializing_if = "is_default")]
    pub from: Vec<NetworkPolicyPeer>,
}

/// Connections from a pod that are allowed; an empty rule allows all.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct NetworkPolicyEgressRule {
    /// To these ports; to any where empty.
    #[serde(skip_serializing_if = "is_default")]
    pub ports: Vec<NetworkPolicyPort>,
    /// To any of these; to anywhere where empty.
    #[serde(skip_serializing_if = "is_default")]
    pub to: Vec<NetworkPolicyPeer>,
}

/// Ports that a rule allows.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct NetworkPolicyPort {
    /// TCP where not stated.
    #[serde(skip_serializing_if = "is_default")]
    pub protocol: Option<Protocol>,
    /// A number, or the name of a port of the pod that is connected to; every port of the protocol where not stated.
    #[serde(skip_serializing_if = "is_default")]
    pub port: Option<IntOrString>,
    /// The last port of a range that begins with `port`.
    #[serde(skip_serializing_if = "is_default")]
    pub end_port: Option<i32>,
}

/// Who a rule allows: pods by their labels, or a block of addresses.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct NetworkPolicyPeer {
    /// Pods with these labels; of the policy's namespace unless `namespaceSelector` is there too.
    #[serde(skip_serializing_if = "is_default")]
    pub pod_selector: Option<LabelSelector>,
    /// Pods of namespaces with these labels.
    #[serde(skip_serializing_if = "is_default")]
    pub namespace_selector: Option<LabelSelector>,
    /// Addresses; excludes the other two.
    #[serde(skip_serializing_if = "is_default")]
    pub ip_block: Option<IpBlock>,
}

/// A block of addresses.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct IpBlock {
    /// The block, such as `192.168.1.0/24`.
    pub cidr: String,
    /// Blocks within it that do not count.
    #[serde(skip_serializing_if = "is_default")]
    pub except: Vec<String>,
}

impl NetworkPolicySpec {
    /// True if it restricts connections in this direction.
    pub fn restricts(&self, direction: PolicyType) -> bool {
        if self.policy_types.is_empty() {
            return direction == PolicyType::Ingress || !self.egress.is_empty();
        }
        self.policy_types.contains(&direction)
    }
}
