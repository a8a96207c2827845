//! The settings with which the files of an application's source become objects.

use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::{Kind, is_default};

/// The way in which the `path` of a source is read.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub enum SourceType {
    /// Files of objects.
    Manifests,
    /// A kustomization.
    Kustomize,
    /// A chart.
    Helm,
    /// A Compose project.
    Compose,
}

/// How a chart is installed. Later values win: `valuesFiles`, `valuesFrom`, `values`, the `valuesFrom` with a `targetPath`,
/// `valuesSecretName`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct HelmOptions {
    /// The name of the Helm release; the application's by default.
    #[serde(skip_serializing_if = "is_default")]
    pub release_name: String,
    /// Values in ConfigMaps and Secrets of the application's namespace.
    #[serde(skip_serializing_if = "is_default")]
    pub values_from: Vec<ValuesReference>,
    /// Values, which all who may read the application see. `null` removes a default of the chart.
    #[serde(skip_serializing_if = "is_default")]
    #[cfg_attr(test, schemars(extend("x-kubernetes-patch-strategy" = "replace")))]
    pub values: Option<Value>,
    /// True leaves out the chart's directory `crds`.
    #[serde(skip_serializing_if = "is_default")]
    pub skip_crds: bool,
    /// True runs none of the chart's hooks.
    #[serde(skip_serializing_if = "is_default")]
    pub disable_hooks: bool,
}

/// A chart's values in a ConfigMap or Secret.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct ValuesReference {
    /// `ConfigMap` or `Secret`.
    pub kind: ConfigKind,
    /// The name of the object.
    pub name: String,
    /// The key in it; `values.yaml` by default.
    #[serde(skip_serializing_if = "is_default")]
    pub values_key: String,
    /// Makes the key's text the one value at this path, such as `auth.password`; else the text is a values file.
    #[serde(skip_serializing_if = "is_default")]
    pub target_path: String,
    /// True if the object or its key may be missing.
    #[serde(skip_serializing_if = "is_default")]
    pub optional: bool,
}

/// A ConfigMap or Secret whose keys are variables.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct SubstituteReference {
    /// `ConfigMap` or `Secret`.
    pub kind: ConfigKind,
    /// The name of the object.
    pub name: String,
    /// True if the object may be missing.
    #[serde(skip_serializing_if = "is_default")]
    pub optional: bool,
}

/// The kind of an object with settings.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub enum ConfigKind {
    /// Messages may quote its values.
    #[default]
    ConfigMap,
    /// Messages hide its values.
    Secret,
}

/// Selects the files in a directory of manifests.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct DirectoryOptions {
    /// False leaves out subdirectories; true by default.
    #[serde(skip_serializing_if = "is_default")]
    pub recurse: Option<bool>,
    /// Only files that fit this pattern are read, such as `*.yaml` or `{web,db}/*`.
    #[serde(skip_serializing_if = "is_default")]
    pub include: String,
    /// Files that fit this pattern are left out.
    #[serde(skip_serializing_if = "is_default")]
    pub exclude: String,
}

impl ValuesReference {
    /// The key, or its default.
    pub fn key(&self) -> &str {
        if self.values_key.is_empty() {
            "values.yaml"
        } else {
            &self.values_key
        }
    }
}

impl From<ConfigKind> for Kind {
    fn from(kind: ConfigKind) -> Self {
        match kind {
            ConfigKind::ConfigMap => Self::ConfigMap,
            ConfigKind::Secret => Self::Secret,
        }
    }
}
