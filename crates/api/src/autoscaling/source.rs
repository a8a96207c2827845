//! Where a custom metric comes from. A manifest never holds an address: it names a Service, or a source that the operator of the
//! servers has configured.

use serde_json::Value;

use crate::{
    Reason,
    errors::Errors,
    path::Path,
    rollout::fields::{Fields, Read, name, text, whole},
};

const FIELDS: [&str; 8] = [
    "source",
    "service",
    "namespace",
    "port",
    "podPort",
    "query",
    "path",
    "field",
];

/// How a custom metric is read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Source {
    /// The provider of the metric.
    pub origin: Origin,
    /// PromQL; by default the metric's name and labels.
    pub query: Option<String>,
    /// An HTTP path that answers with a number, in place of a Prometheus query.
    pub path: Option<String>,
    /// The number's place in a JSON answer, such as `queues.0.messages`.
    pub field: Option<String>,
}

/// The provider that is queried for a metric.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Origin {
    /// The source of this name in the servers' configuration.
    Configured(String),
    /// A ready pod of a Service.
    Service {
        /// The autoscaler's own if `None`.
        namespace: Option<String>,
        /// The Service's name.
        name: String,
        /// The Service's first port if `None`.
        port: Option<u16>,
    },
    /// Each pod of the workload, at this port.
    Pods(u16),
}

impl Default for Source {
    /// The source of metrics that the annotation does not mention.
    fn default() -> Self {
        Self {
            origin: Origin::Configured("prometheus".to_owned()),
            query: None,
            path: None,
            field: None,
        }
    }
}

impl Source {
    pub(super) fn parse(value: &Value, path: &Path<'_>, errors: &mut Errors) -> Option<Self> {
        if value.get("url").is_some() {
            let message = "is the operator's choice: write `service`, or `source` with a name from the servers' --autoscaling-config";
            errors.push(&path.field("url"), Reason::Forbidden, message);
            return None;
        }
        let mut fields = Fields::of(value, &FIELDS, path, errors)?;
        if let Some(problem) = contradiction(value) {
            fields.invalid(problem);
        }
        let port = whole(1..=u16::MAX);
        let service = fields.optional("service", name).map(|service| Origin::Service {
            namespace: fields.optional("namespace", name),
            name: service,
            port: fields.optional("port", &port),
        });
        let configured = fields.optional("source", name).map(Origin::Configured);
        let pods = fields.optional("podPort", &port).map(Origin::Pods);
        Some(Self {
            origin: service.or(configured).or(pods).unwrap_or(Self::default().origin),
            query: fields.optional("query", text),
            path: fields.optional("path", http_path),
            field: fields.optional("field", text),
        })
    }
}

fn contradiction(value: &Value) -> Option<&'static str> {
    let has = |name: &str| value.get(name).is_some();
    let origins = ["source", "service", "podPort"]
        .into_iter()
        .filter(|name| has(name));
    let in_cluster = has("service") || has("podPort");
    let rules = [
        (
            origins.count() > 1,
            "source, service and podPort exclude each other: write one of them",
        ),
        (
            (has("namespace") || has("port")) && !has("service"),
            "namespace and port need service",
        ),
        (
            has("query") && (has("path") || has("field")),
            "query is for Prometheus, path and field are for other servers: write one or the other",
        ),
        (
            has("path") && !in_cluster,
            "path needs service or podPort: the address of a source is the operator's choice",
        ),
        (has("podPort") && !has("path"), "podPort needs path"),
        (has("field") && in_cluster && !has("path"), "field needs path"),
    ];
    rules
        .into_iter()
        .find_map(|(broken, problem)| broken.then_some(problem))
}

fn http_path(value: &Value) -> Read<String> {
    let path = text(value)?;
    if path.starts_with('/') && path.bytes().all(|byte| byte.is_ascii_graphic()) {
        return Ok(path);
    }
    Err("should begin with / and have spaces and special characters percent-encoded".to_owned())
}
