//! Reads the objects that the agent writes to standard input: length-prefixed `NetworkFacts` messages.

use std::sync::Arc;

use prost::Message;
use skep_api::{ObjectKey, convert};
use skep_net_gateway::Plan;
use skep_proto::NetworkFacts;
use tokio::io::AsyncRead;
use tokio_stream::StreamExt;
use tokio_util::codec::{FramedRead, LengthDelimitedCodec};

use crate::{cluster::Cluster, report::Notice, routes::Router};

/// Longer messages are treated as invalid.
const MESSAGE_BYTES_MAX: usize = 64 << 20;

/// The result of a message.
pub(crate) struct AppliedFacts {
    /// The revision of the routes.
    pub(crate) revision: u64,
    /// New problems.
    pub(crate) notices: Vec<Notice>,
}

/// Updates the routes from the messages.
pub(crate) struct Facts<R> {
    messages: FramedRead<R, LengthDelimitedCodec>,
    cluster: Cluster,
    /// A snapshot that is not complete yet.
    next: Option<Cluster>,
}

impl<R: AsyncRead + Unpin> Facts<R> {
    pub(crate) fn new(input: R, router: Arc<Router>) -> Self {
        let codec = LengthDelimitedCodec::builder()
            .max_frame_length(MESSAGE_BYTES_MAX)
            .new_codec();
        Self {
            messages: FramedRead::new(input, codec),
            cluster: Cluster::new(router),
            next: None,
        }
    }

    /// Waits until a message was applied; `None` at the end of the input. Cancel-safe.
    pub(crate) async fn next(&mut self) -> Option<AppliedFacts> {
        loop {
            let message = match self.messages.next().await? {
                Ok(message) => message,
                Err(error) => {
                    tracing::error!("cannot read standard input: {error}");
                    return None;
                }
            };
            match NetworkFacts::decode(message) {
                Ok(facts) => {
                    let revision = facts.revision;
                    if let Some(notices) = self.take(facts) {
                        return Some(AppliedFacts { revision, notices });
                    }
                }
                Err(error) => tracing::error!("a message is not NetworkFacts: {error}"),
            }
        }
    }

    /// See [`Cluster::take_failures`].
    pub(crate) fn take_failures(&self) -> Vec<Notice> {
        self.cluster.take_failures()
    }

    /// `None` until the last part of a message.
    fn take(&mut self, facts: NetworkFacts) -> Option<Vec<Notice>> {
        if facts.snapshot {
            self.next = Some(self.cluster.successor());
        }
        let cluster = self.next.as_mut().unwrap_or(&mut self.cluster);
        for document in facts.upserts {
            match convert::any_from_struct(document) {
                Ok(object) => cluster.put(object),
                Err(error) => tracing::warn!("cannot decode an object: {error}"),
            }
        }
        for removal in facts.removals {
            if let Some(kind) = Plan::fact_kind(&removal.kind) {
                cluster.remove(kind, &ObjectKey::new(removal.namespace, removal.name));
            }
        }
        if facts.more {
            return None;
        }
        if let Some(next) = self.next.take() {
            self.cluster = next;
        }
        Some(self.cluster.settle())
    }
}
