//! Logs and watches as the messages of a WebSocket.

use base64::{Engine as _, engine::general_purpose::STANDARD};
use bytes::Bytes;
use futures::{
    StreamExt, TryStreamExt,
    stream::{self, BoxStream},
};
use http::{Response, request::Parts};
use tonic::Status;

use super::{
    channels::Dialect,
    handshake::{Handshake, LOG, Protocol, WATCH},
    pod::CHUNK_BYTES,
    transport::{Framing, Transport},
};

type Messages = BoxStream<'static, crate::Result<Bytes>>;

/// Answers with `101 Switching Protocols`, and sends the log in a task.
pub(crate) fn log(request: &mut Parts, chunks: Messages) -> Result<Response<Bytes>, Status> {
    let (handshake, response) = Handshake::accept(request, &LOG)?;
    let is_base64 = matches!(
        handshake.protocol,
        Protocol::Channels(Dialect { base64: true, .. })
    );
    let split = move |chunk: Bytes| {
        let encode = |part| {
            if is_base64 {
                STANDARD.encode(part).into()
            } else {
                chunk.slice_ref(part)
            }
        };
        let messages: Vec<Bytes> = chunk.chunks(CHUNK_BYTES).map(encode).collect();
        stream::iter(messages).map(Ok)
    };
    let messages = chunks.map_ok(split).try_flatten().boxed();
    handshake.spawn(|transport| send(transport, messages));
    Ok(response)
}

/// As [`log`], with one message for each event. The events are framed for a response body.
pub(crate) fn watch(
    request: &mut Parts,
    mut events: Messages,
    is_protobuf: bool,
) -> Result<Response<Bytes>, Status> {
    let (mut handshake, response) = Handshake::accept(request, &WATCH)?;
    if is_protobuf {
        // A message has a length of its own.
        events = events.map_ok(|event| event.slice(size_of::<u32>()..)).boxed();
    } else {
        handshake.framing = Framing::Text;
    }
    handshake.spawn(|transport| send(transport, events));
    Ok(response)
}

/// Returns when the messages end or the client leaves.
async fn send(
    Transport {
        mut incoming,
        outgoing,
    }: Transport,
    mut messages: Messages,
) {
    let send = async {
        while let Some(Ok(message)) = messages.next().await {
            if outgoing.send(message).await.is_err() {
                return;
            }
        }
    };
    tokio::select! {
        () = send => {}
        () = async { while incoming.recv().await.is_some() {} } => {}
    }
}
