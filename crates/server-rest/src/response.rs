//! Builds responses: whole or streamed, compressed, with warnings.

use std::io::Write;

use bytes::Bytes;
use flate2::{Compression, write::GzEncoder};
use futures::{Stream, StreamExt, TryStreamExt, stream};
use http::{
    HeaderValue, StatusCode,
    header::{CONTENT_ENCODING, CONTENT_LENGTH, CONTENT_TYPE, VARY, WARNING},
};
use http_body_util::{Full, StreamBody};
use hyper::body::Frame;
use serde_json::Value;
use tonic::body::Body;

use crate::{Response, Result, mime};

/// Larger answers are compressed, and sent in chunks of about this size, between which other tasks run.
pub(crate) const CHUNK_BYTES: usize = 128 * 1024;

/// Python accepts 100 headers, and Node.js 16 KiB of them.
const WARNINGS_MAX: usize = 20;
const WARNING_CHARS_MAX: usize = 400;

pub(crate) const TEXT: &str = "text/plain; charset=utf-8";

pub(crate) fn json(code: StatusCode, document: &Value) -> Response {
    bytes(code, mime::JSON, format!("{document}\n"))
}

/// The document of a response that is a `Status`.
#[derive(Clone)]
pub(crate) struct Status(pub Value);

/// A `Status` in JSON, which the router may encode anew.
pub(crate) fn status(code: StatusCode, document: Value) -> Response {
    let mut response = json(code, &document);
    response.extensions_mut().insert(Status(document));
    response
}

pub(crate) fn bytes(code: StatusCode, media_type: &'static str, body: impl Into<Bytes>) -> Response {
    let mut response = typed(media_type, Body::new(Full::new(body.into())));
    *response.status_mut() = code;
    response
}

/// A response that is sent as it is produced; an error aborts it.
pub(crate) fn streamed(
    media_type: &'static str,
    chunks: impl Stream<Item = Result<Bytes>> + Send + 'static,
) -> Response {
    typed(media_type, Body::new(StreamBody::new(chunks.map_ok(Frame::data))))
}

pub(crate) fn typed<B>(media_type: &'static str, body: B) -> http::Response<B> {
    let mut response = http::Response::new(body);
    response
        .headers_mut()
        .insert(CONTENT_TYPE, HeaderValue::from_static(media_type));
    response
}

/// Sends a finished body, compressed if it is large and the client accepts `gzip`.
pub(crate) fn whole(response: http::Response<Bytes>, gzip: bool) -> Response {
    if !gzip || response.body().len() < CHUNK_BYTES {
        return response.map(|body| Body::new(Full::new(body)));
    }
    let split = |mut rest: Bytes| {
        std::iter::from_fn(move || (!rest.is_empty()).then(|| rest.split_to(rest.len().min(CHUNK_BYTES))))
    };
    chunked(response.map(split), gzip)
}

/// Sends a large body, whose chunks are computed at the client's pace.
pub(crate) fn chunked(
    response: http::Response<impl Iterator<Item = Bytes> + Send + 'static>,
    gzip: bool,
) -> Response {
    if !gzip {
        return response.map(cooperative);
    }
    let mut response = response.map(|chunks| cooperative(compressed(chunks)));
    let headers = response.headers_mut();
    headers.remove(CONTENT_LENGTH);
    headers.insert(CONTENT_ENCODING, HeaderValue::from_static("gzip"));
    headers.append(VARY, HeaderValue::from_static("Accept-Encoding"));
    response
}

fn cooperative(chunks: impl Iterator<Item = Bytes> + Send + 'static) -> Body {
    Body::new(StreamBody::new(stream::iter(chunks).then(|chunk| async {
        tokio::task::yield_now().await;
        Result::Ok(Frame::data(chunk))
    })))
}

fn compressed(mut chunks: impl Iterator<Item = Bytes>) -> impl Iterator<Item = Bytes> {
    let mut encoder = Some(GzEncoder::new(Vec::new(), Compression::fast()));
    std::iter::from_fn(move || {
        let open = encoder.as_mut()?;
        let output = match chunks.next() {
            Some(chunk) => open
                .write_all(&chunk)
                .and_then(|()| open.flush())
                .map(|()| std::mem::take(open.get_mut())),
            None => encoder.take()?.finish(),
        };
        Some(output.expect("a vector accepts every write").into())
    })
}

/// Adds `Warning` headers, which kubectl and Helm print.
pub(crate) fn warn(mut response: Response, warnings: &[String]) -> Response {
    let omitted = warnings.len().saturating_sub(WARNINGS_MAX);
    let summary = (omitted > 0).then(|| format!("and {omitted} more warnings"));
    for warning in warnings.iter().take(WARNINGS_MAX).chain(&summary) {
        let text: String = warning.chars().take(WARNING_CHARS_MAX).collect();
        let text = text
            .replace(char::is_control, " ")
            .replace('\\', "\\\\")
            .replace('"', "\\\"");
        let value = HeaderValue::from_bytes(format!("299 - \"{text}\"").as_bytes());
        response
            .headers_mut()
            .append(WARNING, value.expect("control characters are replaced"));
    }
    response
}

#[cfg(test)]
mod tests {
    use std::io::Read;

    use flate2::read::GzDecoder;
    use http_body_util::BodyExt;

    use super::*;

    #[test]
    fn warnings_are_quoted_and_bounded() {
        let warnings = vec!["a \"b\"\r\nc\\ ä".to_owned(); 25];
        let response = warn(bytes(StatusCode::OK, TEXT, ""), &warnings);
        let sent: Vec<_> = response.headers().get_all(WARNING).iter().collect();
        assert_eq!(sent[0], r#"299 - "a \"b\"  c\\ ä""#);
        assert_eq!(sent[WARNINGS_MAX..], [r#"299 - "and 5 more warnings""#]);
    }

    #[tokio::test]
    async fn only_large_bodies_are_compressed() {
        let small = whole(typed(TEXT, Bytes::from("small")), true);
        assert!(!small.headers().contains_key(CONTENT_ENCODING));

        let text = "large".repeat(CHUNK_BYTES);
        let large = whole(typed(TEXT, Bytes::from(text.clone())), true);
        assert_eq!(large.headers()[CONTENT_ENCODING], "gzip");
        let body = large.into_body().collect().await.unwrap().to_bytes();
        let mut read = String::new();
        GzDecoder::new(&*body).read_to_string(&mut read).unwrap();
        assert!(read == text && body.len() < CHUNK_BYTES);
    }
}
