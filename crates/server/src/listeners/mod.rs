//! The listeners: a Unix socket, a loopback address, TLS, and the connections that agents tunnel for their pods.

mod anonymous;
mod browser_tls;
mod client;
mod connection;
mod connection_limit;
mod gateway;
mod messages;
mod network;
mod revocable;
mod socket;
mod sockets;

use std::{io, sync::Arc, time::Duration};

use hyper_util::server::graceful::GracefulShutdown;
pub(crate) use network::serve_network;
use skep_pki::Stream;
pub(crate) use socket::{Socket, SocketError};
pub(crate) use sockets::{Listeners, Local};
use tonic::{service::Routes, transport::Server};

use self::{client::Client, connection::Http, gateway::Gateway};
use crate::{
    authorize::Authorizer, dashboard::Dashboard, grpc::Tunneled, membership::Membership, metrics::Monitor,
    read::Reader, replica::Replica, rest::Rest,
};

const KEEPALIVE_INTERVAL: Duration = Duration::from_secs(60);
const KEEPALIVE_TIMEOUT: Duration = Duration::from_secs(20);

/// The most concurrent calls on a connection; further ones wait.
const STREAMS_MAX: u32 = 4096;

/// Flow-control window of a connection; that of a call is 1 MiB. Tunnels whose clients do not read must not use it up: the
/// agent's heartbeats share the connection.
const CONNECTION_WINDOW_BYTES: u32 = 1 << 29;

/// The handles of the listeners: authentication, and the handlers of REST, metrics and the dashboard.
pub(crate) struct Handlers {
    pub replica: Arc<Replica>,
    pub reader: Arc<Reader>,
    pub membership: Arc<Membership>,
    pub authorizer: Arc<Authorizer>,
    pub monitor: Arc<Monitor>,
    pub dashboard: Arc<Dashboard>,
    pub rest: Arc<Rest>,
    pub tunneled: Arc<Tunneled>,
}

/// Serves on the Unix socket until the server ends, then completes the calls in progress.
pub(crate) async fn serve_local(handlers: Arc<Handlers>, mut local: Local, routes: Routes) {
    let gateway = Gateway::new(handlers.clone(), routes.prepare(), Client::Local, None);
    let connections = GracefulShutdown::new();
    while let Some(accepted) = handlers
        .replica
        .shutdown
        .run_until_cancelled(local.accept())
        .await
    {
        match accepted {
            Ok(stream) => drop(tokio::spawn(connection::serve(
                Http::Known,
                stream,
                gateway.clone(),
                connections.watcher(),
            ))),
            Err(error) => connection_limit::pause_after(&error).await,
        }
    }
    connections.shutdown().await;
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
