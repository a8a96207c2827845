//! One streaming HTTP/1.1 request on an open connection.

use std::time::Duration;

use bytes::Bytes;
use futures::{StreamExt, TryStreamExt, stream};
use http::{HeaderMap, Request, Response};
use http_body_util::{BodyExt, Full, StreamBody, combinators::UnsyncBoxBody};
use hyper::body::{Frame, Incoming};
use serde_json::Value;
use skep_http::Connection;
use tokio::{sync::watch, time::timeout};

use crate::{ByteStream, Error, Result, stream::collect};

pub(crate) type Body = UnsyncBoxBody<Bytes, Error>;

pub(crate) fn full(content: impl Into<Bytes>) -> Body {
    Full::new(content.into())
        .map_err(|never| match never {})
        .boxed_unsync()
}

pub(crate) fn streamed(content: ByteStream) -> Body {
    StreamBody::new(content.map_ok(Frame::data)).boxed_unsync()
}

/// Sends a request. It fails once no byte has moved for `idle`; `peer` names the other side in errors.
pub(crate) async fn exchange(
    connection: Connection,
    request: Request<Body>,
    peer: &str,
    idle: Duration,
) -> Result<Response<ByteStream>> {
    let (sent, mut activity) = watch::channel(());
    let note = move |frame: Frame<Bytes>| {
        sent.send_replace(());
        frame
    };
    let mut response = Box::pin(skep_http::send(
        connection,
        request.map(|body| body.map_frame(note).boxed_unsync()),
    ));
    loop {
        tokio::select! {
            response = &mut response => {
                return Ok(response.map_err(|error| broken(peer, &error))?.map(|body| incoming(body, peer, idle)));
            }
            Ok(()) = activity.changed() => {}
            () = tokio::time::sleep(idle) => return Err(silent(peer, idle)),
        }
    }
}

/// A received body, which fails after a pause of `idle`.
pub(crate) fn incoming(body: Incoming, peer: &str, idle: Duration) -> ByteStream {
    let next = move |(mut body, peer): (Incoming, String)| async move {
        match timeout(idle, body.frame()).await {
            Ok(Some(Ok(frame))) => Ok(Some((frame.into_data().unwrap_or_default(), (body, peer)))),
            Ok(Some(Err(error))) => Err(broken(&peer, &error)),
            Ok(None) => Ok(None),
            Err(_) => Err(silent(&peer, idle)),
        }
    };
    stream::try_unfold((body, peer.to_owned()), next).boxed()
}

/// Turns any status but 2xx into an error about `subject`, with the message of a registry or an engine.
pub(crate) async fn successful(
    response: Response<ByteStream>,
    subject: &str,
) -> Result<Response<ByteStream>> {
    let status = response.status();
    if status.is_success() {
        return Ok(response);
    }
    let body = json(response).await.unwrap_or_default();
    let detail = body["errors"][0]["message"].as_str().or(body["message"].as_str());
    let detail = detail.map_or_else(
        || status.to_string(),
        |detail| detail.chars().filter(|c| !c.is_control()).take(400).collect(),
    );
    let message = format!("{subject}: {detail}");
    Err(match status.as_u16() {
        404 => Error::NotFound(message),
        401 | 403 => Error::Denied(message),
        408 | 429 | 500.. => Error::Unavailable(message),
        _ => Error::Invalid(message),
    })
}

/// `Null` for a body that is not JSON.
pub(crate) async fn json(response: Response<ByteStream>) -> Result<Value> {
    Ok(
        serde_json::from_slice(&collect(response.into_body(), 1 << 20, "the answer").await?)
            .unwrap_or_default(),
    )
}

pub(crate) fn header<'a>(headers: &'a HeaderMap, name: &str) -> Option<&'a str> {
    headers.get(name)?.to_str().ok()
}

pub(crate) fn query(pairs: &[(&str, &str)]) -> String {
    form_urlencoded::Serializer::new(String::new())
        .extend_pairs(pairs)
        .finish()
}

/// An error of the request's own body stays as it is.
fn broken(peer: &str, error: &hyper::Error) -> Error {
    let own = std::error::Error::source(error).and_then(|cause| cause.downcast_ref::<Error>());
    own.cloned()
        .unwrap_or_else(|| Error::Unavailable(format!("the connection to {peer} broke: {error}")))
}

fn silent(peer: &str, idle: Duration) -> Error {
    Error::Unavailable(format!("{peer} sent nothing for {idle:?}"))
}
