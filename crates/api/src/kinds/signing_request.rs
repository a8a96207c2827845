//! Certificate signing requests.

use std::collections::BTreeMap;

use base64::{Engine as _, engine::general_purpose::STANDARD};
use serde::{Deserialize, Serialize};

use crate::{ObjectMeta, Time, is_default};

/// Asks a signer for a certificate, which is issued once the request is approved.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct CertificateSigningRequest {
    /// Name, labels and the like.
    pub metadata: ObjectMeta,
    /// The request; immutable.
    pub spec: CertificateSigningRequestSpec,
    /// The decision and the certificate.
    pub status: CertificateSigningRequestStatus,
}

/// The request, and who made it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct CertificateSigningRequestSpec {
    /// A PKCS #10 request in PEM, encoded in base64.
    pub request: String,
    /// The signer; skep is kubernetes.io/kube-apiserver-client.
    pub signer_name: String,
    /// Lifetime of the certificate, at least 600; skep grants a year at most.
    #[serde(skip_serializing_if = "is_default")]
    pub expiration_seconds: Option<i32>,
    /// Key usages, such as `client auth`.
    #[serde(skip_serializing_if = "is_default")]
    pub usages: Vec<String>,
    /// The requesting user. Set by the server.
    #[serde(skip_serializing_if = "is_default")]
    pub username: String,
    /// The user's uid. Set by the server.
    #[serde(skip_serializing_if = "is_default")]
    pub uid: String,
    /// The user's groups. Set by the server.
    #[serde(skip_serializing_if = "is_default")]
    pub groups: Vec<String>,
    /// The user's other attributes. Set by the server.
    #[serde(skip_serializing_if = "is_default")]
    pub extra: BTreeMap<String, Vec<String>>,
}

/// The decision and the certificate.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct CertificateSigningRequestStatus {
    /// Approved, Denied or Failed; none can be taken back.
    #[serde(skip_serializing_if = "is_default")]
    #[cfg_attr(test, schemars(extend("x-kubernetes-patch-merge-key" = "type")))]
    pub conditions: Vec<CertificateSigningRequestCondition>,
    /// The certificate in PEM, encoded in base64.
    #[serde(skip_serializing_if = "is_default")]
    pub certificate: String,
}

/// A decision on a request.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct CertificateSigningRequestCondition {
    /// Approved, Denied or Failed.
    pub r#type: String,
    /// True, False or Unknown.
    pub status: String,
    /// The reason in one word, for programs.
    #[serde(skip_serializing_if = "is_default")]
    pub reason: String,
    /// The reason for people.
    #[serde(skip_serializing_if = "is_default")]
    pub message: String,
    /// When the condition was last written.
    #[serde(skip_serializing_if = "is_default")]
    pub last_update_time: Option<Time>,
    /// When its status last changed.
    #[serde(skip_serializing_if = "is_default")]
    pub last_transition_time: Option<Time>,
}

impl CertificateSigningRequest {
    /// The signer of users' certificates.
    pub const CLIENT_SIGNER: &str = "kubernetes.io/kube-apiserver-client";
    /// The condition of a request that may be signed.
    pub const APPROVED: &str = "Approved";
    /// The condition of a request that must not be signed.
    pub const DENIED: &str = "Denied";
    /// The condition of a request that the signer has refused.
    pub const FAILED: &str = "Failed";

    /// The request in PEM; empty if it is not valid base64.
    pub fn pem(&self) -> String {
        let bytes = STANDARD.decode(self.spec.request.replace(['\r', '\n'], ""));
        String::from_utf8_lossy(&bytes.unwrap_or_default()).into_owned()
    }

    /// `Pending`, or a list such as `Approved,Issued`.
    pub fn summary(&self) -> String {
        let mut words = vec![Self::APPROVED, Self::DENIED, Self::FAILED];
        words.retain(|condition| self.is(condition));
        words.extend(words.is_empty().then_some("Pending"));
        words.extend((!self.status.certificate.is_empty()).then_some("Issued"));
        words.join(",")
    }

    /// True if the condition of this type holds.
    pub fn is(&self, condition: &str) -> bool {
        let mut conditions = self.status.conditions.iter();
        conditions.any(|one| one.r#type == condition && one.status == "True")
    }
}
