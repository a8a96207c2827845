//! API services: groups and versions that another server answers.

use serde::{Deserialize, Serialize};

use crate::{Condition, ObjectMeta, errors::Errors, is_default, kind::Rules, names, path::Path, validate};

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
    /// `Available` says whether the Service answers.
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

impl Rules for APIService {
    fn validate(&self, root: &Path<'_>, errors: &mut Errors) {
        let spec = &self.spec;
        let path = root.field("spec");
        let name = format!("{}.{}", spec.version, spec.group);
        if self.metadata.name != name {
            errors.invalid(
                &root.field("metadata.name"),
                format!("must be the version and the group: write `{name}`"),
            );
        }
        if !spec.group.is_empty() || spec.version != "v1" {
            validate::meta::reference(&spec.group, &path.field("group"), errors);
        }
        errors.about(
            &path.field("version"),
            &spec.version,
            names::service_name(&spec.version),
        );
        validate::meta::between(
            spec.group_priority_minimum,
            1,
            20_000,
            &path.field("groupPriorityMinimum"),
            errors,
        );
        validate::meta::between(
            spec.version_priority,
            1,
            1000,
            &path.field("versionPriority"),
            errors,
        );
        validate::meta::base64(&spec.ca_bundle, &path.field("caBundle"), errors);
        let has_ca = !spec.ca_bundle.is_empty();
        let skips = spec.insecure_skip_tls_verify;
        if has_ca && skips {
            errors.invalid(
                &path.field("insecureSkipTLSVerify"),
                "may not be true beside a caBundle",
            );
        }
        let path = path.field("service");
        match &spec.service {
            Some(service) => {
                validate::meta::required(&service.namespace, &path.field("namespace"), errors);
                validate::meta::required(&service.name, &path.field("name"), errors);
                validate::meta::port(service.port, &path.field("port"), errors);
            }
            None if has_ca || skips => {
                errors.required(&path, "is missing; caBundle and insecureSkipTLSVerify need it");
            }
            None => {}
        }
    }
}
