//! Passes a stream on to its client, so that it ends with OK only if it is complete.

use futures::{Stream, StreamExt, stream};
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tokio_util::sync::CancellationToken;
use tonic::Status;

use super::tunnels::TUNNEL_MESSAGES;
use crate::failure::Failure;

/// Passes on messages, at the client's pace, up to the first error. A shutdown of the server is an error.
///
/// `beside` runs meanwhile, also while the client reads nothing, and ends the stream if it returns.
pub(super) fn relay<T: Send + 'static>(
    shutdown: &CancellationToken,
    messages: impl Stream<Item = Result<T, Status>> + Send + 'static,
    beside: impl Future<Output = Status> + Send + 'static,
) -> ReceiverStream<Result<T, Status>> {
    let (out, relayed) = mpsc::channel(TUNNEL_MESSAGES);
    let shutdown = shutdown.clone();
    tokio::spawn(async move {
        let pipe = async {
            let mut messages = std::pin::pin!(messages);
            while let Some(message) = messages.next().await {
                let is_last = message.is_err();
                if out.send(message).await.is_err() || is_last {
                    return;
                }
            }
        };
        let status = tokio::select! {
            () = pipe => return,
            () = out.closed() => return,
            status = beside => status,
            () = shutdown.cancelled() => cut("the server is shutting down"),
        };
        // The client may have disconnected.
        drop(out.send(Err(status)).await);
    });
    ReceiverStream::new(relayed)
}

/// The messages up to the last one. If they end before it, an error takes its place.
pub(super) fn until_last<T: Send>(
    messages: impl Stream<Item = Result<T, Status>> + Send + Unpin,
    is_last: fn(&T) -> bool,
) -> impl Stream<Item = Result<T, Status>> + Send {
    stream::unfold(Some(messages), move |messages| async move {
        let mut messages = messages?;
        let message = messages
            .next()
            .await
            .unwrap_or_else(|| Err(cut("the agent broke off")));
        let goes_on = message.as_ref().is_ok_and(|message| !is_last(message));
        Some((message, goes_on.then_some(messages)))
    })
}

pub(super) fn cut(why: &str) -> Status {
    Failure::Unavailable(format!("the stream was cut: {why}")).into()
}
