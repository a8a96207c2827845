//! Watches over gRPC.

use std::sync::Arc;

use skep_access::Caller;
use skep_api::Object;
use skep_observe_render::Layout;
use skep_proto::{Encoding, Rollout, TableColumn, WatchEvent, WatchRequest, watch_event::Type};
use skep_server_rest::{ChangeType, WatchItem};
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tonic::Status;

use super::{Document, Documents, Filter, Watcher, list::row};
use crate::{clock::now, failure::Failure, outbound::conversion, read::Reader, streams::Streams};

/// The most events buffered for a slow client.
const WAITING_MAX: usize = 32;

type WatchResult = Result<WatchEvent, Status>;

/// Streams changes of one kind from a revision on.
pub(crate) async fn watch(
    reader: Arc<Reader>,
    caller: &Caller,
    request: WatchRequest,
) -> Result<ReceiverStream<WatchResult>, Failure> {
    let state = reader.replica.read(false).await?;
    let filter = Filter::parse(
        &state,
        &request.kind,
        &request.namespace,
        &request.label_selector,
        &request.field_selector,
    )?;
    let layout = request
        .table
        .then(|| Layout::of(&state, filter.kind, filter.kind.version()));
    let encoder = Encoder {
        columns: layout.iter().flat_map(Layout::columns).collect(),
        layout,
        bookmarks: request.bookmarks,
        encoding: request.encoding(),
        documents: reader.documents.clone(),
    };
    let version = filter.kind.version();
    let after = starting_point(&request.resource_version)?;
    let watcher = Watcher::new(
        reader.authorizer.clone(),
        caller,
        &state,
        filter.seen_by(caller),
        after,
        request.bookmarks,
    )?;
    let (out, events) = mpsc::channel(WAITING_MAX);
    tokio::spawn(async move {
        tokio::select! {
            _ = forward(watcher, &reader.streams, version, encoder, &out) => {}
            () = reader.quorum.lost(&reader.replica) => {
                let lost = Failure::Unavailable("this server cannot reach a quorum: watch through another one".to_owned());
                // The client may have disconnected.
                drop(out.send(Err(lost.into())).await);
            }
            () = out.closed() => {}
        }
    });
    Ok(ReceiverStream::new(events))
}

/// The revision to start after; `None` sends the existing objects first.
fn starting_point(version: &str) -> Result<Option<u64>, Failure> {
    if version.is_empty() || version == "0" {
        return Ok(None);
    }
    let revision = version.parse().map(Some);
    revision.map_err(|_| Failure::BadRequest(format!("resourceVersion: `{version}` is not a number")))
}

/// Sends events, and then the status that ends the watch; `None` if the client has disconnected.
async fn forward(
    mut watcher: Watcher,
    streams: &Arc<Streams>,
    version: &str,
    mut encoder: Encoder,
    out: &mpsc::Sender<WatchResult>,
) -> Option<()> {
    loop {
        let next = async {
            let mut items = watcher.next().await?;
            conversion::convert(
                streams,
                version,
                items.iter_mut().filter_map(WatchItem::object_mut).collect(),
            )
            .await?;
            Ok::<_, Failure>(items)
        };
        let items = match next.await {
            Ok(items) => items,
            Err(end) => return out.send(Err(end.into())).await.ok(),
        };
        for item in items {
            if let Some(event) = encoder.event(item) {
                out.send(Ok(event)).await.ok()?;
            }
        }
    }
}

struct Encoder {
    /// Set if the client wants table rows.
    layout: Option<Layout>,
    /// Empty once they have been sent.
    columns: Vec<TableColumn>,
    bookmarks: bool,
    encoding: Encoding,
    documents: Arc<Documents>,
}

impl Encoder {
    fn event(&mut self, item: WatchItem) -> Option<WatchEvent> {
        match item {
            WatchItem::Existing(object) => Some(WatchEvent {
                existing: true,
                ..self.with_object(Type::Added, &object)
            }),
            WatchItem::Change(change) => {
                let r#type = match change.r#type {
                    ChangeType::Added => Type::Added,
                    ChangeType::Modified => Type::Modified,
                    ChangeType::Deleted => Type::Deleted,
                };
                Some(self.with_object(r#type, &change.object()))
            }
            WatchItem::Synced(revision) | WatchItem::Bookmark(revision) => {
                self.bookmarks.then(|| WatchEvent {
                    r#type: Type::Bookmark.into(),
                    resource_version: revision.to_string(),
                    ..WatchEvent::default()
                })
            }
        }
    }

    fn with_object(&mut self, r#type: Type, object: &Arc<Object>) -> WatchEvent {
        let mut event = WatchEvent {
            r#type: r#type.into(),
            resource_version: object.meta().resource_version.clone(),
            rollout: Rollout::of(object).filter(|_| r#type != Type::Deleted),
            ..WatchEvent::default()
        };
        match &self.layout {
            Some(layout) => {
                event.row = Some(row(layout, object, now()));
                event.columns = std::mem::take(&mut self.columns);
            }
            None => {
                let Document { object, json } = self.documents.of(object, self.encoding);
                (event.object, event.object_json) = (object, json);
            }
        }
        event
    }
}
