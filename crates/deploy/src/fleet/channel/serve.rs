//! Channels over HTTP. A site logs in with its name and token, by basic authentication.
//!
//! `POST /CHANNEL/report` takes a report and answers with the site's revision; `GET /CHANNEL/releases/ID.bundle` honours `Range`.

use std::{convert::Infallible, fs::File, sync::Arc, time::Duration};

use base64::{Engine, prelude::BASE64_STANDARD};
use bytes::Bytes;
use futures::{StreamExt, TryStreamExt, stream};
use http::{Method, Request, Response, StatusCode, header};
use http_body_util::{BodyExt, Limited, StreamBody, combinators::UnsyncBoxBody};
use hyper::body::{Frame, Incoming};
use skep_http::{Limits, ServerTls};
use skep_image_registry::{ByteStream, Digest, file_stream};
use tokio::{net::TcpListener, sync::Semaphore, time::timeout};

use super::{Channel, REPORT_BYTES_MAX, parse_report};

/// Below the usual limit of 1,024 open files, with a bundle for each. A download that is cut off resumes.
const LIMITS: Limits = Limits {
    connections: 400,
    lifetime: Some(Duration::from_hours(1)),
    keep_alive: false,
};

/// Leaves connections for reports, which may have to halt the rollout.
static DOWNLOADS: Semaphore = Semaphore::const_new(300);

const REPORT_TIMEOUT: Duration = Duration::from_secs(30);

type Body = UnsyncBoxBody<Bytes, skep_image_registry::Error>;
type HttpError = (StatusCode, String);

/// Answers the sites of these channels until the future is dropped. `log` gets a line for each refused request.
pub async fn serve(
    channels: Vec<Channel>,
    listener: TcpListener,
    tls: Option<ServerTls>,
    log: fn(&str),
) -> Infallible {
    let channels = Arc::new(channels);
    skep_http::serve_with(listener, tls, LIMITS, move |request| {
        let channels = channels.clone();
        async move {
            let path = request.uri().path().to_owned();
            answer(&channels, request).await.unwrap_or_else(|(status, why)| {
                log(&format!("{path}: {status}: {why}"));
                text(status, why)
            })
        }
    })
    .await
}

async fn answer(channels: &[Channel], request: Request<Incoming>) -> Result<Response<Body>, HttpError> {
    let path = request.uri().path().to_owned();
    let (name, rest) = path.trim_start_matches('/').split_once('/').unwrap_or_default();
    let channel = channels.iter().find(|channel| channel.name() == name);
    let channel = channel.ok_or((
        StatusCode::NOT_FOUND,
        "the URL must end with the name of a channel's directory".to_owned(),
    ))?;
    let (site, token) = login(&request).unwrap_or_default();
    if !channel.knows(&site, &token) {
        return Err((
            StatusCode::UNAUTHORIZED,
            format!("the channel has no site {site:?} with this token: `skep fleet enroll` prints a new one"),
        ));
    }
    let id = rest
        .strip_prefix("releases/")
        .and_then(|file| Digest::from_hex(file.strip_suffix(".bundle")?).ok());
    match (request.method(), id) {
        (&Method::POST, _) if rest == "report" => report(channel.clone(), site, request.into_body()).await,
        (&Method::GET, Some(id)) => release(channel, id, &request),
        _ => Err((StatusCode::NOT_FOUND, "there is no such path".to_owned())),
    }
}

fn login(request: &Request<Incoming>) -> Option<(String, String)> {
    let encoded = request
        .headers()
        .get(header::AUTHORIZATION)?
        .to_str()
        .ok()?
        .strip_prefix("Basic ")?;
    let pair = String::from_utf8(BASE64_STANDARD.decode(encoded).ok()?).ok()?;
    pair.split_once(':')
        .map(|(site, token)| (site.to_owned(), token.to_owned()))
}

async fn report(channel: Channel, site: String, body: Incoming) -> Result<Response<Body>, HttpError> {
    let unreadable = |why: String| (StatusCode::BAD_REQUEST, format!("cannot read the report: {why}"));
    let body = timeout(REPORT_TIMEOUT, Limited::new(body, REPORT_BYTES_MAX).collect()).await;
    let body = body
        .map_err(|late| unreadable(late.to_string()))?
        .map_err(|error| unreadable(error.to_string()))?;
    let report = parse_report(&body.to_bytes()).map_err(|error| unreadable(error.to_string()))?;
    let visit = tokio::task::spawn_blocking(move || channel.visit(&site, Some(report)));
    match visit.await.map_err(anyhow::Error::from).flatten() {
        Ok(revision) => Ok(text(StatusCode::OK, revision)),
        Err(error) => Err((StatusCode::INTERNAL_SERVER_ERROR, format!("{error:#}"))),
    }
}

/// Only ranges of the form `bytes=START-` count; any other gets the whole file, as HTTP allows.
fn release(channel: &Channel, id: Digest, request: &Request<Incoming>) -> Result<Response<Body>, HttpError> {
    let busy = |_| {
        (
            StatusCode::SERVICE_UNAVAILABLE,
            "too many sites are downloading".to_owned(),
        )
    };
    let slot = DOWNLOADS.try_acquire().map_err(busy)?;
    let opened =
        File::open(channel.release_file(&id.hex())).and_then(|file| Ok((file.metadata()?.len(), file)));
    let (length, file) = opened.map_err(|error| {
        (
            StatusCode::NOT_FOUND,
            format!("the release {}: {error}", id.short()),
        )
    })?;
    let range = request
        .headers()
        .get(header::RANGE)
        .and_then(|range| range.to_str().ok());
    let start = range.and_then(|range| {
        range
            .strip_prefix("bytes=")?
            .strip_suffix('-')?
            .parse::<u64>()
            .ok()
    });
    let start = start.filter(|start| *start < length);
    let mut response = Response::builder();
    if let Some(start) = start {
        let range = format!("bytes {start}-{}/{length}", length - 1);
        response = response
            .status(StatusCode::PARTIAL_CONTENT)
            .header(header::CONTENT_RANGE, range);
    }
    let start = start.unwrap_or(0);
    let response = response.header(header::CONTENT_LENGTH, length - start);
    let chunks = file_stream(Arc::new(file), start, length - start).inspect(move |_| {
        let _held = &slot;
    });
    Ok(response
        .body(body(chunks.boxed()))
        .expect("the headers are numbers"))
}

fn text(status: StatusCode, text: String) -> Response<Body> {
    let response = Response::builder()
        .status(status)
        .header(header::CONTENT_TYPE, "text/plain; charset=utf-8");
    response
        .body(body(stream::iter([Ok(text.into())]).boxed()))
        .expect("the header is constant")
}

fn body(chunks: ByteStream) -> Body {
    StreamBody::new(chunks.map_ok(Frame::data)).boxed_unsync()
}
