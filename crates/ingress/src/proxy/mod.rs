//! Handles requests: finds the route, forwards the request to an endpoint, and returns the response.

mod entry;
mod forwarded;
mod gate;
mod hop;
mod reply;
mod send;
mod upgrade;

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU16, Ordering::Relaxed},
    },
    time::Duration,
};

pub(crate) use forwarded::value_of;
use http::{
    HeaderMap, HeaderValue, Method, Request, Response, StatusCode, Uri, Version,
    header::{CONNECTION, CONTENT_TYPE, EXPECT, HOST, LOCATION, ORIGIN},
};
use hyper::body::{Body, Incoming};
pub(crate) use reply::Reply;
use tokio_util::task::TaskTracker;

use self::{entry::Entry, forwarded::Origin, gate::Direct};
use crate::{
    report::Reporter,
    routes::{Route, Router, bare, path},
    server::Client,
    upstream::Pool,
};

const CHALLENGES: &str = "/.well-known/acme-challenge/";

/// The longest path, as in nginx: the time to match a pattern grows with it.
const PATH_BYTES_MAX: usize = 8 << 10;

/// How long the rest of an oversized body is read: many clients read the response only after sending the whole request.
const DISCARDING: Duration = Duration::from_secs(5);

/// State shared by all threads.
#[derive(Debug)]
pub(crate) struct Proxy {
    pub(crate) router: Arc<Router>,
    pub(crate) reporter: Reporter,
    /// The file of the access log, if there is one.
    pub(crate) access_log: Option<Reporter>,
    /// The port for redirects to HTTPS.
    pub(crate) https_port: AtomicU16,
    /// True during shutdown: responses then close their connection.
    pub(crate) is_leaving: AtomicBool,
}

/// State shared by the connections of a thread.
pub(crate) struct Worker {
    pub(crate) proxy: Arc<Proxy>,
    pub(crate) pool: Pool,
    pub(crate) tasks: TaskTracker,
}

/// The parts of a request that select a route.
struct RouteQuery<'a> {
    method: &'a Method,
    uri: &'a Uri,
    headers: &'a HeaderMap,
    /// In lower case, without port.
    host: &'a str,
    /// In its normal form.
    path: &'a str,
}

/// Handles a request.
pub(crate) async fn answer(
    worker: Arc<Worker>,
    client: Arc<Client>,
    request: Request<Incoming>,
) -> Response<Reply> {
    let mut entry = Entry::new(&worker.proxy, &client);
    let version = request.version();
    let (uri, authority) = (request.uri().clone(), authority(&request));
    let Some((authority, host, path)) = authority.as_ref().and_then(|authority| {
        Some((
            authority,
            bare(authority.to_str().ok()?),
            path::normal(uri.path())?,
        ))
    }) else {
        let why = "The request has no valid host or path.";
        return direct(Direct::refuse(StatusCode::BAD_REQUEST, why), entry);
    };
    if path.len() > PATH_BYTES_MAX {
        let why = "The path is too long.";
        return direct(Direct::refuse(StatusCode::URI_TOO_LONG, why), entry);
    }
    let general = worker.proxy.router.general();
    let origin = Origin::of(request.headers(), &client, &general.trusted);
    let asked = RouteQuery {
        method: request.method(),
        uri: &uri,
        headers: request.headers(),
        host: &host,
        path: &path,
    };
    if general.access_log {
        entry.log(&asked, &origin);
    }
    let challenge = path.strip_prefix(CHALLENGES);
    if let Some(answer) = challenge.and_then(|token| general.challenges.get(token)) {
        return direct(Direct::Text(StatusCode::OK, answer.clone()), entry);
    }
    let Some(route) = worker.proxy.router.find(&host, &path) else {
        let why = "No Ingress has a path for this address.";
        return direct(Direct::refuse(StatusCode::NOT_FOUND, why), entry);
    };
    entry.route = Some(Arc::clone(&route));
    if route.options.access_log && !general.access_log {
        entry.log(&asked, &origin);
    }
    let preflight_origin = request
        .headers()
        .get(ORIGIN)
        .filter(|_| route.options.cors.enabled)
        .cloned();
    let https_port = worker.proxy.https_port.load(Relaxed);
    let mut response = match gate::check(&route, &asked, &origin, https_port) {
        Some(answer) => {
            let is_preflight = answer == Direct::Preflight;
            let mut response = direct(answer, entry);
            let cors = &route.options.cors;
            cors.apply(preflight_origin.as_ref(), is_preflight, response.headers_mut());
            response
        }
        None if is_too_long(&request, &route) => {
            discard(request).await;
            let why = "The body is longer than this address takes.";
            direct(Direct::refuse(StatusCode::PAYLOAD_TOO_LARGE, why), entry)
        }
        None => {
            let exchange = send::Exchange {
                worker: &worker,
                route: &route,
                origin,
                path: &path,
            };
            let mut response = exchange.run(&client, authority, request, entry).await;
            let cors = &route.options.cors;
            cors.apply(preflight_origin.as_ref(), false, response.headers_mut());
            response
        }
    };
    if worker.proxy.is_leaving.load(Relaxed) {
        close_after(&mut response, version);
    }
    response
}

/// Makes this the last response of an HTTP/1 connection, unless it upgrades the connection.
fn close_after(response: &mut Response<Reply>, version: Version) {
    if version < Version::HTTP_2 && response.status() != StatusCode::SWITCHING_PROTOCOLS {
        let close = HeaderValue::from_static("close");
        response.headers_mut().insert(CONNECTION, close);
    }
}

/// The authority of a request; optional in HTTP/1.0.
fn authority(request: &Request<Incoming>) -> Option<HeaderValue> {
    if let Some(authority) = request.uri().authority() {
        return HeaderValue::from_str(authority.as_str()).ok();
    }
    let mut hosts = request.headers().get_all(HOST).iter();
    match (hosts.next(), hosts.next()) {
        (Some(host), None) => Some(host.clone()),
        (None, _) if request.version() < Version::HTTP_11 => Some(HeaderValue::from_static("")),
        _ => None,
    }
}

fn is_too_long(request: &Request<Incoming>, route: &Route) -> bool {
    let length = request.body().size_hint().lower();
    route.options.body_max.is_some_and(|max| length > max)
}

/// Discards the body of a rejected request, unless the client waits for `100 Continue`.
async fn discard(request: Request<Incoming>) {
    if request.headers().contains_key(EXPECT) {
        return;
    }
    let mut body = request.into_body();
    let reading = async {
        while let Some(Ok(_)) = std::future::poll_fn(|cx| std::pin::Pin::new(&mut body).poll_frame(cx)).await
        {
        }
    };
    // What is left after that is cut off.
    let _ = tokio::time::timeout(DISCARDING, reading).await;
}

/// A response of the proxy itself.
fn direct(answer: Direct, mut entry: Entry) -> Response<Reply> {
    let (status, location, text) = match answer {
        Direct::Text(StatusCode::OK, text) => (StatusCode::OK, None, text),
        Direct::Text(status, why) => (status, None, format!("{status}\n{why}\n")),
        Direct::Redirect(status, target) => (status, Some(target), String::new()),
        Direct::Preflight => (StatusCode::NO_CONTENT, None, String::new()),
    };
    entry.status = status;
    let has_text = !text.is_empty();
    let mut response = Response::new(Reply::text(text, entry));
    *response.status_mut() = status;
    let headers = response.headers_mut();
    if let Some(location) = location {
        headers.insert(LOCATION, location);
    }
    if has_text {
        headers.insert(
            CONTENT_TYPE,
            HeaderValue::from_static("text/plain; charset=utf-8"),
        );
    }
    response
}
