//! Secrets.

use base64::{Engine as _, prelude::BASE64_STANDARD};
use serde::{Deserialize, Serialize};

use crate::{ObjectMeta, StringMap, is_default};

/// Type of secrets that state none.
pub const OPAQUE_SECRET: &str = "Opaque";

/// Type of secrets with credentials for image registries.
pub const DOCKER_CONFIG_JSON_SECRET: &str = "kubernetes.io/dockerconfigjson";

/// Confidential configuration for pods to read as variables or files.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct Secret {
    /// Name, labels and the like.
    pub metadata: ObjectMeta,
    /// Bytes by key, in base64.
    #[serde(skip_serializing_if = "is_default")]
    pub data: StringMap,
    /// Text by key, written to `data` when the secret is stored; never read back.
    #[serde(skip_serializing_if = "is_default")]
    pub string_data: StringMap,
    /// The type of the data: `Opaque`, `kubernetes.io/dockerconfigjson`, …
    #[serde(skip_serializing_if = "is_default", rename = "type")]
    pub r#type: String,
    /// True where the data may never change again.
    #[serde(skip_serializing_if = "is_default")]
    pub immutable: Option<bool>,
}

impl Secret {
    /// The decoded value of a key in `data`.
    pub fn bytes(&self, key: &str) -> Option<Vec<u8>> {
        BASE64_STANDARD.decode(self.data.get(key)?).ok()
    }

    /// As [`Self::bytes`], if that is UTF-8.
    pub fn text(&self, key: &str) -> Option<String> {
        String::from_utf8(self.bytes(key)?).ok()
    }
}

/// A key of a secret.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct SecretKeySelector {
    /// The secret's name.
    pub name: String,
    /// The key; the usual one where empty.
    #[serde(skip_serializing_if = "is_default")]
    pub key: String,
}
