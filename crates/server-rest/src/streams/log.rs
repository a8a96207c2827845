//! A container's log as the messages of a WebSocket.

use base64::{Engine as _, engine::general_purpose::STANDARD};
use bytes::Bytes;
use futures::{StreamExt, stream::BoxStream};
use http::{Response, request::Parts};
use tonic::Status;

use super::{
    channels::Dialect,
    handshake::{Handshake, LOG, Protocol},
    transport::Transport,
};

/// Answers with `101 Switching Protocols`, and sends the log in a task until it ends or the client leaves.
pub(crate) fn log(
    request: &mut Parts,
    mut chunks: BoxStream<'static, crate::Result<Bytes>>,
) -> Result<Response<Bytes>, Status> {
    let (handshake, response) = Handshake::accept(request, &LOG)?;
    let is_base64 = matches!(
        handshake.protocol,
        Protocol::Channels(Dialect { base64: true, .. })
    );
    handshake.spawn(
        move |Transport {
                  mut incoming,
                  outgoing,
              }| async move {
            let send = async {
                while let Some(Ok(chunk)) = chunks.next().await {
                    let message = if is_base64 {
                        STANDARD.encode(chunk).into()
                    } else {
                        chunk
                    };
                    if outgoing.send(message).await.is_err() {
                        return;
                    }
                }
            };
            tokio::select! {
                () = send => {}
                () = async { while incoming.recv().await.is_some() {} } => {}
            }
        },
    );
    Ok(response)
}
