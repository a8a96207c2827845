//! Serves a pod's TCP connection that arrives as a gRPC stream from its agent.

use std::{io, net::SocketAddr};

use futures::{StreamExt, TryStreamExt, stream::BoxStream};
use skep_pki::Stream;
use skep_proto::ApiChunk;
use tokio::sync::{Mutex, mpsc};
use tokio_util::{
    bytes::Bytes,
    io::{ReaderStream, StreamReader},
    sync::CancellationToken,
};
use tonic::{Status, Streaming};

const BUFFER_BYTES: usize = 32 << 10;

/// The bytes for the pod.
pub(crate) type Chunks = BoxStream<'static, Result<ApiChunk, Status>>;

/// The pod makes its own TLS handshake and authenticates like any other client.
pub(crate) async fn connection(
    tunneled: &Tunneled,
    shutdown: &CancellationToken,
    mut chunks: Streaming<ApiChunk>,
) -> Result<Chunks, Status> {
    let peer = chunks.message().await?.and_then(|first| first.peer.parse().ok());
    let peer = peer.ok_or_else(|| {
        Status::invalid_argument("peer: the first message must have the pod's address and port")
    })?;
    let reader = StreamReader::new(
        chunks
            .map_ok(|chunk| Bytes::from(chunk.data))
            .map_err(io::Error::other),
    );
    let (writer, written) = tokio::io::duplex(BUFFER_BYTES);
    let sender = tunneled.sender.clone();
    let stream = Box::new(tokio::io::join(reader, writer));
    let cancelled = shutdown.clone().cancelled_owned();
    let shutdown = shutdown.clone();
    tokio::spawn(async move {
        let queued = sender.send((Stream::Other(stream), peer));
        drop(shutdown.run_until_cancelled(queued).await);
    });
    let answer = ReaderStream::with_capacity(written, BUFFER_BYTES).map_ok(|data| ApiChunk {
        data: data.into(),
        ..ApiChunk::default()
    });
    Ok(answer.map_err(Status::from).take_until(cancelled).boxed())
}

const TUNNELED_BACKLOG: usize = 64;

/// The queue of connections that agents tunnel for their pods, and those of the processes that pull applications.
pub(crate) struct Tunneled {
    pub sender: mpsc::Sender<(Stream, SocketAddr)>,
    pub receiver: Mutex<mpsc::Receiver<(Stream, SocketAddr)>>,
}

impl Default for Tunneled {
    fn default() -> Self {
        let (sender, receiver) = mpsc::channel(TUNNELED_BACKLOG);
        Self {
            sender,
            receiver: Mutex::new(receiver),
        }
    }
}
