//! The byte stream below HTTP, and plain TCP connections.

use std::io;

use http::Uri;
use tokio::{
    io::{AsyncRead, AsyncWrite},
    net::TcpStream,
};

use crate::url::{host, port};

/// An open connection of any transport.
pub type Connection = Box<dyn Stream>;

/// A bidirectional stream of bytes.
pub trait Stream: AsyncRead + AsyncWrite + Unpin + Send {}

impl<T: AsyncRead + AsyncWrite + Unpin + Send> Stream for T {}

pub(crate) async fn dial(url: &Uri) -> io::Result<Connection> {
    let stream = TcpStream::connect((host(url), port(url))).await?;
    stream.set_nodelay(true)?;
    Ok(Box::new(stream))
}
