//! Selects objects, and looks up their usage. The window is locked for one object at a time.

use prost::Message;
use serde_json::Value;
use skep_api::{Kind, Object, ObjectKey, PodPhase, Struct};
use skep_observe_metrics::{advice::Advice, resource_api, top};
use skep_proto::{TopRow, UsageQuery};
use skep_server_rest::Selection;
use skep_state::State;

use crate::{
    blocking::long,
    clock::now,
    failure::Failure,
    read::{Budget, Filter},
    usage::Usage,
};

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
    let mut items = select(&usage.replica.view(), kind, query, None, usize::MAX, |object| {
        resource_api::document(&usage.window(), object, now())
    })?;
    if query.name.is_empty() {
        return Ok(resource_api::list(kind, items));
    }
    items
        .pop()
        .ok_or_else(|| Failure::NotFound(kind, key(kind, query)))
}

/// A page of rows, and the token of the next one.
pub(crate) fn top_rows(
    usage: &Usage,
    kind: Kind,
    query: &UsageQuery,
) -> Result<(Vec<TopRow>, String), Failure> {
    page(&usage.replica.view(), &[kind], query, |object| {
        usage_of(usage, object)
    })
}

/// A page of advice for the workloads of these kinds, and the token of the next one.
pub(crate) fn advice(
    usage: &Usage,
    kinds: &[Kind],
    query: &UsageQuery,
) -> Result<(Vec<Struct>, String), Failure> {
    let state = usage.replica.view();
    page(&state, kinds, query, |object| {
        Struct::of(&Advice::of(&state, &usage.window(), object)?).ok()
    })
}

/// The token is `KIND/NAMESPACE/NAME` of the last item. Each page has the newest readings.
fn page<T: Message>(
    state: &State,
    kinds: &[Kind],
    query: &UsageQuery,
    map: impl Fn(&Object) -> Option<T>,
) -> Result<(Vec<T>, String), Failure> {
    let (kinds, mut after) = rest(kinds, &query.r#continue)?;
    let limit = if query.limit == 0 {
        usize::MAX
    } else {
        query.limit as usize
    };
    let named = |object: &Object| Some((object.kind(), object.key(), map(object)?));
    let mut all = Vec::new();
    for kind in kinds {
        let wanted = limit.saturating_add(1) - all.len();
        all.extend(select(state, *kind, query, after.take().as_ref(), wanted, named)?);
    }
    let found = all.len();
    if query.limit > 0 {
        all = Budget::page(all.into_iter().take(limit), |(.., item)| item.encoded_len());
    }
    let last = all.last().filter(|_| all.len() < found);
    let next =
        last.map_or_default(|(kind, key, _)| format!("{}/{}/{}", kind.as_str(), key.namespace, key.name));
    Ok((all.into_iter().map(|(.., item)| item).collect(), next))
}

/// The kinds that a token has not passed, and its key in the first of them.
fn rest<'a>(kinds: &'a [Kind], token: &str) -> Result<(&'a [Kind], Option<ObjectKey>), Failure> {
    let position = || {
        let (kind, key) = token.split_once('/')?;
        let (namespace, name) = key.split_once('/')?;
        let index = kinds.iter().position(|one| one.as_str() == kind)?;
        Some((&kinds[index..], Some(ObjectKey::new(namespace, name))))
    };
    match token {
        "" => Ok((kinds, None)),
        _ => {
            position().ok_or_else(|| Failure::BadRequest("continue: is not a token of this call".to_owned()))
        }
    }
}

fn select<T>(
    state: &State,
    kind: Kind,
    query: &UsageQuery,
    after: Option<&ObjectKey>,
    limit: usize,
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
            .select(state, after)
            .filter_map(|object| map(object))
            .take(limit)
            .collect()
    }))
}

pub(crate) fn key(kind: Kind, query: &UsageQuery) -> ObjectKey {
    ObjectKey::new(if kind.namespaced() { &query.namespace } else { "" }, &query.name)
}

#[cfg(test)]
mod tests {
    use skep_state::{Change, Entry};
    use skep_test_kit::{deployment, namespace, start, stateful_set};

    use super::*;

    #[tokio::test]
    async fn pages_go_on_across_kinds_and_end_by_count_or_bytes() {
        let objects = [
            namespace("default").object(),
            deployment("b", 1).object(),
            deployment("c", 1).object(),
            stateful_set("a", 1).object(),
        ];
        let mut state = State::default();
        state.apply(&Entry {
            request_id: String::new(),
            sent: None,
            now: start(),
            changes: objects.map(Change::create).into(),
        });
        let pages = |limit, bytes| {
            let mut query = UsageQuery {
                limit,
                ..UsageQuery::default()
            };
            let mut pages = Vec::new();
            while pages.is_empty() || !query.r#continue.is_empty() {
                let item = |object: &Object| Some(object.meta().name.repeat(bytes));
                let (items, next) =
                    page(&state, &[Kind::Deployment, Kind::StatefulSet], &query, item).unwrap();
                pages.push(String::from_iter(items.iter().map(|item| &item[..1])));
                query.r#continue = next;
            }
            pages.join(" ")
        };
        assert_eq!([pages(1, 1), pages(2, 1), pages(3, 1)], ["b c a", "bc a", "bca"]);
        assert_eq!([pages(3, 2 << 20), pages(0, 2 << 20)], ["b c a", "bca"]);
    }
}
