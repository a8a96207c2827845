//! Watches. The response body pulls the changes, so only a watch over a WebSocket has a task and a queue.

use std::time::Duration;

use bytes::Bytes;
use futures::{StreamExt, future, stream};
use http::StatusCode;

use super::{
    converted,
    read::{Match, state_from},
};
use crate::{
    ChangeType, Response, Result, WatchItem, WatchStream, call::Call, present::Presenter, protobuf,
    query::refuse, response, streams,
};

/// Clients resume a watch that has ended, and are then authorized again.
const SECONDS_MAX: u64 = 3600;

pub(crate) async fn watch(call: &mut Call) -> Result<Response> {
    let presenter = Presenter::negotiate(call)?;
    let seconds = call
        .query
        .number("timeoutSeconds")?
        .filter(|seconds| (1..SECONDS_MAX).contains(seconds));
    let marks_sync = call.query.flag("sendInitialEvents") && call.query.flag("allowWatchBookmarks");
    let batches = match start(call).await {
        // Clients expect this error as an event, and then list again.
        Err(error) if error.code == StatusCode::GONE => stream::iter([Err(error)]).boxed(),
        started => started?,
    };
    let items = batches.flat_map(|batch| {
        let (items, end) = batch.map_or_else(|end| (Vec::new(), Some(end)), |items| (items, None));
        stream::iter(items.into_iter().map(Ok).chain(end.map(Err)))
    });
    let media_type = presenter.watch_media_type();
    let frames = items.filter_map(move |item| future::ready(frame(&presenter, item, marks_sync)));
    let timeout = tokio::time::sleep(Duration::from_secs(seconds.unwrap_or(SECONDS_MAX)));
    let frames = frames.take_until(timeout);
    if streams::is_websocket(&call.head.headers) {
        let is_protobuf = media_type == protobuf::WATCH_MEDIA_TYPE;
        let upgraded = streams::watch(&mut call.head, frames.boxed(), is_protobuf)?;
        return Ok(response::whole(upgraded, false));
    }
    Ok(response::streamed(media_type, frames))
}

async fn start(call: &Call) -> Result<WatchStream> {
    let revision = call
        .query
        .number("resourceVersion")?
        .filter(|revision| *revision > 0);
    let initial_events = match (
        call.query.boolean("sendInitialEvents"),
        Match::parse(&call.query)?,
    ) {
        (None, None) => revision.is_none(),
        (Some(wanted), Some(Match::NotOlderThan)) => wanted,
        (Some(_), _) => {
            return Err(refuse(
                "sendInitialEvents",
                "needs resourceVersionMatch=NotOlderThan",
            ));
        }
        (None, Some(_)) => {
            return Err(refuse(
                "resourceVersionMatch",
                "needs sendInitialEvents in a watch",
            ));
        }
    };
    let state = state_from(call, revision.filter(|_| initial_events)).await?;
    let after = (!initial_events).then(|| revision.unwrap_or(state.revision()));
    let batches = call.backend.watch(
        &state,
        call.selection(),
        after,
        call.query.flag("allowWatchBookmarks"),
    )?;
    converted::watch(call, batches)
}

fn frame(presenter: &Presenter, item: Result<WatchItem>, marks_sync: bool) -> Option<Result<Bytes>> {
    match item {
        Ok(WatchItem::Existing(object)) => Some(presenter.object_frame(ChangeType::Added, &object)),
        Ok(WatchItem::Synced(revision)) => marks_sync.then(|| presenter.bookmark_frame(revision, true)),
        Ok(WatchItem::Change(change)) => Some(presenter.change_frame(&change)),
        Ok(WatchItem::Bookmark(revision)) => Some(presenter.bookmark_frame(revision, false)),
        // The server is shutting down. After an error event informers would list again; after a plain end they resume.
        Err(error) if error.code == StatusCode::SERVICE_UNAVAILABLE => None,
        Err(error) => Some(presenter.error_frame(&error)),
    }
}
