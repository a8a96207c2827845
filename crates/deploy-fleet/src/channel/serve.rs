//! Channels over HTTP. A site logs in with its name and token, by basic authentication.
//!
//! Below `/CHANNEL/`, a site can
//! - `POST report`, and gets an `Answer` if it accepts JSON, or else its revision as text;
//! - `GET releases/ID.bundle`, with `Range`, and `GET bases/ID`, the id of the release that has a delta's layers;
//! - `POST copy` with a parcel, or `POST copy/DIGEST` to confirm the last one; 409 asks for a whole copy;
//! - `POST results/ID` with the file of a request.
//!
//! No route returns anything that a site has sent.

use std::{
    convert::Infallible,
    fs::{self, File},
    io::Write,
    sync::Arc,
    time::Duration,
};

use base64::{Engine, prelude::BASE64_STANDARD};
use bytes::Bytes;
use futures::{StreamExt, TryStreamExt, stream};
use http::{Method, Request, Response, StatusCode, header};
use http_body_util::{BodyExt, Limited, StreamBody, combinators::UnsyncBoxBody};
use hyper::body::{Frame, Incoming};
use skep_http::{Limits, ServerTls};
use skep_image_registry::{ByteStream, Digest, file_stream};
use skep_sys::file::{Draft, Mode};
use tokio::{net::TcpListener, sync::Semaphore, time::timeout};

use super::{
    Channel,
    intake::{REPORT_BYTES_MAX, RESULT_BYTES_MAX, Way, parse_report},
    releases::id_of,
};
use crate::copy::PACKED_BYTES_MAX;

/// Below the usual limit of 1,024 open files, with a bundle for each. A download that is cut off resumes.
const LIMITS: Limits = Limits {
    connections: 400,
    lifetime: Some(Duration::from_hours(1)),
    keep_alive: false,
};

/// Leaves connections for reports, which may have to halt the rollout.
static TRANSFERS: Semaphore = Semaphore::const_new(300);

/// Uploads wait on the disk, and only this many are in memory.
static UNPACKING: Semaphore = Semaphore::const_new(2);

/// For a whole report, and for each piece of an upload.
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
    let channel = channel.clone();
    let (route, name) = rest.split_once('/').unwrap_or((rest, ""));
    let name = name.to_owned();
    let taken = |is_taken| {
        if is_taken {
            text(StatusCode::OK, String::new())
        } else {
            text(StatusCode::CONFLICT, "send the whole copy".to_owned())
        }
    };
    match (request.method().clone(), route) {
        (Method::POST, "report") => report(channel, site, request).await,
        (Method::GET, "releases") => {
            let id = name
                .strip_suffix(".bundle")
                .and_then(|hex| Digest::from_hex(hex).ok());
            release(&channel, id.ok_or_else(no_such_path)?, &request)
        }
        (Method::GET, "bases") => {
            let base = move || {
                channel.view(|plan, _| {
                    plan.known()
                        .find(|release| id_of(&release.revision) == name)
                        .map(|release| id_of(&release.base).to_owned())
                })
            };
            Ok(text(
                StatusCode::OK,
                blocking(base).await?.ok_or_else(no_such_path)?,
            ))
        }
        (Method::POST, "copy") if !name.is_empty() => blocking(move || channel.confirm_copy(&site, &name))
            .await
            .map(taken),
        (Method::POST, "copy") => {
            let take = move |channel: &Channel, bytes: &[u8]| channel.take_copy(&site, bytes, Way::Link);
            upload(channel, request.into_body(), PACKED_BYTES_MAX, take)
                .await
                .map(taken)
        }
        (Method::POST, "results") => {
            let take = move |channel: &Channel, bytes: &[u8]| {
                channel.take_result(&site, &name, bytes).map(|()| true)
            };
            upload(channel, request.into_body(), RESULT_BYTES_MAX, take)
                .await
                .map(taken)
        }
        _ => Err(no_such_path()),
    }
}

fn no_such_path() -> HttpError {
    (StatusCode::NOT_FOUND, "there is no such path".to_owned())
}

fn busy<E>(_: E) -> HttpError {
    (
        StatusCode::SERVICE_UNAVAILABLE,
        "too many sites are transferring files".to_owned(),
    )
}

async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> anyhow::Result<T> + Send + 'static,
) -> Result<T, HttpError> {
    let ended = tokio::task::spawn_blocking(work)
        .await
        .map_err(anyhow::Error::from)
        .flatten();
    ended.map_err(|error| (StatusCode::INTERNAL_SERVER_ERROR, format!("{error:#}")))
}

/// Spools a body to the channel's disk, as a thin link takes long, and then passes it to `take`.
async fn upload(
    channel: Channel,
    body: Incoming,
    bytes_max: usize,
    take: impl FnOnce(&Channel, &[u8]) -> anyhow::Result<bool> + Send + 'static,
) -> Result<bool, HttpError> {
    let _slot = TRANSFERS.try_acquire().map_err(busy)?;
    let spooled = async {
        let mut body = Limited::new(body, bytes_max);
        let mut draft = Draft::unique(&channel.directory.join("upload"), Mode::PRIVATE)?;
        while let Some(frame) = timeout(REPORT_TIMEOUT, body.frame()).await? {
            let frame = frame.map_err(|error| anyhow::anyhow!(error))?;
            draft.file().write_all(&frame.into_data().unwrap_or_default())?;
        }
        anyhow::Ok(draft)
    };
    let refused = |error: anyhow::Error| (StatusCode::BAD_REQUEST, format!("{error:#}"));
    let draft = spooled.await.map_err(refused)?;
    let turn = UNPACKING.acquire().await.map_err(busy)?;
    let work = move || {
        let _turn = turn;
        Ok(take(&channel, &fs::read(draft.path())?))
    };
    blocking(work).await?.map_err(refused)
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

async fn report(
    channel: Channel,
    site: String,
    request: Request<Incoming>,
) -> Result<Response<Body>, HttpError> {
    let takes_json = request
        .headers()
        .get(header::ACCEPT)
        .is_some_and(|accepted| accepted == "application/json");
    let unreadable = |why: String| (StatusCode::BAD_REQUEST, format!("cannot read the report: {why}"));
    let body = timeout(
        REPORT_TIMEOUT,
        Limited::new(request.into_body(), REPORT_BYTES_MAX).collect(),
    )
    .await;
    let body = body
        .map_err(|late| unreadable(late.to_string()))?
        .map_err(|error| unreadable(error.to_string()))?;
    let json = String::from_utf8_lossy(&body.to_bytes()).into_owned();
    let report = parse_report(&site, &json).map_err(|error| unreadable(error.to_string()))?;
    let answered = blocking(move || {
        channel.take_report(&site, &json, report, Way::Link)?;
        let answer = channel.answer(&site)?;
        Ok(if takes_json {
            serde_json::to_string(&answer)?
        } else {
            answer.revision
        })
    });
    Ok(text(StatusCode::OK, answered.await?))
}

/// Only ranges of the form `bytes=START-` count; any other gets the whole file, as HTTP allows.
fn release(channel: &Channel, id: Digest, request: &Request<Incoming>) -> Result<Response<Body>, HttpError> {
    let slot = TRANSFERS.try_acquire().map_err(busy)?;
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
