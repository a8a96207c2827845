//! Serves an HTTP/2 or HTTP/1.1 connection.

use std::{convert::Infallible, sync::Arc, time::Duration};

use futures::FutureExt;
use hyper::service::service_fn;
use hyper_util::{
    rt::{TokioExecutor, TokioIo, TokioTimer},
    server::{conn::auto::Builder, graceful::Watcher},
};
use skep_http::HeadFilter;
use skep_pki::{Coalescing, Io, Yielding};

use super::{CONNECTION_WINDOW_BYTES, KEEPALIVE_INTERVAL, KEEPALIVE_TIMEOUT, STREAMS_MAX, gateway::Gateway};

/// How long an HTTP/1 client may take until the end of its next request's headers, idle time included. Clients without
/// credentials have to leave sooner, whatever they do.
const HEADERS_TIMEOUT: Duration = Duration::from_secs(90);

/// Limits of clients without a certificate. They are fixed before the first request shows whether the client has a token.
const UNCERTIFIED_STREAMS_MAX: u32 = 256;
const UNCERTIFIED_STREAM_WINDOW_BYTES: u32 = 64 * 1024;
const UNCERTIFIED_WINDOW_BYTES: u32 = 1 << 20;

/// Limits for the client.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Http {
    Known,
    Uncertified,
}

/// Serves a connection until either side closes it. Once the watcher fires, calls in progress are completed and no new ones
/// accepted.
pub(super) async fn serve(http: Http, stream: Box<dyn Io>, gateway: Arc<Gateway>, watcher: Watcher) {
    let builder = http.builder();
    let connection = builder.serve_connection_with_upgrades(
        TokioIo::new(Coalescing::new(stream)),
        service_fn(move |request| {
            let filter = HeadFilter::of(&request);
            let response = gateway.clone().serve(request);
            response
                .map(move |response| Ok::<_, Infallible>(filter.apply(response)))
                .boxed()
        }),
    );
    let served = Yielding::new(Box::pin(watcher.watch(connection.into_owned())));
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
            .header_read_timeout(HEADERS_TIMEOUT);
        let mut http2 = builder.http2();
        http2
            .timer(TokioTimer::new())
            .keep_alive_interval(KEEPALIVE_INTERVAL)
            .keep_alive_timeout(KEEPALIVE_TIMEOUT)
            .max_concurrent_streams(STREAMS_MAX)
            .initial_connection_window_size(CONNECTION_WINDOW_BYTES);
        if self == Self::Uncertified {
            http2
                .max_concurrent_streams(UNCERTIFIED_STREAMS_MAX)
                .initial_stream_window_size(UNCERTIFIED_STREAM_WINDOW_BYTES)
                .initial_connection_window_size(UNCERTIFIED_WINDOW_BYTES);
        }
        builder
    }
}
