//! Serves an HTTP/2 or HTTP/1.1 connection.

use std::{convert::Infallible, time::Duration};

use http::{Request, Response};
use hyper::body::{Body, Incoming};
use hyper_util::{
    rt::{TokioExecutor, TokioIo, TokioTimer},
    server::{conn::auto::Builder, graceful::Watcher},
    service::TowerToHyperService,
};
use skep_trust::{Gathered, Io, Patient};
use tower::Service;

use super::{CONNECTION_WINDOW_BYTES, KEEPALIVE_INTERVAL, KEEPALIVE_TIMEOUT, STREAMS_MAX};

/// Timeout for the request headers of an HTTP/1 client.
const HEADERS_WITHIN: Duration = Duration::from_secs(10);

/// Flow-control window of unauthenticated clients: one small message.
const STRANGERS_WINDOW_BYTES: u32 = 64 * 1024;

/// Limits for the client.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Http {
    Known,
    /// One small call at a time.
    Stranger,
}

/// Serves a connection until either side closes it. Once the watcher fires, calls in progress are completed and no new ones
/// accepted.
pub(super) async fn serve<S, B>(http: Http, stream: impl Io, service: S, watcher: Watcher)
where
    S: Service<Request<Incoming>, Response = Response<B>, Error = Infallible> + Clone + Send + 'static,
    S::Future: Send + 'static,
    B: Body + Send + 'static,
    B::Data: Send,
    B::Error: Into<Box<dyn std::error::Error + Send + Sync>>,
{
    let builder = http.builder();
    let connection = builder.serve_connection_with_upgrades(
        TokioIo::new(Gathered::new(stream)),
        TowerToHyperService::new(service),
    );
    let served = Patient::new(Box::pin(watcher.watch(connection.into_owned())));
    if let Err(error) = served.await {
        tracing::debug!(error, "a connection ended");
    }
}

impl Http {
    fn builder(self) -> Builder<TokioExecutor> {
        let mut builder = Builder::new(TokioExecutor::new());
        builder
            .http1()
            .timer(TokioTimer::new())
            .header_read_timeout(HEADERS_WITHIN);
        let mut http2 = builder.http2();
        http2
            .timer(TokioTimer::new())
            .keep_alive_interval(KEEPALIVE_INTERVAL)
            .keep_alive_timeout(KEEPALIVE_TIMEOUT)
            .max_concurrent_streams(STREAMS_MAX)
            .initial_connection_window_size(CONNECTION_WINDOW_BYTES);
        if self == Self::Stranger {
            http2
                .max_concurrent_streams(1)
                .initial_stream_window_size(STRANGERS_WINDOW_BYTES)
                .initial_connection_window_size(STRANGERS_WINDOW_BYTES);
        }
        builder
    }
}
