//! [`View`]: the API version in which a webhook or a policy sees a request, and the request in that version.

use serde_json::{Value, json};
use skep_api::{OperationType, WebhookMatchPolicy};
use skep_proto::request::Conversion;
use skep_server_rest::converted_aliases;
use skep_state::State;

use super::request::Request;
use crate::stamp::uid;

/// One of the versions in which the request's kind is served.
#[derive(Clone, Debug)]
pub(crate) struct View {
    pub group: &'static str,
    pub version: String,
    /// For another version of a built-in kind, such as `autoscaling/v1`.
    conversion: Option<Conversion>,
}

impl View {
    /// The request's own version.
    pub(super) fn of(request: &Request<'_>) -> Self {
        Self {
            group: request.kind.group(),
            version: request.version.to_owned(),
            conversion: None,
        }
    }

    /// The versions that a rule may name, with the request's own first.
    pub(super) fn all(
        state: &State,
        policy: WebhookMatchPolicy,
        request: &Request<'_>,
    ) -> impl Iterator<Item = Self> {
        let kind = request.kind;
        let definitions = state.catalog().definition(kind).into_iter();
        let defined = definitions.flat_map(|definition| definition.versions());
        let defined = defined.map(move |version| Self {
            group: kind.group(),
            version: version.name.clone(),
            conversion: None,
        });
        let aliases = converted_aliases().into_iter();
        let aliases = aliases.filter(move |alias| alias.kind == kind).map(|alias| Self {
            group: alias.group,
            version: alias.version.to_owned(),
            conversion: alias.conversion,
        });
        let others = (policy == WebhookMatchPolicy::Equivalent).then(|| defined.chain(aliases));
        std::iter::once(Self::of(request)).chain(others.into_iter().flatten())
    }

    /// True if [`Self::shown`] changes more than `apiVersion`.
    pub(super) fn has_other_fields(&self) -> bool {
        self.conversion.is_some()
    }

    /// A document of the request in this version. Without a conversion webhook, the versions of a custom kind differ in name only.
    pub(super) fn shown(&self, request: &Request<'_>, document: &Value) -> Value {
        let mut document = document.clone();
        if document["kind"] == request.kind.as_str() {
            if let Some(conversion) = self.conversion {
                (conversion.to_client)(&mut document);
            } else if self.version != request.version {
                document["apiVersion"] = format!("{}/{}", self.group, self.version).into();
            }
        }
        document
    }

    /// The reverse of [`Self::shown`].
    pub(super) fn restored(&self, request: &Request<'_>, mut document: Value) -> Value {
        if document["kind"] == request.kind.as_str() {
            if let Some(conversion) = self.conversion {
                (conversion.from_client)(&mut document);
            } else if self.version != request.version {
                document["apiVersion"] = format!("{}/{}", self.group, request.version).into();
            }
        }
        document
    }
}

/// The request, with its objects in this version.
pub(super) fn admission_request(view: &View, request: &Request<'_>, object: &Value, old: &Value) -> Value {
    let Request { kind, key, .. } = *request;
    let resource =
        |group: &str, version: &str| json!({ "group": group, "version": version, "resource": kind.plural() });
    let converted = |document: &Value| view.shown(request, document);
    let subject = if object.is_null() { old } else { object };
    json!({
        "uid": uid(),
        "kind": group_version_kind(&converted(subject)),
        "resource": resource(view.group, &view.version),
        "subResource": request.subresource,
        "requestKind": group_version_kind(subject),
        "requestResource": resource(kind.group(), request.version),
        "requestSubResource": request.subresource,
        "name": subject["metadata"]["name"].as_str().unwrap_or(&key.name),
        "namespace": key.namespace,
        "operation": request.operation,
        "userInfo": request.user,
        "object": converted(object),
        "oldObject": converted(old),
        "dryRun": request.dry_run,
        "options": options(request),
    })
}

fn group_version_kind(document: &Value) -> Value {
    let api_version = document["apiVersion"].as_str().unwrap_or_default();
    let (group, version) = api_version.split_once('/').unwrap_or(("", api_version));
    json!({ "group": group, "version": version, "kind": document["kind"] })
}

fn options(request: &Request<'_>) -> Value {
    let kind = match request.operation {
        OperationType::Create => "CreateOptions",
        OperationType::Update => "UpdateOptions",
        OperationType::Delete => "DeleteOptions",
        OperationType::Connect | OperationType::All => return Value::Null,
    };
    json!({ "apiVersion": "meta.k8s.io/v1", "kind": kind, "dryRun": request.dry_run.then_some(["All"]) })
}
