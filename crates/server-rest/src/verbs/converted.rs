//! Objects whose versions a webhook converts. Field selectors apply after it: each version has its own selectable fields.

use std::sync::Arc;

use futures::{StreamExt, TryStreamExt};
use skep_api::{FieldSelector, Object};
use skep_proto::request::Subresource;

use crate::{ApiError, Backend, ChangeType, Result, WatchItem, WatchStream, call::Call};

/// Converts a stored object to the version that the answer shows.
pub(super) async fn object(call: &Call, object: &mut Arc<Object>) -> Result<()> {
    if !call.is_converted() {
        return Ok(());
    }
    let version = match call.part() {
        Some(Subresource::Scale) => object.kind().version(),
        _ => &call.resource.version,
    };
    call.backend.convert(version, vec![object]).await
}

/// Converts stored objects, and leaves out those that the field selector then does not match.
pub(super) async fn objects(call: &Call, objects: &mut Vec<Arc<Object>>) -> Result<()> {
    if !call.is_converted() {
        return Ok(());
    }
    let selector = selector(call)?;
    call.backend
        .convert(&call.resource.version, objects.iter_mut().collect())
        .await?;
    objects.retain(|object| selector.as_ref().is_none_or(|selector| selector.matches(object)));
    Ok(())
}

pub(super) fn watch(call: &Call, batches: WatchStream) -> Result<WatchStream> {
    if !call.is_converted() {
        return Ok(batches);
    }
    let shared = Arc::new((
        call.backend.clone(),
        call.resource.version.clone(),
        selector(call)?,
    ));
    let converted = batches.and_then(move |items| {
        let shared = shared.clone();
        async move { batch(&*shared.0, &shared.1, shared.2.as_ref(), items).await }
    });
    // An error is the last item.
    let ending = futures::stream::try_unfold(converted.boxed(), |mut batches| async {
        Ok(batches.try_next().await?.map(|items| (items, batches)))
    });
    Ok(ending.boxed())
}

fn selector(call: &Call) -> Result<Option<FieldSelector>> {
    let kind = call
        .resource
        .stored_kind()
        .filter(|_| call.selects_after_conversion());
    let parsed = kind
        .map(|kind| FieldSelector::parse(kind, &call.fields))
        .transpose();
    parsed.map_err(|error| ApiError::bad_request(error.to_string()))
}

async fn batch(
    backend: &dyn Backend,
    version: &str,
    selector: Option<&FieldSelector>,
    mut items: Vec<WatchItem>,
) -> Result<Vec<WatchItem>> {
    let mut objects = Vec::new();
    for item in &mut items {
        match item {
            WatchItem::Existing(object) => objects.push(object),
            WatchItem::Change(change) => {
                objects.push(&mut change.stored);
                objects.extend(change.before.as_mut().filter(|_| selector.is_some()));
            }
            WatchItem::Synced(_) | WatchItem::Bookmark(_) => {}
        }
    }
    backend.convert(version, objects).await?;
    if let Some(selector) = selector {
        items.retain_mut(|item| narrow(item, selector));
    }
    Ok(items)
}

/// Makes an item relative to the selector; false if the watch does not show it.
fn narrow(item: &mut WatchItem, selector: &FieldSelector) -> bool {
    let WatchItem::Change(change) = item else {
        return item.object_mut().is_none_or(|object| selector.matches(object));
    };
    let is_selected = selector.matches(&change.stored);
    match change.before.take() {
        Some(before) if is_selected && !selector.matches(&before) => change.r#type = ChangeType::Added,
        Some(before) if !is_selected && selector.matches(&before) => {
            (change.r#type, change.stored) = (ChangeType::Deleted, before);
        }
        _ => return is_selected,
    }
    true
}
