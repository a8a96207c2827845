//! Handles requests: finds the route, forwards the request to an endpoint, and returns the response.

mod attempts;
mod client_certificate;
mod context;
mod datagrams;
mod direct;
mod edits;
mod entry;
mod forwarded;
mod gate;
mod gateway;
mod hop;
mod login;
mod passthrough;
mod phases;
mod reply;
mod send;
mod upgrade;

use std::sync::{
    Arc, OnceLock,
    atomic::{AtomicBool, AtomicU16, Ordering::Relaxed},
};

use http::{
    HeaderName, HeaderValue, Request, Response, StatusCode, Version,
    header::{CONNECTION, HOST},
};
use hyper::body::Incoming;
use skep_net_gateway::RequestHead;
use tokio_util::task::TaskTracker;

use self::{context::RequestContext, direct::Direct, forwarded::Origin, gateway::Chosen};
use crate::{
    report::Reporter,
    routes::{Router, bare, gateway::Rule, path},
    upstream::{Dialer, Pool, Spool, Upload},
};
pub(crate) use datagrams::relay_datagrams;
pub(crate) use entry::Entry;
pub(crate) use passthrough::pass_through;
pub(crate) use reply::Reply;

const CHALLENGES: &str = "/.well-known/acme-challenge/";

const REQUEST_ID: HeaderName = HeaderName::from_static("x-request-id");

/// The longest path, as in nginx: the time to match a pattern grows with it.
const PATH_BYTES_MAX: usize = 8 << 10;

/// State shared by all threads.
#[derive(Debug)]
pub(crate) struct Proxy {
    pub(crate) router: Arc<Router>,
    pub(crate) reporter: Reporter,
    pub(crate) spool: Spool,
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
    /// Set if the worker serves one connection of the mesh instead.
    pub(crate) mesh: Option<MeshClient>,
}

/// Returns the rule for a request, and the length of the path that it has matched.
type FindRule = dyn Fn(RequestHead<'_>) -> Option<(Arc<Rule>, usize)> + Send + Sync;

/// The routes and the identity of a pod that has connected to a Service.
pub(crate) struct MeshClient {
    pub(crate) find: Box<FindRule>,
    pub(crate) dialer: Dialer,
}

/// Handles a request.
pub(crate) async fn answer(
    worker: Arc<Worker>,
    mut entry: Entry,
    request: Request<Incoming>,
) -> Response<Reply> {
    let request = request.map(Upload::new);
    entry.progress = request.body().progress();
    let client = Arc::clone(&entry.client);
    let general = worker.proxy.router.general();
    let origin = Origin::of(request.headers(), &client, &general.trusted);
    let method = request.method().clone();
    let uri = request.uri().clone();
    let version = request.version();
    let authority = authority(&request);
    let host = authority
        .as_ref()
        .and_then(|authority| Some(bare(authority.to_str().ok()?)));
    let port = client.gateway.map(|id| worker.proxy.router.port(id));
    if general.access_log || port.iter().flatten().any(|port| port.access_log) {
        entry.log(&request, host.as_deref().unwrap_or_default(), origin);
    }
    let (Some(authority), Some(host), Some(path)) = (&authority, host, path::normal(uri.path())) else {
        let why = "The request has no valid host or path.";
        return Direct::refuse(StatusCode::BAD_REQUEST, why).into_response(entry);
    };
    if path.len() > PATH_BYTES_MAX {
        return Direct::refuse(StatusCode::URI_TOO_LONG, "The path is too long.").into_response(entry);
    }
    let challenge = path.strip_prefix(CHALLENGES);
    if let Some(answer) = challenge.and_then(|token| general.challenges.get(token)) {
        return Direct::Text(answer.clone()).into_response(entry);
    }
    let head = RequestHead {
        host: &host,
        path: &path,
        query: uri.query().unwrap_or_default(),
        method: method.as_str(),
        headers: request.headers(),
    };
    let found = match &worker.mesh {
        Some(mesh) => Some(gateway::find_in_mesh(mesh, head)),
        None => port.map(|port| gateway::find(port.as_deref(), &client, head)),
    };
    let rule = match found.transpose() {
        Ok(rule) => rule,
        Err(refusal) => return refusal.into_response(entry),
    };
    let chosen = rule.as_ref().map(|(rule, matched)| Chosen {
        rule,
        backend: rule.choose(),
        matched: *matched,
    });
    let of_rule = chosen.map(|chosen| Arc::clone(&chosen.backend.route));
    let Some(route) = of_rule.or_else(|| worker.proxy.router.find(&host, &path)) else {
        let why = "No Ingress has a path for this address.";
        return Direct::refuse(StatusCode::NOT_FOUND, why).into_response(entry);
    };
    entry.route = Some(Arc::clone(&route));
    if route.options.access_log && !general.access_log {
        entry.log(&request, &host, origin);
    }
    let id = request.headers().get(REQUEST_ID).cloned().unwrap_or_else(new_id);
    if let Some(access) = &mut entry.access {
        id.to_str().unwrap_or_default().clone_into(&mut access.request_id);
    }
    let context = RequestContext {
        worker: &worker,
        client: &client,
        origin,
        route: &route,
        method: &method,
        uri: &uri,
        authority,
        host: &host,
        path: &path,
        id: &id,
        groups: &OnceLock::new(),
    };
    let mut response = match chosen {
        Some(chosen) => context.answer_by_rule(chosen, request, entry).await,
        None => context.answer(request, entry).await,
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
fn authority(request: &Request<Upload>) -> Option<HeaderValue> {
    if let Some(authority) = request.uri().authority() {
        return HeaderValue::from_bytes(authority.as_str().as_bytes()).ok();
    }
    let mut hosts = request.headers().get_all(HOST).iter();
    match (hosts.next(), hosts.next()) {
        (Some(host), None) => Some(host.clone()),
        (None, _) if request.version() < Version::HTTP_11 => Some(HeaderValue::from_static("")),
        _ => None,
    }
}

fn new_id() -> HeaderValue {
    HeaderValue::try_from(format!("{:032x}", rand::random::<u128>())).expect("digits and letters")
}
