//! Moves bytes between an upgraded connection and two bounded queues, so that neither direction waits for the other.

use std::{pin::pin, time::Duration};

use bytes::Bytes;
use futures::{SinkExt, StreamExt};
use tokio::{
    io::{AsyncRead, AsyncWrite, AsyncWriteExt},
    sync::mpsc,
    time::timeout,
};
use tokio_tungstenite::{
    WebSocketStream,
    tungstenite::{
        Message,
        protocol::{CloseFrame, Role, WebSocketConfig, frame::coding::CloseCode},
    },
};
use tokio_util::io::ReaderStream;

/// An idle connection is written to this often: proxies keep it open, and a client that is gone is noticed.
pub(super) const HEARTBEAT: Duration = Duration::from_secs(20);

/// How long a client may take to read the end. Closing while it still sends would reset the connection and discard output.
const LINGER: Duration = Duration::from_secs(120);

const MESSAGE_BYTES_MAX: usize = 32 << 20;
const BUFFER_BYTES: usize = 32 << 10;

/// The kind of WebSocket messages to send.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Framing {
    /// A plain byte stream.
    None,
    Binary,
    Text,
}

/// A connection to a client.
pub(super) struct Transport {
    /// Ends when the client has left.
    pub(super) incoming: mpsc::Receiver<Bytes>,
    /// Dropping all senders closes the connection after the last message.
    pub(super) outgoing: mpsc::Sender<Bytes>,
}

impl Transport {
    pub(super) fn spawn(
        connection: impl AsyncRead + AsyncWrite + Unpin + Send + 'static,
        framing: Framing,
    ) -> Self {
        let (received, incoming) = mpsc::channel(1);
        let (outgoing, to_send) = mpsc::channel(8);
        match framing {
            Framing::None => tokio::spawn(plain(connection, received, to_send)),
            _ => tokio::spawn(websocket(connection, framing, received, to_send)),
        };
        Self { incoming, outgoing }
    }
}

async fn plain(
    connection: impl AsyncRead + AsyncWrite,
    received: mpsc::Sender<Bytes>,
    mut to_send: mpsc::Receiver<Bytes>,
) {
    let (reader, mut writer) = tokio::io::split(connection);
    let read = async {
        let mut chunks = ReaderStream::with_capacity(reader, BUFFER_BYTES);
        while let Some(Ok(chunk)) = chunks.next().await {
            drop(received.send(chunk).await);
        }
    };
    let write = async move {
        while let Some(bytes) = to_send.recv().await {
            writer.write_all(&bytes).await?;
            writer.flush().await?;
        }
        writer.shutdown().await
    };
    until_closed(read, write).await;
}

async fn websocket(
    connection: impl AsyncRead + AsyncWrite + Unpin,
    framing: Framing,
    received: mpsc::Sender<Bytes>,
    mut to_send: mpsc::Receiver<Bytes>,
) {
    let config = WebSocketConfig::default()
        .read_buffer_size(BUFFER_BYTES)
        .max_write_buffer_size(MESSAGE_BYTES_MAX)
        .max_frame_size(Some(MESSAGE_BYTES_MAX))
        .max_message_size(Some(MESSAGE_BYTES_MAX));
    let (mut sink, mut messages) = WebSocketStream::from_raw_socket(connection, Role::Server, Some(config))
        .await
        .split();
    let read = async {
        while let Some(Ok(message)) = messages.next().await {
            if message.is_binary() || message.is_text() {
                drop(received.send(message.into_data()).await);
            }
        }
    };
    let write = async move {
        loop {
            let message = match timeout(HEARTBEAT, to_send.recv()).await {
                Ok(Some(bytes)) if framing == Framing::Text => Message::Text(bytes.try_into()?),
                Ok(Some(bytes)) => Message::Binary(bytes),
                Ok(None) => break,
                // kubectl gives up without pongs, and its pings may be queued behind input that the pod does not read.
                Err(_) => Message::Pong(Bytes::new()),
            };
            sink.send(message).await?;
        }
        sink.send(Message::Close(Some(CloseFrame {
            code: CloseCode::Normal,
            reason: "".into(),
        })))
        .await
    };
    until_closed(read, write).await;
}

async fn until_closed(read: impl Future<Output = ()>, write: impl Future) {
    let mut read = pin!(read);
    tokio::select! {
        () = &mut read => return,
        _ = write => {}
    }
    drop(timeout(LINGER, read).await);
}
