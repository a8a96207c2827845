//! Namespaces.

use serde::{Deserialize, Serialize};

use crate::{
    Condition, ObjectMeta, default,
    errors::Errors,
    is_default,
    kind::{Rules, Selectable},
    path::Path,
    validate,
};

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
    /// What holds up its deletion.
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

impl Rules for Namespace {
    const SELECTABLE: &'static [Selectable<Self>] = &[("status.phase", |namespace| {
        format!("{:?}", namespace.status.phase).into()
    })];

    fn apply_defaults(&mut self, _: &mut Vec<String>) {
        if self.spec.finalizers.is_empty() && !self.metadata.is_deleting() {
            self.spec.finalizers.push(default::NAMESPACE_FINALIZER.to_owned());
        }
    }

    fn validate(&self, root: &Path<'_>, errors: &mut Errors) {
        validate::namespace::check(self, root, errors);
    }
}
