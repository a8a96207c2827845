//! [`Watcher`]: reads the changes of one kind from the bounded history, at the client's pace, for gRPC and REST.

use std::{sync::Arc, time::Duration};

use futures::{Stream, stream};
use skep_access::Caller;
use skep_api::{Kind, Object, ObjectKey};
use skep_server_rest::{Change, ChangeType, WatchItem};
use skep_state::{State, StateEvent};
use tokio::{sync::watch, time::Instant};

use super::Filter;
use crate::{
    authorize::{Authorizer, audit_reads},
    failure::Failure,
};

const BOOKMARK_INTERVAL: Duration = Duration::from_secs(60);

/// The most items in a batch. A slow client holds one batch; later changes stay in the history until it is compacted.
const BATCH_MAX: usize = 64;

/// The position of a watch.
pub(crate) struct Watcher {
    authorizer: Arc<Authorizer>,
    filter: Filter,
    /// The client of a watch of Secrets, for the audit log.
    reader: Option<Caller>,
    /// While existing objects are being returned: their state, and the last one returned.
    initial: Option<Box<(State, Option<ObjectKey>)>>,
    /// The revision up to which all changes have been returned.
    seen: u64,
    revisions: watch::Receiver<u64>,
    /// `None` if the client wants no bookmarks.
    bookmark_at: Option<Instant>,
}

impl Watcher {
    /// Starts after a revision, or else with the objects of `state`, which has to be up to date.
    pub(crate) fn new(
        authorizer: Arc<Authorizer>,
        caller: &Caller,
        state: &State,
        filter: Filter,
        after: Option<u64>,
        bookmarks: bool,
    ) -> Result<Self, Failure> {
        let present = state.revision();
        let seen = after.unwrap_or(present);
        if seen > present {
            return Err(Failure::Expired(format!(
                "revision {seen} lies in the future, the present one is {present}: list again and watch from there"
            )));
        }
        if let Err(compacted) = state.changes_since(seen) {
            return Err(Failure::Expired(compacted.to_string()));
        }
        Ok(Self {
            reader: (filter.kind == Kind::Secret).then(|| caller.clone()),
            filter,
            initial: after.is_none().then(|| Box::new((state.clone(), None))),
            seen,
            revisions: authorizer.replica.revisions(),
            bookmark_at: bookmarks.then(|| Instant::now() + BOOKMARK_INTERVAL),
            authorizer,
        })
    }

    /// Batches of items, up to the first error.
    pub(crate) fn into_stream(self) -> impl Stream<Item = Result<Vec<WatchItem>, Failure>> + Send {
        stream::try_unfold(self, |mut watcher| async move {
            Ok(Some((watcher.next().await?, watcher)))
        })
    }

    /// Waits for the next batch. Fails once the server ends, or the history no longer reaches back.
    pub(super) async fn next(&mut self) -> Result<Vec<WatchItem>, Failure> {
        if let Some(existing) = self.existing() {
            return Ok(existing);
        }
        while !self.authorizer.replica.shutdown.is_cancelled() {
            self.revisions.mark_unchanged();
            let changes = self.changes()?;
            if !changes.is_empty() {
                return Ok(changes);
            }
            let bookmark = tokio::time::sleep_until(self.bookmark_at.unwrap_or_else(Instant::now));
            tokio::select! {
                changed = self.revisions.changed() => if changed.is_err() { break },
                () = bookmark, if self.bookmark_at.is_some() => {
                    self.bookmark_at = Some(Instant::now() + BOOKMARK_INTERVAL);
                    return Ok(vec![WatchItem::Bookmark(self.seen)]);
                }
                () = self.authorizer.replica.shutdown.cancelled() => {}
            }
        }
        Err(Failure::Unavailable(
            "the server is shutting down: watch again".to_owned(),
        ))
    }

    fn existing(&mut self) -> Option<Vec<WatchItem>> {
        let (state, last) = self.initial.as_deref_mut()?;
        let objects: Vec<_> = self
            .filter
            .select(state, last.as_ref())
            .take(BATCH_MAX)
            .cloned()
            .collect();
        *last = objects.last().map(|object| object.key());
        self.audit(&objects);
        let mut items: Vec<_> = objects.into_iter().map(WatchItem::Existing).collect();
        if items.len() < BATCH_MAX {
            self.initial = None;
            items.push(WatchItem::Synced(self.seen));
        }
        Some(items)
    }

    fn changes(&mut self) -> Result<Vec<WatchItem>, Failure> {
        let state = self.authorizer.replica.view();
        let kind = self.filter.kind;
        let events = state
            .changes_since(self.seen)
            .map_err(|compacted| Failure::Expired(compacted.to_string()))?;
        let changes = events
            .filter(|event| event.kind == kind)
            .filter_map(|event| self.change(event));
        let changes: Vec<_> = changes.take(BATCH_MAX).collect();
        self.seen = match changes.get(BATCH_MAX - 1) {
            Some(last) => last.revision,
            None => self.seen.max(state.revision()),
        };
        if changes.is_empty() && kind.is_custom() && state.catalog().definition(kind).is_none() {
            return Err(Failure::Expired(format!(
                "the definition of {} has been deleted",
                kind.qualified()
            )));
        }
        self.audit(changes.iter().map(|change| &change.stored));
        Ok(changes.into_iter().map(WatchItem::Change).collect())
    }

    fn audit<'a>(&self, objects: impl IntoIterator<Item = &'a Arc<Object>>) {
        if let Some(reader) = &self.reader {
            audit_reads(&self.authorizer, reader, "watch", objects);
        }
    }

    /// Translates an event for a client that sees only the selected objects: an object that no longer matches is reported
    /// as deleted.
    fn change(&self, event: &StateEvent) -> Option<Change> {
        let selected = |object: &&Arc<Object>| self.filter.matches(object);
        let (r#type, object) = match (
            event.before.as_ref().filter(selected),
            event.after.as_ref().filter(selected),
        ) {
            (None, None) => return None,
            (None, Some(after)) => (ChangeType::Added, after),
            (Some(_), Some(after)) => (ChangeType::Modified, after),
            (Some(before), None) => (ChangeType::Deleted, before),
        };
        Some(Change {
            r#type,
            revision: event.revision,
            stored: object.clone(),
            before: event.before.clone().filter(|_| r#type == ChangeType::Modified),
        })
    }
}
