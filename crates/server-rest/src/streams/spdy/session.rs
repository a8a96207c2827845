//! The server's end of a SPDY connection.

use bytes::Bytes;
use tokio::{sync::mpsc, time::timeout};

use super::frame::{self, Decoder, Frame};
use crate::streams::transport::{HEARTBEAT, Transport};

pub(super) struct Session {
    pub(super) sender: Sender,
    incoming: mpsc::Receiver<Bytes>,
    decoder: Decoder,
    has_replied: bool,
}

/// Sends frames; they are discarded once the client has left.
#[derive(Clone)]
pub(super) struct Sender(mpsc::Sender<Bytes>);

impl Session {
    pub(super) fn new(Transport { incoming, outgoing }: Transport) -> Self {
        Self {
            sender: Sender(outgoing),
            incoming,
            decoder: Decoder::default(),
            has_replied: false,
        }
    }

    /// The next frame that is not a ping; `None` once the client has left or has broken the protocol.
    pub(super) async fn next(&mut self) -> Option<Frame> {
        loop {
            match self
                .decoder
                .pop()
                .inspect_err(|error| tracing::debug!(%error, "closing a stream to a pod"))
                .ok()?
            {
                Some(Frame::Ping(id)) if id.is_multiple_of(2) => {}
                Some(Frame::Ping(id)) => self.sender.send(frame::ping(id)).await,
                Some(frame) => return Some(frame),
                None => self.decoder.push(&self.incoming.recv().await?),
            }
        }
    }

    pub(super) async fn accept(&mut self, stream: u32) {
        let is_first = !std::mem::replace(&mut self.has_replied, true);
        self.sender.send(frame::reply(stream, is_first)).await;
    }
}

impl Sender {
    pub(super) async fn send(&self, frame: Bytes) {
        drop(self.0.send(frame).await);
    }

    /// Pings the client until it has left.
    pub(super) async fn keep_alive(&self) {
        while timeout(HEARTBEAT, self.0.closed()).await.is_err() {
            self.send(frame::ping(2)).await;
        }
    }
}
