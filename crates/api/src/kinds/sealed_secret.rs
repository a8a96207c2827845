//! Secrets that are encrypted for one cluster.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::{ObjectMeta, SecretSyncStatus, SecretTemplate, is_default};

/// Type of the Secret with the private keys that open SealedSecrets.
pub const SEALING_KEYS_TYPE: &str = "skep.io/sealing-keys";

/// The name of that Secret, in the namespace `kube-system`.
pub const SEALING_KEYS_NAME: &str = "skep-sealing-keys";

/// An encrypted Secret that is safe to keep in Git, made by `skep seal`. The cluster decrypts it into the Secret of the same name.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct SealedSecret {
    /// Name, labels and the like.
    pub metadata: ObjectMeta,
    /// Desired state.
    pub spec: SealedSecretSpec,
    /// Observed state.
    #[serde(skip_serializing_if = "is_default")]
    pub status: SecretSyncStatus,
}

/// Desired state of a sealed secret.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct SealedSecretSpec {
    /// Encrypted values by key. Each opens only under this namespace, name and key.
    pub encrypted_data: BTreeMap<String, String>,
    /// Type, labels and annotations of the Secret.
    #[serde(skip_serializing_if = "is_default")]
    pub template: SecretTemplate,
}
