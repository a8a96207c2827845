//! Lists objects of a kind, as documents or table rows, page by page.

use std::sync::Arc;

use prost::Message;
use skep_access::Caller;
use skep_api::{Kind, Object, ObjectKey, Time, convert};
use skep_controllers::with_renewal;
use skep_observe_render::Layout;
use skep_proto::{Encoding, ListRequest, ListResponse, TableResponse, TableRow};
use skep_server_rest::{Page, Paging};
use skep_state::State;

use super::{
    Budget, Document,
    filter::Filter,
    pages::{Continue, Pages},
};
use crate::{authorize::audit_reads, clock::now, failure::Failure, outbound::conversion, read::Reader};

/// The size of a page of JSON, unless the client states one.
const JSON_PAGE_OBJECTS: usize = 500;

/// Lists objects as documents.
pub(crate) async fn list(
    reader: &Reader,
    caller: &Caller,
    request: ListRequest,
) -> Result<ListResponse, Failure> {
    let state = reader.replica.read(request.stale_ok).await?;
    let (_, mut page) = requested_page(reader, caller, &state, &request).await?;
    let response = list_response(&mut page, &request);
    keep_for_next(&reader.pages, &state, &page);
    audit_reads(&reader.authorizer, caller, "list", &page.objects);
    Ok(response)
}

/// Lists objects as table rows.
pub(crate) async fn table(
    reader: &Reader,
    caller: &Caller,
    request: ListRequest,
) -> Result<TableResponse, Failure> {
    let state = reader.replica.read(request.stale_ok).await?;
    let (kind, mut page) = requested_page(reader, caller, &state, &request).await?;
    let response = table_response(&state, kind, &mut page, &request, now());
    keep_for_next(&reader.pages, &state, &page);
    Ok(response)
}

/// The page that a request asks for.
pub(crate) fn paging(request: &ListRequest) -> Paging<'_> {
    Paging {
        limit: match (request.limit, request.encoding()) {
            (0, Encoding::Json | Encoding::KubernetesJson) => JSON_PAGE_OBJECTS,
            (limit, _) => usize::try_from(limit).unwrap_or(usize::MAX),
        },
        token: &request.r#continue,
        revision: None,
    }
}

/// Shortens the page to the objects that are in the answer.
pub(crate) fn list_response(page: &mut Page, request: &ListRequest) -> ListResponse {
    let encode = |object: &Object| Document::of(object, request.encoding());
    let documents = encoded(page, request, encode, Document::bytes);
    let mut response = ListResponse {
        resource_version: page.revision.to_string(),
        r#continue: page.next.clone(),
        remaining_items: page.remaining,
        ..ListResponse::default()
    };
    for Document { object, json } in documents {
        match object {
            Some(object) => response.items.push(object),
            None => response.items_json.push(json),
        }
    }
    response
}

/// Shortens the page to the objects that are in the answer.
pub(crate) fn table_response(
    state: &State,
    kind: Kind,
    page: &mut Page,
    request: &ListRequest,
    now: Time,
) -> TableResponse {
    let layout = Layout::of(state, kind, kind.version());
    let rows = encoded(
        page,
        request,
        |object| row(&layout, object, now),
        Message::encoded_len,
    );
    TableResponse {
        columns: layout.columns(),
        rows,
        resource_version: page.revision.to_string(),
        r#continue: page.next.clone(),
    }
}

/// Encodes the objects that fit into one answer, and leaves the others to the next page. A client that has asked for no pages gets all.
fn encoded<T>(
    page: &mut Page,
    request: &ListRequest,
    encode: impl Fn(&Object) -> T,
    bytes: impl Fn(&T) -> usize,
) -> Vec<T> {
    let all = page.objects.iter().map(|object| encode(object));
    if paging(request).limit == 0 {
        return all.collect();
    }
    let items = Budget::page(all, bytes);
    let rest = page.objects.drain(items.len()..).count();
    if let (Some(last), 1..) = (page.objects.last(), rest) {
        page.remaining += rest as u64;
        page.next = token_after(last, page.revision);
    }
    items
}

/// An object as a table row.
pub(super) fn row(layout: &Layout, object: &Object, now: Time) -> TableRow {
    let metadata = serde_json::to_value(object.meta())
        .ok()
        .and_then(convert::struct_from_value);
    TableRow {
        cells: layout.row(object, now),
        metadata,
    }
}

async fn requested_page(
    reader: &Reader,
    caller: &Caller,
    state: &State,
    request: &ListRequest,
) -> Result<(Kind, Page), Failure> {
    let filter = Filter::parse(
        state,
        &request.kind,
        &request.namespace,
        &request.label_selector,
        &request.field_selector,
    )?;
    let kind = filter.kind;
    let mut page = page(&reader.pages, state, &filter.seen_by(caller), paging(request))?;
    conversion::convert(&reader.streams, kind.version(), page.objects.iter_mut().collect()).await?;
    Ok((kind, page))
}

/// A page of a list. A list that began on another server is continued from the history.
pub(crate) fn page(
    pages: &Pages,
    current: &State,
    filter: &Filter,
    paging: Paging<'_>,
) -> Result<Page, Failure> {
    let token = Continue::decode(paging.token)?;
    let after = token.as_ref().map(|token| &token.after);
    let wanted = token.as_ref().map_or(paging.revision, |token| token.revision);
    if let Some(revision) = wanted
        && revision != current.revision()
        && token.as_ref().is_some_and(|token| token.has_lapsed(now()))
    {
        return Err(expired(revision, after));
    }
    let kept = wanted.and_then(|revision| pages.state(revision));
    let state = kept.as_ref().unwrap_or(current);
    let revision = wanted.unwrap_or(state.revision());
    if revision == state.revision() {
        let page = cut(filter.select(state, after), revision, paging.limit);
        keep_for_next(pages, state, &page);
        return Ok(page);
    }
    match filter.select_at(state, revision, after) {
        Ok(objects) if revision < state.revision() => Ok(cut(objects.into_iter(), revision, paging.limit)),
        _ => Err(expired(revision, after)),
    }
}

fn keep_for_next(pages: &Pages, state: &State, page: &Page) {
    if !page.next.is_empty() && page.revision == state.revision() {
        pages.keep(state);
    }
}

fn token_after(last: &Object, revision: u64) -> String {
    let token = Continue {
        revision: Some(revision),
        after: last.key(),
        issued: Some(now()),
    };
    token.encode()
}

/// A list that has begun gets a token for its rest in the newest state.
fn expired(revision: u64, after: Option<&ObjectKey>) -> Failure {
    let message =
        format!("the list at revision {revision} is no longer available: list again from the start");
    let Some(after) = after else {
        return Failure::Expired(message);
    };
    let rest = Continue {
        revision: None,
        after: after.clone(),
        issued: None,
    };
    Failure::ListExpired {
        message,
        rest: rest.encode(),
    }
}

/// At most `limit` objects; all if it is 0.
fn cut<'a>(mut selected: impl Iterator<Item = &'a Arc<Object>>, revision: u64, limit: usize) -> Page {
    let limit = if limit == 0 { usize::MAX } else { limit };
    let now = now();
    let objects = selected.by_ref().take(limit);
    let objects: Vec<_> = objects.map(|object| with_renewal(object.clone(), now)).collect();
    let remaining = selected.count() as u64;
    let last = objects.last().filter(|_| remaining > 0);
    let next = last.map_or_default(|object| token_after(object, revision));
    Page {
        objects,
        revision,
        next,
        remaining,
    }
}
