//! Certificates that are issued and renewed automatically, as in `cert-manager.io/v1`.

use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::{Condition, ObjectMeta, StringMap, Time, is_default};

/// A certificate that is kept in a secret and renewed before it expires.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct Certificate {
    /// Name, labels and the like.
    pub metadata: ObjectMeta,
    /// Desired state.
    pub spec: CertificateSpec,
    /// Observed state.
    #[serde(skip_serializing_if = "is_default")]
    pub status: CertificateStatus,
}

/// Desired state of a certificate.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct CertificateSpec {
    /// The secret that gets `tls.crt`, `tls.key` and `ca.crt`.
    pub secret_name: String,
    /// Labels and annotations of the secret.
    #[serde(skip_serializing_if = "is_default")]
    pub secret_template: Option<CertificateSecretTemplate>,
    /// Who signs it.
    pub issuer_ref: IssuerReference,
    /// The host names it is for; `*.example.com` covers all names one level below.
    #[serde(skip_serializing_if = "is_default")]
    pub dns_names: Vec<String>,
    /// The IP addresses it is for.
    #[serde(skip_serializing_if = "is_default")]
    pub ip_addresses: Vec<String>,
    /// The URIs it is for.
    #[serde(skip_serializing_if = "is_default")]
    pub uris: Vec<String>,
    /// The e-mail addresses it is for.
    #[serde(skip_serializing_if = "is_default")]
    pub email_addresses: Vec<String>,
    /// The subject's common name, at most 64 characters.
    #[serde(skip_serializing_if = "is_default")]
    pub common_name: String,
    /// More of the subject.
    #[serde(skip_serializing_if = "is_default")]
    pub subject: Option<X509Subject>,
    /// How long it is valid, such as `2160h`; 90 days where not stated. An ACME server decides for itself.
    #[serde(skip_serializing_if = "is_default")]
    pub duration: Option<String>,
    /// How long before its end it is renewed, such as `360h`; a third of its life where not stated.
    #[serde(skip_serializing_if = "is_default")]
    pub renew_before: Option<String>,
    /// The same as a share of its life, in percent.
    #[serde(skip_serializing_if = "is_default")]
    pub renew_before_percentage: Option<i32>,
    /// True for a certificate that signs others.
    #[serde(skip_serializing_if = "is_default", rename = "isCA")]
    pub is_ca: bool,
    /// The usages of the key, such as `server auth`; `digital signature` and `key encipherment` where not stated.
    #[serde(skip_serializing_if = "is_default")]
    pub usages: Vec<String>,
    /// The options of the private key.
    #[serde(skip_serializing_if = "is_default")]
    pub private_key: Option<CertificatePrivateKey>,
    /// How many requests for it are kept; skep keeps none.
    #[serde(skip_serializing_if = "is_default")]
    pub revision_history_limit: Option<i32>,
    /// The subject as an LDAP name. Needs cert-manager.
    #[serde(skip_serializing_if = "is_default")]
    pub literal_subject: String,
    /// Alternative names by object identifier. Needs cert-manager.
    #[serde(skip_serializing_if = "is_default")]
    pub other_names: Option<Value>,
    /// Stores of Java and PKCS #12 in the secret. Needs cert-manager.
    #[serde(skip_serializing_if = "is_default")]
    pub keystores: Option<Value>,
    /// Further entries of the secret. Needs cert-manager.
    #[serde(skip_serializing_if = "is_default")]
    pub additional_output_formats: Option<Value>,
    /// False leaves the usages out of the request. Needs cert-manager.
    #[serde(skip_serializing_if = "is_default")]
    pub encode_usages_in_request: Option<bool>,
    /// The algorithm of the signature. Needs cert-manager.
    #[serde(skip_serializing_if = "is_default")]
    pub signature_algorithm: String,
    /// The names that a CA may sign. Needs cert-manager.
    #[serde(skip_serializing_if = "is_default")]
    pub name_constraints: Option<Value>,
    /// The hours in which it is renewed. Needs cert-manager.
    #[serde(skip_serializing_if = "is_default")]
    pub renewal: Option<Value>,
}

/// Labels and annotations of a certificate's secret.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct CertificateSecretTemplate {
    /// Annotations.
    #[serde(skip_serializing_if = "is_default")]
    pub annotations: StringMap,
    /// Labels.
    #[serde(skip_serializing_if = "is_default")]
    pub labels: StringMap,
}

/// Who signs a certificate.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct IssuerReference {
    /// The issuer's name.
    pub name: String,
    /// `Issuer`, of the certificate's namespace, `ClusterIssuer`, or the kind of an external issuer; Issuer where empty.
    #[serde(skip_serializing_if = "is_default")]
    pub kind: String,
    /// `cert-manager.io`, or the group of an external issuer, which needs cert-manager.
    #[serde(skip_serializing_if = "is_default")]
    pub group: String,
}

/// The subject of a certificate, besides its common name.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct X509Subject {
    /// Organizations.
    #[serde(skip_serializing_if = "is_default")]
    pub organizations: Vec<String>,
    /// Units of the organization.
    #[serde(skip_serializing_if = "is_default")]
    pub organizational_units: Vec<String>,
    /// Countries.
    #[serde(skip_serializing_if = "is_default")]
    pub countries: Vec<String>,
    /// States or provinces.
    #[serde(skip_serializing_if = "is_default")]
    pub provinces: Vec<String>,
    /// Cities.
    #[serde(skip_serializing_if = "is_default")]
    pub localities: Vec<String>,
    /// Streets.
    #[serde(skip_serializing_if = "is_default")]
    pub street_addresses: Vec<String>,
    /// Postal codes.
    #[serde(skip_serializing_if = "is_default")]
    pub postal_codes: Vec<String>,
    /// The serial number of the subject.
    #[serde(skip_serializing_if = "is_default")]
    pub serial_number: String,
}

/// The options of a certificate's private key.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct CertificatePrivateKey {
    /// ECDSA where neither it nor the size is stated, RSA where only the size is.
    #[serde(skip_serializing_if = "is_default")]
    pub algorithm: Option<PrivateKeyAlgorithm>,
    /// Bits: 2048, 3072 or 4096 for RSA, 256 or 384 for ECDSA; the first of them where not stated.
    #[serde(skip_serializing_if = "is_default")]
    pub size: i32,
    /// How the key is written; PKCS1 where not stated.
    #[serde(skip_serializing_if = "is_default")]
    pub encoding: Option<PrivateKeyEncoding>,
    /// Whether a renewed certificate gets a new key; Always where not stated.
    #[serde(skip_serializing_if = "is_default")]
    pub rotation_policy: Option<PrivateKeyRotationPolicy>,
}

/// The algorithm of a key.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub enum PrivateKeyAlgorithm {
    /// RSA.
    #[default]
    RSA,
    /// ECDSA over a NIST curve.
    ECDSA,
    /// Ed25519.
    Ed25519,
}

/// How a key is written in PEM.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub enum PrivateKeyEncoding {
    /// In the form of its algorithm: `RSA PRIVATE KEY`, `EC PRIVATE KEY`.
    #[default]
    PKCS1,
    /// `PRIVATE KEY`.
    PKCS8,
}

/// Whether a renewed certificate gets a new key.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub enum PrivateKeyRotationPolicy {
    /// Each time.
    #[default]
    Always,
    /// Only where there is none.
    Never,
}

/// Observed state of a certificate.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct CertificateStatus {
    /// How it is doing: Ready, Issuing.
    #[serde(skip_serializing_if = "is_default")]
    #[cfg_attr(test, schemars(extend("x-kubernetes-patch-merge-key" = "type")))]
    pub conditions: Vec<Condition>,
    /// From when it is valid.
    #[serde(skip_serializing_if = "is_default")]
    pub not_before: Option<Time>,
    /// When it expires.
    #[serde(skip_serializing_if = "is_default")]
    pub not_after: Option<Time>,
    /// When it is renewed.
    #[serde(skip_serializing_if = "is_default")]
    pub renewal_time: Option<Time>,
    /// How often it was issued.
    #[serde(skip_serializing_if = "is_default")]
    pub revision: Option<i32>,
    /// When issuing it failed last.
    #[serde(skip_serializing_if = "is_default")]
    pub last_failure_time: Option<Time>,
    /// How often issuing it failed in a row.
    #[serde(skip_serializing_if = "is_default")]
    pub failed_issuance_attempts: Option<i32>,
    /// The secret with the key of cert-manager's current request.
    #[serde(skip_serializing_if = "is_default")]
    pub next_private_key_secret_name: String,
    /// The ACME server's advice, as cert-manager records it.
    #[serde(skip_serializing_if = "is_default")]
    pub acme: Option<Value>,
}
