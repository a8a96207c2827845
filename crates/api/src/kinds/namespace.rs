//! Namespaces.

use serde::{Deserialize, Serialize};

use crate::{Condition, ObjectMeta, is_default};

/// Groups objects: names are unique within a namespace.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct Namespace {
    /// Name, labels and the like.
    pub metadata: ObjectMeta,
    /// Desired state.
    #[serde(skip_serializing_if = "is_default")]
    pub spec: NamespaceSpec,
    /// Observed state.
    #[serde(skip_serializing_if = "is_default")]
    pub status: NamespaceStatus,
}

/// Desired state of a namespace.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct NamespaceSpec {
    /// The namespace is removed only after all finalizers have been removed; `kubernetes` stands for its contents.
    #[serde(skip_serializing_if = "is_default")]
    pub finalizers: Vec<String>,
}

/// Observed state of a namespace.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct NamespaceStatus {
    /// Whether objects may be created in it.
    pub phase: NamespacePhase,
    /// The conditions that block the namespace's deletion.
    #[serde(skip_serializing_if = "is_default")]
    #[cfg_attr(test, schemars(extend("x-kubernetes-patch-merge-key" = "type")))]
    pub conditions: Vec<Condition>,
}

/// Whether objects may be created in a namespace.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub enum NamespacePhase {
    /// In use.
    #[default]
    Active,
    /// Being deleted: nothing new may be created in it.
    Terminating,
}
