//! Streams network objects to one agent, at its pace.

use std::{collections::VecDeque, sync::Arc};

use prost::Message as _;
use skep_proto::{NetworkFacts, NetworkSettled, server_message::Message};
use tokio::sync::watch;

use super::feed::FeedUpdate;
use crate::network::Network;

/// The documents in one message: other messages go in between.
const PART_BYTES_MAX: usize = 256 * 1024;

/// An agent's position in the feed, and the messages that are still to be sent.
pub(crate) struct Subscription {
    network: Arc<Network>,
    updates: watch::Receiver<u64>,
    settled: watch::Receiver<u64>,
    /// True for a node that serves Ingresses.
    with_secrets: bool,
    cursor: Option<u64>,
    parts: VecDeque<NetworkFacts>,
}

impl Subscription {
    pub(super) fn new(network: Arc<Network>, updates: watch::Receiver<u64>, with_secrets: bool) -> Self {
        let mut settled = network.progress.settled();
        settled.mark_changed();
        Self {
            network,
            updates,
            settled,
            with_secrets,
            cursor: None,
            parts: VecDeque::new(),
        }
    }

    /// All there is, in parts.
    pub(crate) fn snapshot(&mut self) -> VecDeque<NetworkFacts> {
        self.refresh();
        std::mem::take(&mut self.parts)
    }

    /// Waits for the next message. Nothing is lost where it is not waited for to the end.
    pub(crate) async fn next(&mut self) -> Message {
        loop {
            if let Some(part) = self.parts.pop_front() {
                return Message::Network(part);
            }
            tokio::select! {
                biased;
                Ok(()) = self.updates.changed() => self.refresh(),
                Ok(()) = self.settled.changed() => {
                    let revision = *self.settled.borrow_and_update();
                    return Message::NetworkSettled(NetworkSettled { revision });
                }
            }
        }
    }

    fn refresh(&mut self) {
        self.updates.mark_unchanged();
        let (updates, last, revision) = {
            let feed = self.network.feed();
            (
                feed.since(self.cursor, self.with_secrets),
                feed.last(),
                feed.changed_at(),
            )
        };
        self.cursor = Some(last);
        self.parts = parts(updates, revision);
        if let Some(first) = self.parts.front_mut().filter(|first| first.snapshot) {
            first.settings = Some(self.network.settings.clone());
        }
    }
}

/// Splits an update into messages; none if it is empty.
fn parts(updates: FeedUpdate, revision: u64) -> VecDeque<NetworkFacts> {
    let is_empty = updates.upserts.is_empty() && updates.removals.is_empty();
    if is_empty && !updates.is_snapshot {
        return VecDeque::new();
    }
    let part = || NetworkFacts {
        revision,
        more: true,
        ..NetworkFacts::default()
    };
    let mut parts = VecDeque::new();
    let mut last = NetworkFacts {
        snapshot: updates.is_snapshot,
        removals: updates.removals,
        ..part()
    };
    let mut bytes = 0;
    for document in updates.upserts {
        let size = document.encoded_len();
        if bytes > 0 && bytes + size > PART_BYTES_MAX {
            parts.push_back(std::mem::replace(&mut last, part()));
            bytes = 0;
        }
        bytes += size;
        last.upserts.push(document);
    }
    last.more = false;
    parts.push_back(last);
    parts
}

#[cfg(test)]
mod tests {
    use serde_json::json;
    use skep_api::Struct;

    use super::*;

    #[test]
    fn a_large_update_comes_in_parts() {
        let document = Struct::of(&json!({ "text": "x".repeat(PART_BYTES_MAX / 3) })).unwrap();
        let updates = |count: usize, is_snapshot| FeedUpdate {
            is_snapshot,
            upserts: vec![document.clone(); count],
            ..FeedUpdate::default()
        };
        let summary = |updates| {
            let parts = parts(updates, 7).into_iter();
            let summary = |part: NetworkFacts| (part.snapshot, part.upserts.len(), part.more, part.revision);
            parts.map(summary).collect::<Vec<_>>()
        };
        assert_eq!(
            summary(updates(5, true)),
            [(true, 2, true, 7), (false, 2, true, 7), (false, 1, false, 7)]
        );
        assert_eq!(summary(updates(0, true)), [(true, 0, false, 7)]);
        assert_eq!(summary(updates(0, false)), []);
    }
}
