//! One HTTP/1.1 request on an open connection.

use bytes::Bytes;
use http::{
    HeaderValue, Request, Response, Uri,
    header::{HOST, USER_AGENT},
};
use http_body_util::{BodyExt, Full};
use hyper_util::rt::TokioIo;

use super::Connection;

/// Sends the request and reads the first `body_bytes` of the response's body.
pub(crate) async fn exchange(
    connection: Connection,
    mut request: Request<Bytes>,
    body_bytes: usize,
) -> hyper::Result<Response<Bytes>> {
    to_origin_form(&mut request);
    request
        .headers_mut()
        .entry(USER_AGENT)
        .or_insert(HeaderValue::from_static("skep"));
    let (mut sender, connection) = hyper::client::conn::http1::handshake(TokioIo::new(connection)).await?;
    let response = async {
        let mut response = sender.send_request(request.map(Full::new)).await?;
        let mut body = Vec::new();
        while body.len() < body_bytes
            && let Some(frame) = response.frame().await
        {
            body.extend_from_slice(&frame?.into_data().unwrap_or_default());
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

/// Moves the host of an absolute URL into its header.
fn to_origin_form(request: &mut Request<Bytes>) {
    let url = request.uri().clone();
    if let Some(host) = url
        .authority()
        .and_then(|authority| authority.as_str().rsplit('@').next()?.parse().ok())
    {
        request.headers_mut().entry(HOST).or_insert(host);
    }
    *request.uri_mut() = url.path_and_query().cloned().map(Uri::from).unwrap_or_default();
}
