//! The issuers of certificates, as in `cert-manager.io/v1`.

use serde::{Deserialize, Serialize};
use serde_json::Value;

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
    /// By Vault. Needs cert-manager.
    #[serde(skip_serializing_if = "is_default")]
    pub vault: Option<Value>,
    /// By Venafi. Needs cert-manager.
    #[serde(skip_serializing_if = "is_default")]
    pub venafi: Option<Value>,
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
    /// The root of the chain to take. Needs cert-manager.
    #[serde(skip_serializing_if = "is_default")]
    pub preferred_chain: String,
    /// True where a missing account key is not made. Needs cert-manager.
    #[serde(skip_serializing_if = "is_default")]
    pub disable_account_key_generation: bool,
    /// True where orders state a duration. Needs cert-manager.
    #[serde(skip_serializing_if = "is_default")]
    pub enable_duration_feature: bool,
    /// `None` ignores the advice of the server. Needs cert-manager.
    #[serde(skip_serializing_if = "is_default")]
    pub renewal_information_source: String,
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
    /// Deprecated, and without effect.
    #[serde(skip_serializing_if = "is_default")]
    pub key_algorithm: String,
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
    /// A pause in place of the check of the answer. Needs cert-manager.
    #[serde(skip_serializing_if = "is_default")]
    pub wait_instead_of_self_check: String,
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
    /// The type of the solver's Service. Only cert-manager needs it.
    #[serde(skip_serializing_if = "is_default")]
    pub service_type: String,
    /// The solver's pod. Only cert-manager needs it.
    #[serde(skip_serializing_if = "is_default")]
    pub pod_template: Option<Value>,
    /// The labels of the solver's route. Only cert-manager needs it.
    #[serde(skip_serializing_if = "is_default")]
    pub labels: StringMap,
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
    /// The API group of the Gateway.
    #[serde(skip_serializing_if = "is_default")]
    pub group: String,
    /// `Gateway`.
    #[serde(skip_serializing_if = "is_default")]
    pub kind: String,
    /// The listener for the solver's route. Only cert-manager needs it.
    #[serde(skip_serializing_if = "is_default")]
    pub section_name: String,
    /// The port for the solver's route. Only cert-manager needs it.
    #[serde(skip_serializing_if = "is_default")]
    pub port: Option<i32>,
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
    /// The type of the solver's Service. Only cert-manager needs it.
    #[serde(skip_serializing_if = "is_default")]
    pub service_type: String,
    /// The solver's pod. Only cert-manager needs it.
    #[serde(skip_serializing_if = "is_default")]
    pub pod_template: Option<Value>,
    /// The solver's Ingress. Only cert-manager needs it.
    #[serde(skip_serializing_if = "is_default")]
    pub ingress_template: Option<Value>,
}

/// A CA in a secret.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct CaIssuer {
    /// The secret with `tls.crt` and `tls.key`; that of a ClusterIssuer is in the namespace `kube-system`, or in `cert-manager`.
    pub secret_name: String,
    /// URLs of revocation lists. Needs cert-manager.
    #[serde(skip_serializing_if = "is_default")]
    pub crl_distribution_points: Vec<String>,
    /// URLs of OCSP responders. Needs cert-manager.
    #[serde(skip_serializing_if = "is_default")]
    pub ocsp_servers: Vec<String>,
    /// URLs of the CA's certificate. Needs cert-manager.
    #[serde(skip_serializing_if = "is_default", rename = "issuingCertificateURLs")]
    pub issuing_certificate_urls: Vec<String>,
}

/// Certificates are signed with their own key.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct SelfSignedIssuer {
    /// URLs of revocation lists. Needs cert-manager.
    #[serde(skip_serializing_if = "is_default")]
    pub crl_distribution_points: Vec<String>,
}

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
    /// cert-manager's hash of the account's key.
    #[serde(skip_serializing_if = "is_default")]
    pub last_private_key_hash: String,
}
