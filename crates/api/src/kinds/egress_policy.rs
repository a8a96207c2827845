//! Egress policies: connections to hosts outside the cluster by name.

use serde::{Deserialize, Serialize};

use crate::{LabelSelector, NetworkPolicyPort, ObjectMeta, is_default};

/// Allows pods to connect to hosts outside the cluster by their DNS names, where a NetworkPolicy can name addresses only. The
/// pods it selects may otherwise connect to what NetworkPolicies allow them, and to nothing where there are none.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct EgressPolicy {
    /// Name, labels and the like.
    pub metadata: ObjectMeta,
    /// Desired state.
    pub spec: EgressPolicySpec,
}

/// Desired state of an egress policy.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct EgressPolicySpec {
    /// The pods of the namespace that it is about; all where empty.
    pub pod_selector: LabelSelector,
    /// The destinations that the pods may connect to.
    pub egress: Vec<EgressRule>,
}

/// Names and ports that pods may connect to.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct EgressRule {
    /// Host names such as `api.example.com`; `*.example.com` stands for every name below example.com.
    pub names: Vec<String>,
    /// To these ports; to any where empty.
    #[serde(skip_serializing_if = "is_default")]
    pub ports: Vec<NetworkPolicyPort>,
}
