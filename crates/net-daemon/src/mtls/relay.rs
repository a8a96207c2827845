//! Copies bytes between two connections, and passes on half-closes and resets.

use std::{
    io,
    net::SocketAddr,
    time::{Duration, Instant},
};

use socket2::{SockRef, TcpKeepalive};
use tokio::{
    io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, split},
    net::{TcpSocket, TcpStream},
    time::timeout,
};
use tokio_rustls::TlsStream;
use tokio_util::either::Either;

use super::{exchange::Sender, flows::Meter};

pub(super) type Stream = Either<TcpStream, Box<TlsStream<TcpStream>>>;

const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);

/// The application's own keepalives end at the proxy, which has to detect dead peers for it.
const KEEPALIVE: TcpKeepalive = TcpKeepalive::new()
    .with_time(Duration::from_secs(60))
    .with_interval(Duration::from_secs(10));

/// A buffer doubles whenever a read fills it.
const BUFFER_BYTES_MIN: usize = 2 << 10;
const BUFFER_BYTES_MAX: usize = 64 << 10;

/// Until [`close_gracefully`], dropping the socket resets it: a broken connection must not look complete.
pub(super) fn prepare(stream: &TcpStream) -> io::Result<()> {
    stream.set_nodelay(true)?;
    let socket = SockRef::from(stream);
    socket.set_tcp_keepalive(&KEEPALIVE)?;
    socket.set_linger(Some(Duration::ZERO))
}

pub(super) fn close_gracefully(stream: &TcpStream) -> io::Result<()> {
    SockRef::from(stream).set_linger(None)
}

pub(super) async fn connect(socket: TcpSocket, destination: SocketAddr) -> io::Result<TcpStream> {
    let stream = timeout(CONNECT_TIMEOUT, socket.connect(destination)).await??;
    prepare(&stream)?;
    Ok(stream)
}

/// Runs until both directions have ended, or one end has reset its connection.
pub(super) async fn relay(mut client: Stream, mut server: Stream, meter: Option<Meter>) -> io::Result<()> {
    let (from_client, to_client) = split(&mut client);
    let (from_server, to_server) = split(&mut server);
    tokio::try_join!(
        copy(from_client, to_server, Sender::Client, meter.as_ref()),
        copy(from_server, to_client, Sender::Server, meter.as_ref()),
    )?;
    for stream in [client, server] {
        if let Either::Left(stream) = stream {
            close_gracefully(&stream)?;
        }
    }
    Ok(())
}

/// A failed write ends this direction only: the receiver may have answered before it closed.
async fn copy(
    mut from: impl AsyncRead + Unpin,
    mut to: impl AsyncWrite + Unpin,
    sender: Sender,
    meter: Option<&Meter>,
) -> io::Result<()> {
    let mut buffer = vec![0; BUFFER_BYTES_MIN];
    loop {
        let length = from.read(&mut buffer).await?;
        if length == 0 {
            return to.shutdown().await.or(Ok(()));
        }
        if let Some(meter) = meter {
            meter.observe(sender, &buffer[..length], Instant::now());
        }
        if to.write_all(&buffer[..length]).await.is_err() || to.flush().await.is_err() {
            return Ok(());
        }
        if length == buffer.len() && length < BUFFER_BYTES_MAX {
            buffer = vec![0; length * 2];
        }
    }
}
