//! Secrets that are copied from a source outside the cluster.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::{Condition, ObjectMeta, StringMap, duration, is_default};

const REFRESH_INTERVAL: Duration = Duration::from_secs(300);

/// Keeps the Secret of the same name filled from a SecretSource. While the source fails, the Secret stays as it is.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct ExternalSecret {
    /// Name, labels and the like.
    pub metadata: ObjectMeta,
    /// Desired state.
    pub spec: ExternalSecretSpec,
    /// Observed state.
    #[serde(skip_serializing_if = "is_default")]
    pub status: SecretSyncStatus,
}

/// Desired state of an external secret.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct ExternalSecretSpec {
    /// The name of the SecretSource.
    pub source: String,
    /// How often the source is read, from `1s` to `720h`; `5m` where empty.
    #[serde(skip_serializing_if = "is_default")]
    pub refresh_interval: String,
    /// The values to read. Of two with the same key, the later one counts.
    pub data: Vec<ExternalSecretData>,
    /// Type, labels and annotations of the Secret.
    #[serde(skip_serializing_if = "is_default")]
    pub template: SecretTemplate,
}

/// One value, or all properties, of a secret in the source.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct ExternalSecretData {
    /// The secret's path, relative to the prefix of the source.
    pub path: String,
    /// One property to take: a field in Vault or of a JSON object, or the key of a line `KEY=VALUE`.
    #[serde(skip_serializing_if = "is_default")]
    pub property: String,
    /// The key in the Secret; the property's name where empty. Without `property` it gets the whole content. Without both, every property becomes a key.
    #[serde(skip_serializing_if = "is_default")]
    pub key: String,
    /// The version in Vault; the newest where not stated.
    #[serde(skip_serializing_if = "is_default")]
    pub version: Option<i64>,
}

/// Everything of a generated Secret but its data.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct SecretTemplate {
    /// The type; `Opaque` where empty.
    #[serde(skip_serializing_if = "is_default")]
    pub r#type: String,
    /// Labels to set.
    #[serde(skip_serializing_if = "is_default")]
    pub labels: StringMap,
    /// Annotations to set.
    #[serde(skip_serializing_if = "is_default")]
    pub annotations: StringMap,
}

/// Observed state of an ExternalSecret or a SealedSecret.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct SecretSyncStatus {
    /// The generation that the conditions are about.
    #[serde(skip_serializing_if = "is_default")]
    pub observed_generation: i64,
    /// `Ready`: whether the Secret has the current values.
    #[serde(skip_serializing_if = "is_default")]
    #[cfg_attr(test, schemars(extend("x-kubernetes-patch-merge-key" = "type")))]
    pub conditions: Vec<Condition>,
}

impl ExternalSecretSpec {
    /// The refresh interval, or its default.
    pub fn interval(&self) -> Duration {
        duration::parse(&self.refresh_interval).unwrap_or(REFRESH_INTERVAL)
    }
}
