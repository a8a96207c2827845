//! A request as webhooks and admission policies see it.

use serde_json::{Value, json};
use skep_access::{User, audit::Trail};
use skep_api::{Kind, ObjectKey, OperationType};

use super::view::View;
use crate::stamp::uid;

/// A request, as the rules of webhooks see it.
#[derive(Clone, Copy)]
pub(crate) struct Request<'a> {
    pub operation: OperationType,
    pub kind: Kind,
    pub key: &'a ObjectKey,
    /// Without the group.
    pub version: &'a str,
    pub subresource: &'a str,
    pub user: &'a User,
    pub dry_run: bool,
    /// The request's entry in the audit log.
    pub trail: Option<&'a Trail>,
}

impl<'a> Request<'a> {
    /// A request for the object itself, in its kind's own version.
    pub(crate) fn new(operation: OperationType, kind: Kind, key: &'a ObjectKey, user: &'a User) -> Self {
        Self {
            operation,
            kind,
            key,
            version: kind.version(),
            subresource: "",
            user,
            dry_run: false,
            trail: None,
        }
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
