//! [`Call`]: a request whose resource and verb are known.

use std::sync::Arc;

use bytes::Bytes;
use http::{Method, StatusCode, request::Parts};
use skep_access::Attributes;
use skep_api::{FieldSelector, Kind, ObjectKey};
use skep_proto::request::Subresource;
use skep_state::State;

use crate::{
    ApiError, Backend, Result, Selection,
    path::ResourcePath,
    query::Query,
    resource::{Action, Resource, Source, SubresourceSpec, api_version},
    versions,
};

/// A request for a verb that its resource supports.
pub(crate) struct Call {
    pub backend: Arc<dyn Backend>,
    pub head: Parts,
    pub query: Query,
    /// Empty until the request is authorized.
    pub body: Bytes,
    /// As in discovery and RBAC rules.
    pub verb: &'static str,
    pub resource: Resource,
    pub subresource: Option<SubresourceSpec>,
    /// The name is empty for a collection, the namespace for all namespaces and for cluster-scoped resources.
    pub key: ObjectKey,
    /// The field selector, in the names of the stored kind.
    pub fields: String,
    /// The path behind the subresource `proxy`.
    pub tail: String,
}

impl Call {
    pub(crate) async fn resolve(backend: Arc<dyn Backend>, path: ResourcePath, head: Parts) -> Result<Self> {
        let (resource, subresource) = match locate(&backend.view(), &path) {
            Ok(found) => found,
            // The definition of a custom resource may just have been written through another server.
            Err(_) => locate(&*backend.read().await?, &path)?,
        };
        let query = Query::parse(head.uri.query().unwrap_or_default());
        let verb = verb(&head.method, &path, &query);
        let supported = subresource.map_or(resource.verbs(), |subresource| subresource.verbs());
        let is_proxy = subresource.is_some_and(|subresource| matches!(subresource.action, Action::Proxy));
        // Discovery has no word for OPTIONS, which only a rule for all verbs allows.
        let Some(verb) = verb.filter(|verb| is_proxy || supported.contains(verb)) else {
            return Err(not_allowed(&head, supported));
        };
        let is_collection = path.key.name.is_empty() && matches!(verb, "list" | "watch");
        if resource.namespaced && path.key.namespace.is_empty() && !is_collection {
            return Err(not_served(&format!(
                "{} are namespaced: add /namespaces/NAME to the path",
                resource.qualified()
            )));
        }
        let fields = field_selector(&resource, &path, &query);
        Ok(Self {
            backend,
            head,
            query,
            body: Bytes::new(),
            verb,
            resource,
            subresource,
            key: path.key,
            fields,
            tail: path.tail,
        })
    }

    /// True for reviews and token requests, which the backend authorizes and audits by their content.
    pub(crate) fn is_review(&self) -> bool {
        self.resource.source == Source::Review
            || self
                .subresource
                .is_some_and(|subresource| matches!(subresource.action, Action::Token))
    }

    /// The request as RBAC sees it.
    pub(crate) fn attributes(&self) -> Attributes {
        // A WebSocket begins with a GET, but is no read.
        let verb = match self.subresource.map(|subresource| subresource.action) {
            Some(Action::Stream(_)) => "create",
            _ => self.verb,
        };
        let namespace = match self.resource.source {
            Source::Stored(Kind::Namespace) => &self.key.name,
            _ => &self.key.namespace,
        };
        Attributes::resource(verb, self.resource.group, self.resource.plural)
            .in_namespace(namespace)
            .named(self.selected_name().as_deref().unwrap_or(&self.key.name))
            .subresource(self.subresource.map_or("", |subresource| subresource.name))
    }

    /// The name that a list or watch is restricted to, which a rule with `resourceNames` may allow.
    fn selected_name(&self) -> Option<String> {
        let kind = self
            .resource
            .stored_kind()
            .filter(|_| matches!(self.verb, "list" | "watch"))?;
        let selector = FieldSelector::parse(kind, &self.fields).ok()?;
        selector.exact("metadata.name").map(str::to_owned)
    }

    pub(crate) fn selection(&self) -> Selection<'_> {
        // An empty resource selects the namespaces without a name: none, but with revisions and bookmarks as usual.
        let (kind, fields) = match self.resource.stored_kind() {
            Some(kind) if self.selects_after_conversion() => (kind, ""),
            Some(kind) => (kind, self.fields.as_str()),
            None => (Kind::Namespace, "metadata.name="),
        };
        Selection {
            kind,
            namespace: &self.key.namespace,
            labels: self.query.text("labelSelector"),
            fields,
        }
    }

    /// True if the resource's versions are converted by a webhook.
    pub(crate) fn is_converted(&self) -> bool {
        let Some(kind) = self.resource.stored_kind().filter(|kind| kind.is_custom()) else {
            return false;
        };
        let state = self.backend.view();
        let definition = state.catalog().definition(kind);
        definition.is_some_and(|definition| definition.conversion_webhook().is_some())
    }

    /// True if the field selector names fields that stored objects may lack until they are converted.
    pub(crate) fn selects_after_conversion(&self) -> bool {
        let mut terms = self.fields.split(',').filter(|term| !term.is_empty());
        terms.any(|term| !term.starts_with("metadata.")) && self.is_converted()
    }

    /// The part of the object that is read or written; `None` for the object itself.
    pub(crate) fn part(&self) -> Option<Subresource> {
        match self.subresource?.action {
            Action::Part(part) => Some(part),
            _ => None,
        }
    }

    /// `apiVersion` and `kind` of the documents at this URL.
    pub(crate) fn document_type(&self) -> (String, &'static str) {
        match self.subresource.and_then(|subresource| subresource.document) {
            Some((group, kind)) => (api_version(group, "v1"), kind),
            None => (self.resource.api_version(), self.resource.kind),
        }
    }
}

fn locate(state: &State, path: &ResourcePath) -> Result<(Resource, Option<SubresourceSpec>)> {
    let resource = Resource::find(state, path).ok_or_else(|| {
        let version = api_version(&path.group, &path.version);
        not_served(&format!(
            "{version} has no `{}`; `kubectl api-resources` lists the resources",
            path.plural
        ))
    })?;
    if !resource.namespaced && !path.key.namespace.is_empty() {
        return Err(not_served(&format!(
            "{} are not namespaced",
            resource.qualified()
        )));
    }
    if path.subresource.is_empty() {
        return Ok((resource, None));
    }
    match resource
        .subresources(state)
        .into_iter()
        .filter(|subresource| path.tail.len() <= 1 || matches!(subresource.action, Action::Proxy))
        .find(|subresource| subresource.name == path.subresource)
    {
        Some(subresource) => Ok((resource, Some(subresource))),
        None => Err(not_served(&format!(
            "{} have no subresource `{}{}`",
            resource.qualified(),
            path.subresource,
            path.tail
        ))),
    }
}

pub(crate) fn verb(method: &Method, path: &ResourcePath, query: &Query) -> Option<&'static str> {
    let named = !path.key.name.is_empty();
    Some(match method.as_str() {
        "GET" if path.watch || (!named && query.flag("watch")) => "watch",
        _ if path.watch => return None,
        "GET" | "HEAD" if named => "get",
        "GET" | "HEAD" => "list",
        "POST" if !named || !path.subresource.is_empty() => "create",
        "PUT" if named => "update",
        "PATCH" if named => "patch",
        "DELETE" if named => "delete",
        "DELETE" => "deletecollection",
        "OPTIONS" => "options",
        _ => return None,
    })
}

fn field_selector(resource: &Resource, path: &ResourcePath, query: &Query) -> String {
    let stated = query.text("fieldSelector");
    let fields = match resource.alias {
        Some(alias) if alias.kind == Kind::Event => versions::event_field_selector(stated),
        _ => stated.to_owned(),
    };
    match path.key.name.as_str() {
        name if path.watch && !name.is_empty() => format!("metadata.name={name},{fields}"),
        _ => fields,
    }
}

/// Begins with Kubernetes' words, which some clients look for.
fn not_served(why: &str) -> ApiError {
    ApiError::not_found(format!("the server could not find the requested resource: {why}"))
}

fn not_allowed(head: &Parts, supported: &[&str]) -> ApiError {
    let message = format!(
        "{} is not supported on {}: the verbs of the resource are {}",
        head.method,
        head.uri.path(),
        supported.join(", ")
    );
    ApiError::new(StatusCode::METHOD_NOT_ALLOWED, message)
}
