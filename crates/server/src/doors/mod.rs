//! The listeners: a Unix socket, a loopback address with a token, and TLS.

mod connection;
mod guests;
mod listeners;
mod loopback;
mod room;
mod socket;
mod tls;
mod token;

use std::{io, time::Duration};

use skep_trust::Stream;
use tokio_stream::{
    StreamExt as _,
    wrappers::{ReceiverStream, UnixListenerStream},
};
use tokio_util::sync::CancellationToken;
use tonic::{service::Routes, transport::Server};

pub(crate) use listeners::{Listeners, Local};
pub(crate) use loopback::serve_loopback;
pub(crate) use socket::{Socket, SocketError};
pub(crate) use tls::serve_tls;
pub(crate) use token::Token;

const KEEPALIVE_INTERVAL: Duration = Duration::from_secs(60);
const KEEPALIVE_TIMEOUT: Duration = Duration::from_secs(20);

/// The most concurrent calls on a connection; further ones wait.
const STREAMS_MAX: u32 = 4096;

/// Flow-control window of a connection; that of a call is 1 MiB. Tunnels whose clients do not read must not use it up: the
/// agent's heartbeats share the connection.
const CONNECTION_WINDOW_BYTES: u32 = 1 << 29;

/// Serves on the Unix socket until `shutdown`, then completes the calls in progress.
pub(crate) async fn serve_local(local: Local, routes: Routes, shutdown: CancellationToken) -> io::Result<()> {
    let socket = match local {
        Local::Socket(socket) => socket,
        Local::Other(streams) => {
            let incoming = ReceiverStream::new(streams).map(|stream| io::Result::Ok(Stream::Other(stream)));
            let served = builder()
                .add_routes(routes)
                .serve_with_incoming_shutdown(incoming, shutdown.cancelled_owned());
            return served.await.map_err(io::Error::other);
        }
    };
    let (listener, guard) = socket.into_parts();
    let incoming = UnixListenerStream::new(listener);
    let served = builder()
        .add_routes(routes)
        .serve_with_incoming_shutdown(incoming, shutdown.cancelled_owned())
        .await;
    drop(guard);
    served.map_err(io::Error::other)
}

/// Serves on the Unix socket until an event, and completes the calls in progress; the socket stays open.
pub(crate) async fn serve_local_until(
    local: &mut Local,
    routes: Routes,
    until: impl Future<Output = ()>,
) -> io::Result<()> {
    let builder = builder().add_routes(routes);
    let served = match local {
        Local::Socket(socket) => {
            let listener = socket.listener();
            let incoming = futures::stream::poll_fn(|cx| {
                let accepted = listener.poll_accept(cx);
                accepted.map(|accepted| Some(accepted.map(|(stream, _)| stream)))
            });
            builder.serve_with_incoming_shutdown(incoming, until).await
        }
        Local::Other(streams) => {
            let incoming = futures::stream::poll_fn(|cx| {
                let stream = streams.poll_recv(cx);
                stream.map(|stream| stream.map(|stream| io::Result::Ok(Stream::Other(stream))))
            });
            builder.serve_with_incoming_shutdown(incoming, until).await
        }
    };
    served.map_err(io::Error::other)
}

fn builder() -> Server {
    Server::builder()
        .http2_keepalive_interval(Some(KEEPALIVE_INTERVAL))
        .http2_keepalive_timeout(Some(KEEPALIVE_TIMEOUT))
        .max_concurrent_streams(STREAMS_MAX)
        .initial_connection_window_size(CONNECTION_WINDOW_BYTES)
        .tcp_nodelay(true)
}
