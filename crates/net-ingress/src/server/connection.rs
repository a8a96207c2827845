//! Serves HTTP/1 or HTTP/2 on a connection.

use std::{
    convert::Infallible,
    pin::{self, pin},
    sync::Arc,
    time::Duration,
};

use hyper::{
    server::conn::{http1, http2},
    service::service_fn,
};
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use skep_http::HeadFilter;
use tokio::{net::TcpStream, time::timeout};
use tokio_rustls::{TlsStream, server};

use super::{
    Client, Shutdown,
    lenient::Lenient,
    tls::{Opened, Tls},
};
use crate::{
    proxy::{Entry, Worker, answer, pass_through},
    socket::Socket,
    upstream::HEADER_COUNT_MAX,
};

/// The maximum size of all headers of a request.
const HEADERS_MAX: usize = 32 << 10;

pub(super) const HANDSHAKE_MAX: Duration = Duration::from_secs(10);

/// The timeout for the headers of a request, since the end of the previous one.
const IDLE_MAX: Duration = Duration::from_secs(75);

const STREAMS_MAX: u32 = 128;

/// Serves a connection until it ends.
pub(super) async fn serve(
    worker: Arc<Worker>,
    shutdown: Shutdown,
    stream: TcpStream,
    mut client: Client,
    tls: Option<Tls>,
) {
    let Some(tls) = tls else {
        return serve_http1(worker, shutdown, stream.into(), Arc::new(client)).await;
    };
    let stream = match timeout(HANDSHAKE_MAX, Box::pin(tls.open(stream))).await {
        Ok(Ok(Opened::Terminated(stream, session))) => {
            client.tls = Some(session);
            *stream
        }
        Ok(Ok(Opened::Passthrough(stream, first, route))) => {
            let passed = Box::pin(pass_through(&route, &client, stream.into(), &first)).await;
            return passed.unwrap_or_else(|error| tracing::debug!("{}: {error}", client.address));
        }
        Ok(Err(error)) => return tracing::debug!("{}: TLS: {error}", client.address),
        Err(_) => return tracing::debug!("{}: TLS handshake timed out", client.address),
    };
    serve_terminated(worker, shutdown, stream, client).await;
}

/// Serves the version of HTTP that the handshake has chosen.
pub(super) async fn serve_terminated(
    worker: Arc<Worker>,
    shutdown: Shutdown,
    stream: server::TlsStream<TcpStream>,
    client: Client,
) {
    let is_http2 = stream.get_ref().1.alpn_protocol() == Some(b"h2");
    let socket = TlsStream::from(stream).into();
    let client = Arc::new(client);
    if is_http2 {
        serve_http2(worker, shutdown, socket, client).await;
    } else {
        serve_http1(worker, shutdown, socket, client).await;
    }
}

pub(crate) async fn serve_http1(
    worker: Arc<Worker>,
    shutdown: Shutdown,
    socket: Socket,
    client: Arc<Client>,
) {
    let for_requests = Arc::clone(&worker);
    let about = Arc::clone(&client);
    let service = service_fn(move |request| {
        // The request begins before any more is read from the connection.
        let worker = Arc::clone(&for_requests);
        let entry = Entry::new(&for_requests.proxy, &about);
        async move { Ok::<_, Infallible>(answer(worker, entry, request).await) }
    });
    let mut connection = http1::Builder::new()
        .timer(TokioTimer::new())
        .header_read_timeout(IDLE_MAX)
        .max_header_size(HEADERS_MAX)
        .max_buf_size(2 * HEADERS_MAX)
        .max_headers(HEADER_COUNT_MAX)
        .serve_connection(TokioIo::new(Lenient::new(socket, Arc::clone(&client))), service)
        .with_upgrades();
    let ended = tokio::select! {
        biased;
        ended = &mut connection => ended,
        () = shutdown.idle.cancelled() => {
            pin::Pin::new(&mut connection).graceful_shutdown();
            (&mut connection).await
        }
    };
    let Err(error) = ended else { return };
    // A client that knows that HTTP/2 is served begins with it, without TLS as well.
    if error.is_parse_version_h2()
        && let Some(parts) = connection.into_parts()
    {
        let mut socket = parts.io.into_inner().socket;
        socket.unread(&parts.read_buf);
        return Box::pin(serve_http2(worker, shutdown, socket, client)).await;
    }
    if error.is_parse() {
        Entry::new(&worker.proxy, &client).log_unreadable(&error);
    }
    tracing::debug!("{}: {error}", client.address);
}

async fn serve_http2(worker: Arc<Worker>, shutdown: Shutdown, socket: Socket, client: Arc<Client>) {
    let about = Arc::clone(&client);
    let service = service_fn(move |request| {
        let worker = Arc::clone(&worker);
        let entry = Entry::new(&worker.proxy, &about);
        let filter = HeadFilter::of(&request);
        async move { Ok::<_, Infallible>(filter.apply(answer(worker, entry, request).await)) }
    });
    let mut connection = pin!(
        http2::Builder::new(TokioExecutor::new())
            .timer(TokioTimer::new())
            .max_header_list_size(u32::try_from(HEADERS_MAX).unwrap_or(u32::MAX))
            .max_concurrent_streams(STREAMS_MAX)
            .keep_alive_interval(IDLE_MAX)
            .serve_connection(TokioIo::new(socket), service)
    );
    let ended = tokio::select! {
        biased;
        ended = connection.as_mut() => ended,
        // Requests in flight are answered: the GOAWAY of HTTP/2 identifies them to the client.
        () = is_over(&shutdown, &client) => {
            connection.as_mut().graceful_shutdown();
            connection.await
        }
    };
    if let Err(error) = ended {
        tracing::debug!("{}: {error}", client.address);
    }
}

/// Returns once an HTTP/2 connection should end.
async fn is_over(shutdown: &Shutdown, client: &Client) {
    tokio::select! {
        () = shutdown.started.cancelled() => {}
        () = client.quiet(IDLE_MAX) => {}
    }
}
