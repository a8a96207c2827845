//! One request with a response of bounded size.

use std::time::Duration;

use bytes::Bytes;
use http::{Request, Response, Uri, Version};
use tokio::time::timeout;

use crate::{
    ConnectError, Connection, Trust,
    connect::{connect_by, secure},
    exchange,
    exchange::exchange_http2,
    proxy::Proxy,
};

/// Limits and TLS settings of a request.
#[derive(Clone, Debug)]
pub struct Options {
    /// Which certificates the server may present.
    pub trust: Trust,
    /// For the connection and the whole response together.
    pub timeout: Duration,
    /// A longer response is an error.
    pub body_bytes_max: usize,
}

/// Why a request has no response.
#[derive(Debug, thiserror::Error)]
pub enum FetchError {
    /// The URL is not absolute.
    #[error("the URL must begin with http:// or https:// and a host")]
    Url,
    /// TCP, the proxy or TLS failed.
    #[error("{}{}", if matches!(.0, ConnectError::Tls(_)) { "" } else { "cannot connect: " }, .0)]
    Connect(ConnectError),
    /// The connection broke, or the answer is not HTTP.
    #[error(transparent)]
    Http(#[from] hyper::Error),
    /// [`Options::timeout`] has passed.
    #[error("no answer within {0:?}")]
    Timeout(Duration),
    /// The body exceeds [`Options::body_bytes_max`].
    #[error("the answer is longer than {0} bytes")]
    TooLong(usize),
}

impl Default for Options {
    fn default() -> Self {
        Self {
            trust: Trust::default(),
            timeout: Duration::from_secs(10),
            body_bytes_max: 1 << 20,
        }
    }
}

/// Sends a request with an absolute URL. The trailers of an HTTP/2 response are among its headers.
///
/// # Errors
/// If there is no complete response; any status counts as a response.
pub async fn fetch(request: Request<Bytes>, options: &Options) -> Result<Response<Bytes>, FetchError> {
    let url = absolute(&request)?;
    // Half of the time is left for the direct attempt that follows a silent proxy; `complete` limits the whole.
    let tls = (&options.trust, request.version());
    let connection = connect_by(
        Proxy::for_url(&url),
        &url,
        tls,
        options.timeout / 2,
        Duration::MAX,
    );
    complete(connection, request, options).await
}

/// As [`fetch`], on a connection that `transport` opens. The URL's host is the name that the certificate must have.
///
/// # Errors
/// As [`fetch`].
pub async fn fetch_over(
    transport: impl Future<Output = std::io::Result<Connection>>,
    request: Request<Bytes>,
    options: &Options,
) -> Result<Response<Bytes>, FetchError> {
    let url = absolute(&request)?;
    let tls = (&options.trust, request.version());
    complete(secure(&url, transport, tls), request, options).await
}

fn absolute(request: &Request<Bytes>) -> Result<Uri, FetchError> {
    let url = request.uri();
    let is_absolute = matches!(url.scheme_str(), Some("http" | "https")) && url.host().is_some();
    is_absolute.then(|| url.clone()).ok_or(FetchError::Url)
}

async fn complete(
    connection: impl Future<Output = Result<Connection, ConnectError>>,
    request: Request<Bytes>,
    options: &Options,
) -> Result<Response<Bytes>, FetchError> {
    // Boxed, or the state of TLS would be part of every caller's future.
    let attempt = Box::pin(async {
        let connection = connection.await.map_err(FetchError::Connect)?;
        let response = match request.version() {
            Version::HTTP_2 => exchange_http2(connection, request, options.body_bytes_max + 1).await?,
            _ => exchange(connection, request, options.body_bytes_max + 1).await?,
        };
        if response.body().len() > options.body_bytes_max {
            return Err(FetchError::TooLong(options.body_bytes_max));
        }
        Ok(response)
    });
    let response = timeout(options.timeout, attempt).await;
    response.map_err(|_| FetchError::Timeout(options.timeout))?
}
