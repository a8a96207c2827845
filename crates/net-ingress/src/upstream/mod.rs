//! Connection pools for endpoints. HTTP/1 connections serve one request at a time and are reused; HTTP/2 connections are shared.

mod connect;
mod dialer;
mod endpoints;
mod http1;
mod http2;
mod names;
mod spool;
mod step_timeout;
mod upload;
mod verified_tls;

use std::{net::SocketAddr, sync::Arc, time::Duration};

pub(crate) use connect::connect;
pub use dialer::Dialer;
pub(crate) use endpoints::{Canary, Endpoint, EndpointChoice, Endpoints, Upstream};
use http::Request;
pub(crate) use http1::{Idle, PooledConnection};
pub(crate) use http2::{Http2Pool, Slot};
use hyper::body::Incoming;
pub(crate) use spool::Spool;
pub(crate) use step_timeout::StepTimeout;
pub(crate) use upload::{Progress, Upload};
pub(crate) use verified_tls::VerifiedTls;

use crate::annotations::{Options, Protocol};

/// The most header lines of a message in HTTP/1.
pub(crate) const HEADER_COUNT_MAX: usize = 500;

/// The address and protocol of a connection.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Target {
    pub(crate) address: SocketAddr,
    pub(crate) is_tls: bool,
    /// The name that TLS asks for.
    name: Option<Arc<str>>,
    verified: Option<VerifiedTls>,
    /// Takes the place of the proxy's own sockets and TLS.
    pub(crate) dialer: Option<Dialer>,
}

impl Target {
    pub(crate) fn new(endpoint: &Endpoint, protocol: Protocol, verified: Option<&VerifiedTls>) -> Self {
        Self {
            address: endpoint.address,
            is_tls: protocol.is_tls(),
            name: endpoint.name.clone(),
            verified: verified.cloned(),
            dialer: None,
        }
    }
}

/// Timeouts.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Limits {
    pub(crate) connect: Duration,
    pub(crate) send: Duration,
    pub(crate) read: Duration,
}

/// A failed request.
#[derive(Debug)]
pub(crate) enum Failure {
    /// Nothing was sent: the request can be retried.
    Unsent(Box<Request<Upload>>, Cause),
    /// The endpoint may have executed the request.
    Sent(Cause),
}

/// The cause of a failure.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Cause {
    #[error("cannot connect: {0}")]
    Connect(std::io::Error),
    #[error("the connection broke: {0}")]
    Broken(hyper::Error),
    #[error("the endpoint did not answer in time")]
    Silent,
    #[error("the client paused too long within the request")]
    ClientSilent,
    #[error("the body of the request is malformed or incomplete")]
    ClientBroken,
    #[error("the request is longer than it may be")]
    TooLong,
}

/// A response, and the connection of its body.
pub(crate) struct UpstreamResponse {
    pub(crate) response: http::Response<Incoming>,
    pub(crate) source: Source,
}

/// The connection, held until the body is complete.
pub(crate) enum Source {
    Http1(Box<PooledConnection>),
    Http2(Slot, StepTimeout),
}

/// The connections of one thread.
#[derive(Default)]
pub(crate) struct Pool {
    pub(crate) idle: Idle,
    http2: Http2Pool,
}

impl Pool {
    /// Sends a request to an endpoint, and waits for the response headers.
    ///
    /// # Errors
    /// See [`Failure`].
    pub(crate) async fn send(
        &self,
        target: &Target,
        protocol: Protocol,
        request: Request<Upload>,
        limits: Limits,
    ) -> Result<UpstreamResponse, Failure> {
        if protocol.is_http2() {
            return match Box::pin(self.http2.send(target, request, limits)).await {
                // The endpoint has closed the connection meanwhile.
                Err(Failure::Unsent(unsent, Cause::Broken(_))) => {
                    Box::pin(self.http2.send(target, *unsent, limits)).await
                }
                other => other,
            };
        }
        let mut request = request;
        while let Some(pooled) = self.idle.take(target).await {
            match pooled.send(request, limits).await {
                // The endpoint has closed the connection meanwhile.
                Err(Failure::Unsent(unsent, _)) => request = *unsent,
                other => return other,
            }
        }
        match Box::pin(PooledConnection::connect(target, limits)).await {
            Ok(pooled) => pooled.send(request, limits).await,
            Err(error) => Err(Failure::Unsent(Box::new(request), Cause::Connect(error))),
        }
    }

    /// Closes idle connections periodically.
    pub(crate) async fn reap_idle(&self) {
        tokio::join!(self.idle.reap_idle(), self.http2.reap_idle());
    }
}

impl Limits {
    pub(crate) fn of(options: &Options) -> Self {
        Self {
            connect: options.connect_timeout,
            send: options.send_timeout,
            read: options.read_timeout,
        }
    }
}
