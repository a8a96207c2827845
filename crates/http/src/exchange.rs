//! One request on an open connection.

#![expect(clippy::disallowed_methods, reason = "this is the shared client")]

use std::error::Error;

use bytes::Bytes;
use http::{
    HeaderValue, Request, Response, Uri, Version,
    header::{HOST, USER_AGENT},
};
use http_body_util::{BodyExt, Full};
use hyper::{
    body::{Body, Incoming},
    client::conn::{http1, http2},
};
use hyper_util::rt::{TokioExecutor, TokioIo};

use crate::Connection;

/// Sends a request, and returns once the response's head has arrived. A task drives the connection until the response is
/// complete or dropped; after a 101, `hyper::upgrade::on` yields it.
///
/// # Errors
/// If the connection breaks, or the answer is not HTTP.
pub async fn send<B>(connection: Connection, request: Request<B>) -> hyper::Result<Response<Incoming>>
where
    B: Body<Data = Bytes> + Send + 'static,
    B::Error: Into<Box<dyn Error + Send + Sync>>,
{
    let (mut sender, connection) = http1::handshake(TokioIo::new(connection)).await?;
    tokio::spawn(connection.with_upgrades());
    sender.send_request(for_origin(request)).await
}

/// Sends a request, and reads the first `body_bytes` of the response's body. Dropping the future closes the connection.
///
/// # Errors
/// As [`send`].
pub async fn exchange(
    connection: Connection,
    request: Request<Bytes>,
    body_bytes: usize,
) -> hyper::Result<Response<Bytes>> {
    let (mut sender, connection) = http1::handshake(TokioIo::new(connection)).await?;
    let response = sender.send_request(for_origin(request).map(Full::new));
    read(connection, response, body_bytes).await
}

/// As [`exchange`], with header names such as `User-Agent`, for servers that compare them by case.
///
/// # Errors
/// As [`send`].
pub async fn exchange_title_case(
    connection: Connection,
    request: Request<Bytes>,
    body_bytes: usize,
) -> hyper::Result<Response<Bytes>> {
    let (mut sender, connection) = http1::Builder::new()
        .title_case_headers(true)
        .handshake(TokioIo::new(connection))
        .await?;
    let response = sender.send_request(for_origin(request).map(Full::new));
    read(connection, response, body_bytes).await
}

/// As [`exchange`]; trailers are added to the headers.
pub(crate) async fn exchange_http2(
    connection: Connection,
    request: Request<Bytes>,
    body_bytes: usize,
) -> hyper::Result<Response<Bytes>> {
    let (mut sender, connection) = http2::handshake(TokioExecutor::new(), TokioIo::new(connection)).await?;
    read(
        connection,
        sender.send_request(request.map(Full::new)),
        body_bytes,
    )
    .await
}

async fn read(
    connection: impl Future,
    response: impl Future<Output = hyper::Result<Response<Incoming>>>,
    body_bytes: usize,
) -> hyper::Result<Response<Bytes>> {
    let response = async {
        let mut response = response.await?;
        let mut body = Vec::new();
        while body.len() < body_bytes
            && let Some(frame) = response.frame().await
        {
            match frame?.into_data() {
                Ok(data) => body.extend_from_slice(&data),
                Err(frame) if response.version() == Version::HTTP_2 => {
                    response
                        .headers_mut()
                        .extend(frame.into_trailers().unwrap_or_default());
                }
                Err(_) => {}
            }
        }
        body.truncate(body_bytes);
        Ok(response.map(|_| body.into()))
    };
    // An error of the connection reaches the response as well, unless that is complete.
    let driver = async move {
        drop(connection.await);
        std::future::pending().await
    };
    tokio::select! {
        response = response => response,
        never = driver => never,
    }
}

/// Moves the host of an absolute URL into its header, and names the client.
fn for_origin<B>(mut request: Request<B>) -> Request<B> {
    let url = request.uri().clone();
    if let Some(host) = url
        .authority()
        .and_then(|authority| authority.as_str().rsplit('@').next()?.parse().ok())
    {
        request.headers_mut().entry(HOST).or_insert(host);
    }
    *request.uri_mut() = url.path_and_query().cloned().map_or_default(Uri::from);
    let user_agent = request.headers_mut().entry(USER_AGENT);
    user_agent.or_insert(HeaderValue::from_static("skep"));
    request
}
