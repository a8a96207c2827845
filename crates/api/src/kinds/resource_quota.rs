//! Resource quotas.

use serde::{Deserialize, Serialize};

use crate::{Condition, ObjectMeta, ResourceList, is_default};

/// Limits the total resources and objects of a namespace. Objects that would exceed it are refused; existing ones stay.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct ResourceQuota {
    /// Name, labels and the like.
    pub metadata: ObjectMeta,
    /// Desired state.
    pub spec: ResourceQuotaSpec,
    /// Observed state.
    #[serde(skip_serializing_if = "is_default")]
    pub status: ResourceQuotaStatus,
}

/// Desired state of a quota.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct ResourceQuotaSpec {
    /// The limits, by name: `cpu` (also `requests.cpu`), `limits.cpu`, `memory`, `ephemeral-storage`,
    /// `requests.nvidia.com/gpu`, `pods`, `configmaps`, `secrets`, `count/deployments.apps` and so on.
    #[serde(skip_serializing_if = "is_default")]
    pub hard: ResourceList,
    /// Restricts the quota to pods that match all of these scopes; every pod counts where there are none.
    #[serde(skip_serializing_if = "is_default")]
    pub scopes: Vec<ResourceQuotaScope>,
    /// Restricts the quota to pods, by scopes with values.
    #[serde(skip_serializing_if = "is_default")]
    pub scope_selector: Option<ScopeSelector>,
}

/// Class of pods that a quota applies to.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub enum ResourceQuotaScope {
    /// Pods with `activeDeadlineSeconds`.
    #[default]
    Terminating,
    /// Pods without `activeDeadlineSeconds`.
    NotTerminating,
    /// Pods without requests and limits.
    BestEffort,
    /// Pods with requests or limits.
    NotBestEffort,
    /// Pods of certain priority classes.
    PriorityClass,
    /// Pods with affinity to pods of other namespaces.
    CrossNamespacePodAffinity,
    /// Claims of certain volume attributes classes.
    VolumeAttributesClass,
}

/// Restricts a quota to pods, by scopes with values; all must hold.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct ScopeSelector {
    /// The scopes.
    #[serde(skip_serializing_if = "is_default")]
    pub match_expressions: Vec<ScopedResourceSelectorRequirement>,
}

/// A scope with values.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct ScopedResourceSelectorRequirement {
    /// The scope.
    pub scope_name: ResourceQuotaScope,
    /// How the pod's value is compared with `values`; Exists is the only operator for scopes other than PriorityClass.
    pub operator: ScopeSelectorOperator,
    /// For In and NotIn: names of priority classes.
    #[serde(skip_serializing_if = "is_default")]
    pub values: Vec<String>,
}

/// How a pod's value is compared.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub enum ScopeSelectorOperator {
    /// The value is one of `values`.
    #[default]
    In,
    /// The value is none of `values`.
    NotIn,
    /// There is a value.
    Exists,
    /// There is none.
    DoesNotExist,
}

/// Observed state of a quota.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct ResourceQuotaStatus {
    /// The limits.
    #[serde(skip_serializing_if = "is_default")]
    pub hard: ResourceList,
    /// Current usage.
    #[serde(skip_serializing_if = "is_default")]
    pub used: ResourceList,
    /// Conditions: Exceeded, if the usage is above a limit.
    #[serde(skip_serializing_if = "is_default")]
    #[cfg_attr(test, schemars(extend("x-kubernetes-patch-merge-key" = "type")))]
    pub conditions: Vec<Condition>,
}
