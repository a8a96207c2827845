//! A stream that its listener can cut, also after an HTTP upgrade has handed it to another task.

use std::{
    convert::Infallible,
    io::{self, IoSlice},
    pin::Pin,
    task::{Context, Poll},
};

use skep_pki::Io;
use tokio::{
    io::{AsyncRead, AsyncWrite, ReadBuf},
    sync::oneshot::{self, error::TryRecvError},
};

pub(super) struct Revocable {
    stream: Box<dyn Io>,
    revoked: oneshot::Receiver<Infallible>,
}

impl Revocable {
    /// Dropping the sender cuts the stream; the sender is closed once the stream is dropped.
    pub(super) fn new(stream: Box<dyn Io>) -> (Self, oneshot::Sender<Infallible>) {
        let (handle, revoked) = oneshot::channel();
        (Self { stream, revoked }, handle)
    }

    fn stream(&mut self) -> io::Result<Pin<&mut Box<dyn Io>>> {
        match self.revoked.try_recv() {
            Err(TryRecvError::Empty) => Ok(Pin::new(&mut self.stream)),
            _ => Err(io::ErrorKind::ConnectionAborted.into()),
        }
    }
}

impl AsyncRead for Revocable {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let read = self.stream()?.poll_read(cx, buf);
        if read.is_pending() && Pin::new(&mut self.revoked).poll(cx).is_ready() {
            return Poll::Ready(Err(io::ErrorKind::ConnectionAborted.into()));
        }
        read
    }
}

impl AsyncWrite for Revocable {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &[u8]) -> Poll<io::Result<usize>> {
        self.stream()?.poll_write(cx, buf)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bufs: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        self.stream()?.poll_write_vectored(cx, bufs)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.stream()?.poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.stream()?.poll_shutdown(cx)
    }
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncReadExt, AsyncWriteExt};

    use super::*;

    #[tokio::test]
    async fn dropping_the_handle_fails_a_waiting_read_and_later_writes() {
        let (near, _far) = tokio::io::duplex(8);
        let (mut stream, handle) = Revocable::new(Box::new(near));
        stream.write_u8(1).await.unwrap();
        let (read, ()) = tokio::join!(stream.read_u8(), async { drop(handle) });
        assert!(read.is_err() && stream.write_u8(2).await.is_err());
    }
}
