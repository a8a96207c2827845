//! Serves a pod's TCP connection that arrives as a gRPC stream from its agent.

use std::{io, sync::Arc};

use futures::{StreamExt, TryStreamExt, stream::BoxStream};
use skep_proto::ApiChunk;
use tokio_util::{
    bytes::Bytes,
    io::{ReaderStream, StreamReader},
};
use tonic::{Status, Streaming};

use crate::{core::Core, doors};

const BUFFER_BYTES: usize = 32 << 10;

/// The bytes for the pod.
pub(crate) type Chunks = BoxStream<'static, Result<ApiChunk, Status>>;

/// The pod makes its own TLS handshake and authenticates like any other client.
pub(crate) async fn connection(core: &Arc<Core>, mut chunks: Streaming<ApiChunk>) -> Result<Chunks, Status> {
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
    let (core, stream) = (core.clone(), Box::new(tokio::io::join(reader, writer)));
    let shutdown = core.shutdown.clone().cancelled_owned();
    tokio::spawn(async move { doors::serve_tunneled(&core, stream, peer).await });
    let answer = ReaderStream::with_capacity(written, BUFFER_BYTES).map_ok(|data| ApiChunk {
        data: data.into(),
        ..ApiChunk::default()
    });
    Ok(answer.map_err(Status::from).take_until(shutdown).boxed())
}
