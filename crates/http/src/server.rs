//! The accept loop of small servers: a bounded number of connections, which end with the server.

use std::{convert::Infallible, error::Error, io, time::Duration};

use bytes::Bytes;
use futures::{FutureExt, Stream, StreamExt};
use http::{Request, Response};
use hyper::{
    body::{Body, Incoming},
    server::conn::http1,
    service::service_fn,
};
use hyper_util::rt::{TokioIo, TokioTimer};
use tokio::{
    net::TcpListener,
    task::JoinSet,
    time::{sleep, timeout},
};

use crate::{Connection, ServerTls};

const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(30);

/// After an error such as too many open files, which the next call would get as well.
const ACCEPT_RETRY_DELAY: Duration = Duration::from_millis(100);

/// Resource limits for the clients of a server.
#[derive(Clone, Copy, Debug)]
pub struct Limits {
    /// Further clients wait in the kernel's backlog.
    pub connections: usize,
    /// A connection is closed after this time; `None` for transfers of any length.
    pub lifetime: Option<Duration>,
    /// False closes a connection after its first response.
    pub keep_alive: bool,
}

/// Answers HTTP/1.1 requests until the future is dropped. A client has hyper's 30 s for the head of a request.
pub async fn serve<F, B>(
    listener: TcpListener,
    limits: Limits,
    answer: impl Fn(Request<Incoming>) -> F + Clone + Send + 'static,
) -> Infallible
where
    F: Future<Output = Response<B>> + Send + 'static,
    B: Body<Data = Bytes> + Send + 'static,
    B::Error: Into<Box<dyn Error + Send + Sync>>,
{
    serve_with(listener, None, limits, answer).await
}

/// As [`serve`], with TLS if there is a certificate.
pub async fn serve_with<F, B>(
    listener: TcpListener,
    tls: Option<ServerTls>,
    limits: Limits,
    answer: impl Fn(Request<Incoming>) -> F + Clone + Send + 'static,
) -> Infallible
where
    F: Future<Output = Response<B>> + Send + 'static,
    B: Body<Data = Bytes> + Send + 'static,
    B::Error: Into<Box<dyn Error + Send + Sync>>,
{
    let clients = futures::stream::poll_fn(|context| listener.poll_accept(context).map(Some));
    accept_loop(clients, limits.connections, move |(stream, client)| {
        // Only latency depends on it.
        stream.set_nodelay(true).ok();
        let answer = answer.clone();
        let service = service_fn(move |request| answer(request).map(Ok::<_, Infallible>));
        let tls = tls.clone();
        let served = async move {
            let stream: Connection = match tls {
                Some(tls) => Box::new(timeout(HANDSHAKE_TIMEOUT, tls.0.accept(stream)).await??),
                None => Box::new(stream),
            };
            let mut builder = http1::Builder::new();
            builder.timer(TokioTimer::new()).keep_alive(limits.keep_alive);
            let connection = builder.serve_connection(TokioIo::new(stream), service);
            connection.await.map_err(io::Error::other)
        };
        async move {
            if let Ok(Err(error)) = timeout(limits.lifetime.unwrap_or(Duration::MAX), served).await {
                tracing::debug!(%client, %error, "an HTTP connection failed");
            }
        }
    })
    .await
}

/// Runs `handle` as a task for each client, at most `connections_max` at a time, until the future is dropped.
async fn accept_loop<C, F>(
    clients: impl Stream<Item = io::Result<C>>,
    connections_max: usize,
    mut handle: impl FnMut(C) -> F,
) -> Infallible
where
    F: Future<Output = ()> + Send + 'static,
{
    let mut clients = std::pin::pin!(clients.chain(futures::stream::pending()));
    let mut connections = JoinSet::new();
    loop {
        let accepted = tokio::select! {
            Some(_) = connections.join_next() => continue,
            Some(accepted) = clients.next(), if connections.len() < connections_max => accepted,
        };
        if let Err(error) = accepted.map(|client| connections.spawn(handle(client))) {
            tracing::warn!(%error, "cannot accept a connection");
            sleep(ACCEPT_RETRY_DELAY).await;
        }
    }
}
