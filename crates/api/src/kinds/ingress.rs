//! HTTP routes from outside to services.

use serde::{Deserialize, Serialize};

use crate::{LoadBalancerStatus, ObjectMeta, is_default};

/// Routes HTTP requests from outside the cluster to services, by host and path.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct Ingress {
    /// Name, labels and the like; annotations with the prefix `nginx.ingress.kubernetes.io/` set options.
    pub metadata: ObjectMeta,
    /// Desired state.
    pub spec: IngressSpec,
    /// Observed state.
    #[serde(skip_serializing_if = "is_default")]
    pub status: IngressStatus,
}

/// Desired state of an ingress.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct IngressSpec {
    /// The IngressClass that serves it; the default class where not stated.
    #[serde(skip_serializing_if = "is_default")]
    pub ingress_class_name: Option<String>,
    /// Where requests go that no rule matches.
    #[serde(skip_serializing_if = "is_default")]
    pub default_backend: Option<IngressBackend>,
    /// Certificates by host.
    #[serde(skip_serializing_if = "is_default")]
    pub tls: Vec<IngressTls>,
    /// Routes by host.
    #[serde(skip_serializing_if = "is_default")]
    pub rules: Vec<IngressRule>,
}

/// A certificate for hosts.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct IngressTls {
    /// The hosts; those of the certificate where empty.
    #[serde(skip_serializing_if = "is_default")]
    pub hosts: Vec<String>,
    /// The secret with `tls.crt` and `tls.key`; the default certificate where empty.
    #[serde(skip_serializing_if = "is_default")]
    pub secret_name: String,
}

/// The routes of a host.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct IngressRule {
    /// The host; `*.example.com` stands for all names one level below. Every host where empty.
    #[serde(skip_serializing_if = "is_default")]
    pub host: String,
    /// Its routes; where left out, all its requests go to the default backend.
    #[serde(skip_serializing_if = "is_default")]
    pub http: Option<HttpIngressRuleValue>,
}

/// Routes by path.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct HttpIngressRuleValue {
    /// The routes; the longest path that matches counts.
    pub paths: Vec<HttpIngressPath>,
}

/// A route.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct HttpIngressPath {
    /// The path, beginning with `/`.
    #[serde(skip_serializing_if = "is_default")]
    pub path: String,
    /// How paths are compared with it.
    pub path_type: PathType,
    /// Where its requests go.
    pub backend: IngressBackend,
}

/// How paths are compared.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
pub enum PathType {
    /// As `Prefix`, or as a regular expression where `nginx.ingress.kubernetes.io/use-regex` is true.
    #[default]
    ImplementationSpecific,
    /// The path is the same.
    Exact,
    /// The path is the same, or below it: `/foo` matches `/foo/bar` and not `/foobar`.
    Prefix,
}

/// Where requests go.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct IngressBackend {
    /// A service of the same namespace.
    #[serde(skip_serializing_if = "is_default")]
    pub service: Option<IngressServiceBackend>,
    /// An object for another controller; skep answers such requests with 503.
    #[serde(skip_serializing_if = "is_default")]
    pub resource: Option<TypedLocalObjectReference>,
}

/// A port of a service.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct IngressServiceBackend {
    /// The service.
    pub name: String,
    /// Its port, by name or number.
    #[serde(skip_serializing_if = "is_default")]
    pub port: ServiceBackendPort,
}

/// A port of a service, by name or number.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct ServiceBackendPort {
    /// Its name.
    #[serde(skip_serializing_if = "is_default")]
    pub name: String,
    /// Its number.
    #[serde(skip_serializing_if = "is_default")]
    pub number: i32,
}

/// Observed state of an ingress.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct IngressStatus {
    /// Where it is reached from outside.
    #[serde(skip_serializing_if = "is_default")]
    pub load_balancer: LoadBalancerStatus,
}

/// Who serves ingresses.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct IngressClass {
    /// Name, labels and the like; the annotation `ingressclass.kubernetes.io/is-default-class` makes it the default one.
    pub metadata: ObjectMeta,
    /// Desired state.
    pub spec: IngressClassSpec,
}

/// Desired state of an ingress class.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct IngressClassSpec {
    /// The program that serves it: `skep.io/ingress`, or `k8s.io/ingress-nginx`, whose manifests skep serves as well. It may not
    /// change.
    pub controller: String,
    /// The controller's settings; skep reads none.
    #[serde(skip_serializing_if = "is_default")]
    pub parameters: Option<IngressClassParametersReference>,
}

/// Refers to the settings of an ingress controller.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
pub struct IngressClassParametersReference {
    /// The API group of the object.
    #[serde(skip_serializing_if = "is_default")]
    pub api_group: Option<String>,
    /// Its kind.
    pub kind: String,
    /// Its name.
    pub name: String,
    /// `Cluster` or `Namespace`; the former where not stated.
    #[serde(skip_serializing_if = "is_default")]
    pub scope: Option<String>,
    /// Its namespace, where the scope is `Namespace`.
    #[serde(skip_serializing_if = "is_default")]
    pub namespace: Option<String>,
}

/// Refers to an object of any kind in the same namespace.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(default, rename_all = "camelCase")]
#[cfg_attr(test, schemars(extend("x-kubernetes-map-type" = "atomic")))]
pub struct TypedLocalObjectReference {
    /// Its API group.
    #[serde(skip_serializing_if = "is_default")]
    pub api_group: Option<String>,
    /// Its kind.
    pub kind: String,
    /// Its name.
    pub name: String,
}

impl IngressClass {
    /// skep's own controller.
    pub const CONTROLLER: &'static str = "skep.io/ingress";

    /// The controller of ingress-nginx, whose classes skep serves too.
    pub const NGINX_CONTROLLER: &'static str = "k8s.io/ingress-nginx";

    /// The annotation of the default class.
    pub const IS_DEFAULT: &'static str = "ingressclass.kubernetes.io/is-default-class";

    /// True if skep serves it: its own, and that of ingress-nginx unless that program has taken it over.
    pub fn is_served(&self) -> bool {
        let awaits_program = self
            .metadata
            .annotations
            .contains_key(crate::marks::AWAITS_PROGRAM);
        self.spec.controller == Self::CONTROLLER
            || self.spec.controller == Self::NGINX_CONTROLLER
                && (awaits_program || !self.is_of_ingress_nginx())
    }

    /// True if it has come with the manifests of ingress-nginx.
    pub fn is_of_ingress_nginx(&self) -> bool {
        let has = |key: &str, value: &str| self.metadata.labels.get(key).is_some_and(|own| own == value);
        self.spec.controller == Self::NGINX_CONTROLLER
            && has("app.kubernetes.io/name", "ingress-nginx")
            && has("app.kubernetes.io/component", "controller")
    }

    /// True if it is the default class.
    pub fn is_default_class(&self) -> bool {
        let annotation = self.metadata.annotations.get(Self::IS_DEFAULT);
        annotation.is_some_and(|value| value == "true")
    }
}
