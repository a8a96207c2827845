//! Selects objects, and looks up their usage. The window is locked for one object at a time.

use serde_json::Value;
use skep_api::{Kind, Object, ObjectKey, PodPhase, Struct};
use skep_observe_metrics::{advice::Advice, resource_api, top};
use skep_proto::{TopRow, UsageQuery};
use skep_server_rest::Selection;
use skep_state::State;

use crate::{blocking::long, clock::now, failure::Failure, read::Filter, usage::Usage};

/// The usage of a node or a running pod; `None` for other objects.
pub(crate) fn usage_of(usage: &Usage, object: &Object) -> Option<TopRow> {
    match object {
        Object::Node(node) => Some(top::node(&usage.window(), node, now())),
        Object::Pod(pod) if !pod.is_terminal() => {
            let row = top::pod(&usage.window(), pod, now());
            (row.usage.is_some() || pod.status.phase == PodPhase::Running).then_some(row)
        }
        _ => None,
    }
}

/// The document of `metrics.k8s.io` for the named node or pod; without a name, the list.
///
/// # Errors
/// If a selector is invalid, or the named object has no recent reading.
pub(crate) fn resource_metrics(usage: &Usage, kind: Kind, query: &UsageQuery) -> Result<Value, Failure> {
    let mut items = select(&usage.replica.view(), kind, query, |object| {
        resource_api::document(&usage.window(), object, now())
    })?;
    if query.name.is_empty() {
        return Ok(resource_api::list(kind, items));
    }
    items
        .pop()
        .ok_or_else(|| Failure::NotFound(kind, key(kind, query)))
}

pub(crate) fn top_rows(usage: &Usage, kind: Kind, query: &UsageQuery) -> Result<Vec<TopRow>, Failure> {
    select(&usage.replica.view(), kind, query, |object| {
        usage_of(usage, object)
    })
}

pub(crate) fn advice(usage: &Usage, kind: Kind, query: &UsageQuery) -> Result<Vec<Struct>, Failure> {
    let state = usage.replica.view();
    select(&state, kind, query, |object| {
        Struct::of(&Advice::of(&state, &usage.window(), object)?).ok()
    })
}

fn select<T>(
    state: &State,
    kind: Kind,
    query: &UsageQuery,
    map: impl Fn(&Object) -> Option<T>,
) -> Result<Vec<T>, Failure> {
    if !query.name.is_empty() {
        let key = key(kind, query);
        let object = state.object(kind, &key).ok_or(Failure::NotFound(kind, key))?;
        return Ok(map(object).into_iter().collect());
    }
    let filter = Filter::new(Selection {
        kind,
        namespace: &query.namespace,
        labels: &query.label_selector,
        fields: &query.field_selector,
    })?;
    Ok(long(|| {
        filter
            .select(state, None)
            .filter_map(|object| map(object))
            .collect()
    }))
}

pub(crate) fn key(kind: Kind, query: &UsageQuery) -> ObjectKey {
    ObjectKey::new(if kind.namespaced() { &query.namespace } else { "" }, &query.name)
}
