//! Accepts request lines that nginx passes on and the HTTP library refuses: scripts and devices send `?f={"a":1}` unescaped.
//!
//! Such bytes are percent-encoded before the library reads them. That happens only where a request is known to begin, so a body
//! is never changed. A pipelined request is read earlier, and stays as it is.

use std::{
    io::{self, IoSlice},
    pin::Pin,
    sync::Arc,
    task::{Context, Poll, ready},
};

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

use super::Client;
use crate::socket::Socket;

/// A client's HTTP/1 connection.
pub(super) struct Lenient {
    pub(super) socket: Socket,
    client: Arc<Client>,
    /// True while the end of a request line has not been read.
    is_in_line: bool,
}

impl Lenient {
    pub(super) fn new(socket: Socket, client: Arc<Client>) -> Self {
        Self {
            socket,
            client,
            is_in_line: false,
        }
    }
}

fn begins_request(bytes: &[u8]) -> bool {
    let method = bytes.iter().take_while(|byte| byte.is_ascii_uppercase()).count();
    method > 0 && bytes[method..].starts_with(b" /")
}

/// The line without the bytes that the library refuses; `None` if it has none.
fn escaped(line: &[u8]) -> Option<Vec<u8>> {
    let is_text = str::from_utf8(line).is_ok();
    let is_refused = |byte: u8| b"\"<>`".contains(&byte) || !is_text && !byte.is_ascii();
    line.iter().any(|byte| is_refused(*byte)).then(|| {
        let escape = |byte: &u8| match *byte {
            byte if is_refused(byte) => format!("%{byte:02X}").into_bytes(),
            byte => vec![byte],
        };
        line.iter().flat_map(escape).collect()
    })
}

impl AsyncRead for Lenient {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let start = buffer.filled().len();
        ready!(Pin::new(&mut self.socket).poll_read(cx, buffer))?;
        let read = &buffer.filled()[start..];
        let is_at_request = self.client.take_request_boundary();
        if !(self.is_in_line || is_at_request && begins_request(read)) {
            return Poll::Ready(Ok(()));
        }
        let end = read.iter().position(|byte| *byte == b'\n');
        let (line, rest) = read.split_at(end.unwrap_or(read.len()));
        let Some(mut bytes) = escaped(line) else {
            self.is_in_line = end.is_none();
            return Poll::Ready(Ok(()));
        };
        // The longer line is read again from the socket's own buffer.
        bytes.extend_from_slice(rest);
        buffer.set_filled(start);
        self.socket.unread(&bytes);
        self.is_in_line = true;
        self.poll_read(cx, buffer)
    }
}

impl AsyncWrite for Lenient {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.socket).poll_write(cx, bytes)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.socket).poll_write_vectored(cx, slices)
    }

    fn is_write_vectored(&self) -> bool {
        true
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.socket).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.socket).poll_shutdown(cx)
    }
}
