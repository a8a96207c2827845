//! The issuers of certificates, as in `cert-manager.io/v1`.

use serde::{Deserialize, Serialize};

use crate::{AcmeDns01, Condition, ObjectMeta, SecretKeySelector, StringMap, is_default};

/// Signs the certificates of its namespace.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct Issuer {
    /// Name, labels and the like.
    pub metadata: ObjectMeta,
    /// Desired state.
    pub spec: IssuerSpec,
    /// Observed state.
    #[serde(skip_serializing_if = "is_default")]
    pub status: IssuerStatus,
}

/// Signs the certificates of all namespaces.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct ClusterIssuer {
    /// Name, labels and the like.
    pub metadata: ObjectMeta,
    /// Desired state.
    pub spec: IssuerSpec,
    /// Observed state.
    #[serde(skip_serializing_if = "is_default")]
    pub status: IssuerStatus,
}

/// How certificates are signed: exactly one of the fields.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct IssuerSpec {
    /// By an ACME server such as Let's Encrypt.
    #[serde(skip_serializing_if = "is_default")]
    pub acme: Option<AcmeIssuer>,
    /// By a CA whose certificate and key are in a secret.
    #[serde(skip_serializing_if = "is_default")]
    pub ca: Option<CaIssuer>,
    /// By the certificate's own key.
    #[serde(skip_serializing_if = "is_default")]
    pub self_signed: Option<SelfSignedIssuer>,
}

/// An ACME server and how it is shown that a name is ours.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct AcmeIssuer {
    /// The address of its directory.
    pub server: String,
    /// Where the server writes to about the certificates.
    #[serde(skip_serializing_if = "is_default")]
    pub email: String,
    /// The secret that keeps the account's key; made where missing.
    pub private_key_secret_ref: SecretKeySelector,
    /// PEM certificates of the CA that the server's own certificate is from, in base64.
    #[serde(skip_serializing_if = "is_default")]
    pub ca_bundle: String,
    /// True where the server's own certificate is not checked.
    #[serde(skip_serializing_if = "is_default", rename = "skipTLSVerify")]
    pub skip_tls_verify: bool,
    /// The kind of certificate to order, among those that the server offers, such as `shortlived`.
    #[serde(skip_serializing_if = "is_default")]
    pub profile: String,
    /// Ties the account to one that the server knows already.
    #[serde(skip_serializing_if = "is_default")]
    pub external_account_binding: Option<AcmeExternalAccountBinding>,
    /// How it is shown that a name is ours.
    #[serde(skip_serializing_if = "is_default")]
    pub solvers: Vec<AcmeSolver>,
}

/// Ties an ACME account to one that the server knows already.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct AcmeExternalAccountBinding {
    /// The id of the key.
    #[serde(rename = "keyID")]
    pub key_id: String,
    /// The secret with the key, in base64url.
    pub key_secret_ref: SecretKeySelector,
}

/// How it is shown that a name is ours.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct AcmeSolver {
    /// The certificates that it is for; all where left out.
    #[serde(skip_serializing_if = "is_default")]
    pub selector: Option<AcmeSolverSelector>,
    /// By an answer over HTTP at the name itself.
    #[serde(skip_serializing_if = "is_default")]
    pub http01: Option<AcmeHttp01>,
    /// By a record in the DNS; the only way for wildcards.
    #[serde(skip_serializing_if = "is_default")]
    pub dns01: Option<AcmeDns01>,
}

/// The names that a solver is for: every stated field has to match.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct AcmeSolverSelector {
    /// Labels of the certificates.
    #[serde(skip_serializing_if = "is_default")]
    pub match_labels: StringMap,
    /// These names.
    #[serde(skip_serializing_if = "is_default")]
    pub dns_names: Vec<String>,
    /// Names in these zones.
    #[serde(skip_serializing_if = "is_default")]
    pub dns_zones: Vec<String>,
}

/// Shows over HTTP that a name is ours; skep's own ingress answers.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct AcmeHttp01 {
    /// Settings of the ingress that answers.
    #[serde(skip_serializing_if = "is_default")]
    pub ingress: Option<AcmeHttp01Ingress>,
    /// The Gateways at which the ACME server's requests arrive.
    #[serde(rename = "gatewayHTTPRoute", skip_serializing_if = "is_default")]
    pub gateway_http_route: Option<AcmeHttp01Gateway>,
}

/// The Gateways that answer an ACME server. They need no route for it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct AcmeHttp01Gateway {
    /// Gateways that skep serves.
    #[serde(skip_serializing_if = "is_default")]
    pub parent_refs: Vec<AcmeGatewayReference>,
}

/// Names a Gateway.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct AcmeGatewayReference {
    /// The name of the Gateway.
    pub name: String,
    /// Its namespace; that of the certificate by default.
    #[serde(skip_serializing_if = "is_default")]
    pub namespace: String,
}

/// Settings of the ingress that answers an ACME server.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct AcmeHttp01Ingress {
    /// Its class, by annotation; one that skep serves.
    #[serde(skip_serializing_if = "is_default")]
    pub class: Option<String>,
    /// Its class.
    #[serde(skip_serializing_if = "is_default")]
    pub ingress_class_name: Option<String>,
    /// The ingress that is changed for it; skep needs none.
    #[serde(skip_serializing_if = "is_default")]
    pub name: String,
}

/// A CA in a secret.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct CaIssuer {
    /// The secret with `tls.crt` and `tls.key`; that of a ClusterIssuer is in the namespace `kube-system`, or in `cert-manager`.
    pub secret_name: String,
}

/// Certificates are signed with their own key.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct SelfSignedIssuer {}

/// Observed state of an issuer.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct IssuerStatus {
    /// How it is doing: Ready.
    #[serde(skip_serializing_if = "is_default")]
    #[cfg_attr(test, schemars(extend("x-kubernetes-patch-merge-key" = "type")))]
    pub conditions: Vec<Condition>,
    /// Its account with an ACME server.
    #[serde(skip_serializing_if = "is_default")]
    pub acme: Option<AcmeIssuerStatus>,
}

/// An account with an ACME server.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct AcmeIssuerStatus {
    /// Its address.
    #[serde(skip_serializing_if = "is_default")]
    pub uri: String,
    /// The e-mail address that it was registered with.
    #[serde(skip_serializing_if = "is_default")]
    pub last_registered_email: String,
}
