//! Requests about one blob to one node, directly or through a server.

use std::{ops::Range, time::Duration};

use bytes::Bytes;
use futures::{StreamExt, stream};
use skep_grpc::blobs_client::BlobsClient;
use skep_image_registry::{ByteStream, Digest, Error, Result};
use skep_proto::{BlobReply, BlobRequest, ImagesDone, ReadBlob, blob_request::Operation};
use tokio::time::Instant;
use tonic::transport::Channel;

use crate::{
    Cluster,
    status::{await_response, from_reply},
    throttle::Throttle,
};

const PIECES_IN_FLIGHT: usize = 8;

/// How long a node may wait for a piece itself before another node is tried. It may be receiving a patch meanwhile.
pub(crate) const STALL_MAX: Duration = Duration::from_secs(30 * 60);

#[derive(Clone)]
pub(crate) struct Link {
    pub node: String,
    pub digest: Digest,
    pub connection: Connection,
}

#[derive(Clone)]
pub(crate) enum Connection {
    Relayed(Cluster),
    Direct { channel: Channel, ticket: Vec<u8> },
}

impl Cluster {
    pub(crate) fn link(&self, node: &str, digest: Digest) -> Link {
        Link {
            node: node.to_owned(),
            digest,
            connection: Connection::Relayed(self.clone()),
        }
    }
}

impl Link {
    pub(crate) async fn send(&self, operation: Operation) -> Result<BlobReply> {
        let request = |ticket| BlobRequest {
            digest: self.digest.to_string(),
            ticket,
            operation: Some(operation),
        };
        let reply = match &self.connection {
            Connection::Relayed(cluster) => cluster.relay(&self.node, request(Vec::new())).await,
            Connection::Direct { channel, ticket } => {
                await_response(BlobsClient::new(channel.clone()).ask(request(ticket.clone()))).await
            }
        };
        from_reply(&self.node, reply?)
    }

    pub(crate) async fn stat(&self) -> Result<BlobReply> {
        self.send(Operation::Stat(ImagesDone {})).await
    }

    /// Has the node discard its copy if that is damaged.
    pub(crate) async fn report_damage(&self) {
        if let Err(error) = self.send(Operation::Verify(ImagesDone {})).await {
            tracing::warn!(%error, "a node has sent a damaged blob");
        }
    }

    /// Reads a range of the blob, or of its patch for a signature.
    pub(crate) fn read(
        &self,
        mut range: Range<u64>,
        patch: Option<Digest>,
        throttle: &Throttle,
    ) -> ByteStream {
        let link = self.clone();
        let throttle = throttle.clone();
        let patch = patch.as_ref().map_or_default(Digest::to_string);
        let pieces = std::iter::from_fn(move || {
            let length = range.end.saturating_sub(range.start).min(throttle.piece_bytes());
            let read = ReadBlob {
                offset: range.start,
                length: length as u32,
                patch: patch.clone(),
            };
            range.start += length;
            (length > 0).then(|| link.clone().piece(read, throttle.clone()))
        });
        stream::iter(pieces).buffered(PIECES_IN_FLIGHT).boxed()
    }

    async fn piece(self, read: ReadBlob, throttle: Throttle) -> Result<Bytes> {
        throttle.admit(read.length.into()).await;
        let began = Instant::now();
        while began.elapsed() < STALL_MAX {
            let data = self.send(Operation::Read(read.clone())).await?.data;
            if data.len() == read.length as usize {
                throttle.measure(read.length.into(), began.elapsed());
                return Ok(data.into());
            }
        }
        Err(self.stalled())
    }

    pub(crate) fn stalled(&self) -> Error {
        Error::Unavailable(format!(
            "node {} has sent nothing of {} for {STALL_MAX:?}",
            self.node, self.digest
        ))
    }
}
