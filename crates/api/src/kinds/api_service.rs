//! API services: groups and versions that another server answers.

use serde::{Deserialize, Serialize};

use crate::{Condition, ObjectMeta, is_default};

/// Has a Service answer the requests for one version of an API group. Its name is `VERSION.GROUP`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct APIService {
    /// Name, labels and the like.
    pub metadata: ObjectMeta,
    /// Desired state.
    pub spec: APIServiceSpec,
    /// Observed state.
    pub status: APIServiceStatus,
}

/// Desired state of an API service.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct APIServiceSpec {
    /// The Service that answers; skep itself where not stated.
    #[serde(skip_serializing_if = "is_default")]
    pub service: Option<APIServiceReference>,
    /// The API group.
    #[serde(skip_serializing_if = "is_default")]
    pub group: String,
    /// The version.
    #[serde(skip_serializing_if = "is_default")]
    pub version: String,
    /// True accepts any certificate of the Service.
    #[serde(skip_serializing_if = "is_default", rename = "insecureSkipTLSVerify")]
    pub insecure_skip_tls_verify: bool,
    /// CA certificates in PEM, encoded in base64; the machine's own where not stated.
    #[serde(skip_serializing_if = "is_default")]
    pub ca_bundle: String,
    /// Groups with a higher number come first in discovery; 1 to 20000.
    pub group_priority_minimum: i32,
    /// Versions with a higher number come first in their group; 1 to 1000.
    pub version_priority: i32,
}

/// The Service of an API service. Its certificate must name `NAME.NAMESPACE.svc`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct APIServiceReference {
    /// The Service's namespace.
    #[serde(skip_serializing_if = "is_default")]
    pub namespace: String,
    /// The Service's name.
    #[serde(skip_serializing_if = "is_default")]
    pub name: String,
    /// The Service's port; 443 where not stated.
    pub port: i32,
}

/// Observed state of an API service.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct APIServiceStatus {
    /// `Available` shows whether the Service answers.
    #[serde(skip_serializing_if = "is_default")]
    #[cfg_attr(test, schemars(extend("x-kubernetes-patch-merge-key" = "type")))]
    pub conditions: Vec<Condition>,
}

impl Default for APIServiceReference {
    fn default() -> Self {
        Self {
            namespace: String::new(),
            name: String::new(),
            port: 443,
        }
    }
}

impl APIServiceSpec {
    /// The decoded `caBundle`; `None` if it is not base64.
    pub fn ca_pem(&self) -> Option<Vec<u8>> {
        crate::public_key::decode_wrapped(&self.ca_bundle)
    }
}
