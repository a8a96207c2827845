//! The fields of the objects, as skep reads them. The definitions describe them; defaults are repeated here, as an installed
//! definition may be of any release.
#![expect(missing_docs, reason = "the definitions describe the fields")]

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize, de::DeserializeOwned};
use serde_json::Value;
use skep_api::{CustomObject, LabelSelector, ObjectKey, StringMap};

use crate::GatewayKind;

/// Reads the `spec` of an object.
pub(crate) fn of<T: DeserializeOwned>(object: &CustomObject) -> Result<T, serde_json::Error> {
    T::deserialize(object.field("spec").unwrap_or(&Value::Null))
}

/// Any reference to an object, or to a part of it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Reference {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub group: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub kind: Option<String>,
    pub name: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub namespace: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub section_name: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub port: Option<u16>,
}

impl Reference {
    /// True if group and kind are these, or left out.
    pub fn is(&self, group: &str, kind: &str) -> bool {
        self.group.as_deref().is_none_or(|own| own == group)
            && self.kind.as_deref().is_none_or(|own| own == kind)
    }

    /// The key of the object, for a reference in this namespace.
    pub fn key(&self, namespace: &str) -> ObjectKey {
        ObjectKey::new(self.namespace.as_deref().unwrap_or(namespace), &self.name)
    }

    /// Kind and group, for messages.
    pub(crate) fn kind_name(&self) -> String {
        let kind = self.kind.as_deref().unwrap_or_default();
        match self.group.as_deref().unwrap_or_default() {
            "" => kind.to_owned(),
            group => format!("{kind}.{group}"),
        }
    }
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct GatewaySpec {
    pub gateway_class_name: String,
    pub listeners: Vec<ListenerSpec>,
    pub addresses: Vec<Address>,
    pub infrastructure: Infrastructure,
    pub tls: GatewayTls,
    pub allowed_listeners: AllowedRoutes,
}

impl GatewaySpec {
    /// `None` if the object is no Gateway.
    pub fn of(object: &CustomObject) -> Option<Self> {
        (object.kind == GatewayKind::Gateway.kind()).then(|| of(object).ok())?
    }
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub struct Address {
    pub r#type: Option<String>,
    pub value: String,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Infrastructure {
    pub labels: StringMap,
    pub annotations: StringMap,
    pub parameters_ref: Option<Reference>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub struct GatewayTls {
    pub backend: ClientCertificate,
    pub frontend: Frontend,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct ClientCertificate {
    pub client_certificate_ref: Option<Reference>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Frontend {
    pub default: FrontendTls,
    pub per_port: Vec<PortTls>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub struct PortTls {
    pub port: u16,
    pub tls: FrontendTls,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub struct FrontendTls {
    pub validation: Option<ClientValidation>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct ClientValidation {
    pub ca_certificate_refs: Vec<Reference>,
    pub mode: String,
}

impl ClientValidation {
    /// True if clients without a valid certificate are let in.
    pub fn is_insecure(&self) -> bool {
        self.mode == "AllowInsecureFallback"
    }
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct ListenerSpec {
    pub name: String,
    pub hostname: String,
    pub port: u16,
    pub protocol: String,
    pub tls: ListenerTls,
    pub allowed_routes: AllowedRoutes,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct ListenerTls {
    pub mode: String,
    pub certificate_refs: Vec<Reference>,
    pub options: BTreeMap<String, String>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub struct AllowedRoutes {
    pub kinds: Vec<Reference>,
    pub namespaces: Namespaces,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub struct Namespaces {
    pub from: String,
    pub selector: Option<LabelSelector>,
}

/// The fields that all kinds of routes attach by.
#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct RouteHead {
    pub(crate) parent_refs: Vec<Reference>,
    pub(crate) hostnames: Vec<String>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct RouteRules {
    pub(crate) rules: Vec<RuleSpec>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct RuleSpec {
    pub(crate) matches: Vec<MatchSpec>,
    pub(crate) filters: Vec<FilterSpec>,
    pub(crate) backend_refs: Vec<BackendSpec>,
    pub(crate) timeouts: Timeouts,
    pub(crate) retry: Option<RetrySpec>,
    /// `name`, and the fields of the experimental channel.
    #[serde(flatten)]
    pub(crate) others: BTreeMap<String, Value>,
}

impl RuleSpec {
    /// Its backends and mirrors.
    pub(crate) fn references(&self) -> impl Iterator<Item = &Reference> {
        let of_backends = self.backend_refs.iter().flat_map(|backend| &backend.filters);
        let filters = self.filters.iter().chain(of_backends);
        let mirrors = filters.map(|filter| &filter.request_mirror.backend_ref);
        let backends = self.backend_refs.iter().map(|backend| &backend.reference);
        backends
            .chain(mirrors)
            .filter(|reference| !reference.name.is_empty())
    }
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct Timeouts {
    pub(crate) request: Option<String>,
    pub(crate) backend_request: Option<String>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct RetrySpec {
    pub(crate) codes: Vec<u16>,
    pub(crate) attempts: Option<i64>,
    pub(crate) backoff: Option<String>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct MatchSpec {
    pub(crate) path: Option<ValueSpec>,
    pub(crate) method: Option<MethodSpec>,
    pub(crate) headers: Vec<ValueSpec>,
    pub(crate) query_params: Vec<ValueSpec>,
}

#[derive(Debug, Deserialize)]
#[serde(untagged)]
pub(crate) enum MethodSpec {
    Http(String),
    Grpc {
        r#type: Option<String>,
        service: Option<String>,
        method: Option<String>,
    },
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct ValueSpec {
    pub(crate) r#type: Option<String>,
    pub(crate) name: String,
    pub(crate) value: String,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct BackendSpec {
    #[serde(flatten)]
    pub(crate) reference: Reference,
    pub(crate) weight: Option<u32>,
    pub(crate) filters: Vec<FilterSpec>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct FilterSpec {
    pub(crate) r#type: String,
    pub(crate) request_header_modifier: HeaderModifier,
    pub(crate) response_header_modifier: HeaderModifier,
    pub(crate) request_redirect: Redirect,
    pub(crate) url_rewrite: Rewrite,
    pub(crate) request_mirror: MirrorSpec,
    pub(crate) cors: Cors,
    pub(crate) extension_ref: Reference,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct MirrorSpec {
    pub(crate) backend_ref: Reference,
    pub(crate) percent: Option<u32>,
    pub(crate) fraction: Option<Fraction>,
}

#[derive(Debug, Deserialize)]
pub(crate) struct Fraction {
    pub(crate) numerator: u32,
    pub(crate) denominator: Option<u32>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct HeaderModifier {
    pub set: Vec<Header>,
    pub add: Vec<Header>,
    pub remove: Vec<String>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Header {
    pub name: String,
    pub value: String,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Redirect {
    pub scheme: Option<String>,
    pub hostname: Option<String>,
    pub port: Option<u16>,
    pub path: PathModifier,
    pub status_code: Option<u16>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Rewrite {
    pub hostname: Option<String>,
    pub path: PathModifier,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct PathModifier {
    pub replace_full_path: Option<String>,
    pub replace_prefix_match: Option<String>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Cors {
    pub allow_origins: Vec<String>,
    pub allow_methods: Vec<String>,
    pub allow_headers: Vec<String>,
    pub expose_headers: Vec<String>,
    pub allow_credentials: bool,
    pub max_age: Option<u32>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct GrantSpec {
    pub(crate) from: Vec<Reference>,
    pub(crate) to: Vec<Reference>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct PolicySpec {
    pub(crate) target_refs: Vec<Reference>,
    pub(crate) validation: ServerValidation,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct ServerValidation {
    pub(crate) hostname: String,
    pub(crate) ca_certificate_refs: Vec<Reference>,
    #[serde(rename = "wellKnownCACertificates")]
    pub(crate) well_known: Option<String>,
    pub(crate) subject_alt_names: Vec<AltName>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct AltName {
    pub hostname: Option<String>,
    pub uri: Option<String>,
}
