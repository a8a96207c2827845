//! Lists objects of a kind, as documents or table rows, page by page.

use std::sync::Arc;

use skep_access::Caller;
use skep_api::{Kind, Object, ObjectKey, Time, convert};
use skep_controllers::with_renewal;
use skep_observe_render::Layout;
use skep_proto::{ListRequest, ListResponse, TableResponse, TableRow};
use skep_server_rest::{Page, Paging};
use skep_state::State;

use super::{
    filter::Filter,
    pages::{Continue, Pages},
};
use crate::{authorize::audit_reads, clock::now, failure::Failure, outbound::conversion, read::Reader};

/// Lists objects as documents.
pub(crate) async fn list(
    reader: &Reader,
    caller: &Caller,
    request: ListRequest,
) -> Result<ListResponse, Failure> {
    let state = reader.replica.read(request.stale_ok).await?;
    let (_, page) = requested_page(reader, caller, &state, &request).await?;
    audit_reads(&reader.authorizer, caller, "list", &page.objects);
    Ok(list_response(page))
}

/// Lists objects as table rows.
pub(crate) async fn table(
    reader: &Reader,
    caller: &Caller,
    request: ListRequest,
) -> Result<TableResponse, Failure> {
    let state = reader.replica.read(request.stale_ok).await?;
    let (kind, page) = requested_page(reader, caller, &state, &request).await?;
    Ok(table_response(&state, kind, page, now()))
}

pub(crate) fn list_response(page: Page) -> ListResponse {
    ListResponse {
        items: page
            .objects
            .iter()
            .map(|object| convert::to_struct(object))
            .collect(),
        resource_version: page.revision.to_string(),
        r#continue: page.next,
        remaining_items: page.remaining,
    }
}

pub(crate) fn table_response(state: &State, kind: Kind, page: Page, now: Time) -> TableResponse {
    let layout = Layout::of(state, kind, kind.version());
    TableResponse {
        columns: layout.columns(),
        rows: page
            .objects
            .iter()
            .map(|object| row(&layout, object, now))
            .collect(),
        resource_version: page.revision.to_string(),
        r#continue: page.next,
    }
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
    let paging = Paging {
        limit: usize::try_from(request.limit).unwrap_or(usize::MAX),
        token: &request.r#continue,
        revision: None,
    };
    let kind = filter.kind;
    let mut page = page(&reader.pages, state, &filter.seen_by(caller), paging)?;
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
        if !page.next.is_empty() {
            pages.keep(state);
        }
        return Ok(page);
    }
    match filter.select_at(state, revision, after) {
        Ok(objects) if revision < state.revision() => Ok(cut(objects.into_iter(), revision, paging.limit)),
        _ => Err(expired(revision, after)),
    }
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
    let next = last.map_or_else(String::new, |object| {
        let token = Continue {
            revision: Some(revision),
            after: object.key(),
            issued: Some(now),
        };
        token.encode()
    });
    Page {
        objects,
        revision,
        next,
        remaining,
    }
}
