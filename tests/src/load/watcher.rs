//! A client that watches, and resumes on the next server after a failure.

use std::{
    sync::{Arc, atomic::Ordering},
    time::Duration,
};

use skep_api::convert;
use skep_proto::{WatchEvent, watch_event::Type};
use tonic::{Code, Status};

use super::Shared;
use crate::{Client, client::revision};

const RETRY: Duration = Duration::from_millis(50);

/// Timeout for any message; servers send bookmarks more often.
const SILENCE_MAX: Duration = Duration::from_secs(5);

/// The observations of a watcher.
#[derive(Debug, Default)]
pub(crate) struct Observations {
    /// Name and revision of each change, in order.
    pub(crate) changes: Vec<(String, u64)>,
    /// Gaps that a server reported to the watcher: after the first revision, up to and including the second.
    pub(crate) gaps: Vec<(u64, u64)>,
    /// Number of resumptions.
    pub(crate) resumed: usize,
}

pub(crate) struct Watcher {
    client: Client,
    shared: Arc<Shared>,
    server: usize,
    /// The current revision.
    at: u64,
    seen: Observations,
}

impl Watcher {
    pub(crate) fn new(client: Client, shared: Arc<Shared>, server: usize) -> Self {
        Self {
            client,
            shared,
            server,
            // A watch after revision 0 would begin with the existing objects.
            at: 1,
            seen: Observations::default(),
        }
    }

    /// Watches until every acknowledged write was observed.
    ///
    /// # Panics
    /// If a change is repeated or out of order.
    pub(crate) async fn run(mut self) -> Observations {
        while !self.is_done() {
            if let Err(status) = self.follow().await {
                self.recover(&status).await;
            }
            self.seen.resumed += 1;
            self.server = (self.server + 1) % self.client.servers();
            tokio::time::sleep(RETRY).await;
        }
        self.seen
    }

    fn is_done(&self) -> bool {
        let end = self.shared.end.load(Ordering::Relaxed);
        end > 0 && self.at >= end
    }

    async fn follow(&mut self) -> Result<(), Status> {
        let mut stream = self.client.watch(self.server, self.at).await?;
        while !self.is_done() {
            let next = tokio::time::timeout(SILENCE_MAX, stream.message()).await;
            match next {
                Ok(Ok(Some(event))) => self.take(event),
                Ok(Err(status)) => return Err(status),
                Ok(Ok(None)) | Err(_) => return Ok(()),
            }
        }
        Ok(())
    }

    fn take(&mut self, event: WatchEvent) {
        let bookmark = event.r#type() == Type::Bookmark;
        let event_revision: u64 = event.resource_version.parse().expect("a revision");
        if let Some(object) = event.object.filter(|_| !bookmark) {
            let document = convert::value_from_struct(object);
            let name = &document["metadata"]["name"];
            let revision = revision(&document);
            let name = name.as_str().expect("a name").to_owned();
            assert_eq!(revision, event_revision, "{name}");
            assert!(
                revision > self.at,
                "{name}: revision {revision} came after {}",
                self.at
            );
            self.seen.changes.push((name, revision));
        }
        assert!(
            event_revision >= self.at,
            "from {} back to {event_revision}",
            self.at
        );
        self.at = event_revision;
    }

    /// If the history was compacted, continues from a new list.
    async fn recover(&mut self, status: &Status) {
        if status.code() != Code::OutOfRange {
            return;
        }
        if let Ok((_, revision)) = self.client.list(self.server, false).await {
            self.seen.gaps.push((self.at, revision));
            self.at = revision;
        }
    }
}
