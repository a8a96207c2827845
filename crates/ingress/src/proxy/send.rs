//! Passes a request on to an endpoint, and to another one where the first cannot be reached.

use std::{sync::Arc, time::Duration};

use http::{
    HeaderName, HeaderValue, Request, Response, StatusCode, Uri, Version,
    header::{CONNECTION, HOST, SET_COOKIE, TE, UPGRADE},
    uri::{Authority, PathAndQuery, Scheme},
};
use hyper::{body::Incoming, upgrade::OnUpgrade};

use super::{Reply, Worker, direct, entry::Entry, forwarded::Origin, gate::Direct, hop, upgrade};
use crate::{
    annotations::Protocol,
    routes::{Route, rewritten},
    server::Client,
    upstream::{Answer, Cause, Endpoint, EndpointChoice, Failure, Limits, Upload, Upstream},
};

const PREFIX: HeaderName = HeaderName::from_static("x-forwarded-prefix");
const REQUEST_ID: HeaderName = HeaderName::from_static("x-request-id");

/// Endpoints that a request is tried at.
const TRIES_MAX: usize = 3;

/// The connect timeout while there are other endpoints to try, as a node may be lost.
const CONNECT_FIRST: Duration = Duration::from_secs(1);

/// A request and its route.
pub(super) struct Exchange<'a> {
    pub(super) worker: &'a Arc<Worker>,
    pub(super) route: &'a Route,
    pub(super) origin: Origin,
    pub(super) path: &'a str,
}

/// A requested protocol upgrade.
struct Upgrade {
    protocol: HeaderValue,
    client: OnUpgrade,
}

impl Exchange<'_> {
    pub(super) async fn run(
        &self,
        client: &Client,
        authority: &HeaderValue,
        mut request: Request<Incoming>,
        mut entry: Entry,
    ) -> Response<Reply> {
        let options = &*self.route.options;
        let upstream = self.upstream(&request);
        let endpoints = upstream.endpoints();
        let protocol = options.protocol.or(endpoints.protocol).unwrap_or(Protocol::Http);
        let cookie = options
            .affinity
            .enabled
            .then(|| options.affinity.endpoint(request.headers()));
        let choice = match cookie {
            Some(Some(id)) => EndpointChoice::Id(id),
            _ if endpoints.by_client => EndpointChoice::Client(self.origin.client),
            _ => EndpointChoice::Any,
        };
        let upgrade = upgrade::wanted(request.version(), request.headers())
            .filter(|_| !protocol.is_http2())
            .map(|protocol| Upgrade {
                protocol,
                client: hyper::upgrade::on(&mut request),
            });
        hop::strip_request(request.headers_mut());
        self.origin.describe(request.headers_mut(), client, authority);
        let id = request.headers_mut().entry(REQUEST_ID).or_insert_with(new_id);
        if let Some(access) = &mut entry.access {
            access.request_id = id.to_str().unwrap_or_default().to_owned();
        }
        if self.address(&mut request, authority, protocol).is_none() {
            let why = "The request has no valid host or path.";
            return direct(Direct::refuse(StatusCode::BAD_REQUEST, why), entry);
        }
        let request = request.map(|body| Upload::new(body, options.body_max));
        let (endpoint, answer) = self
            .try_endpoints(upstream, choice, protocol, upgrade, request)
            .await;
        if let (Some(access), Some(endpoint)) = (&mut entry.access, &endpoint) {
            access.endpoint = endpoint.address.to_string();
        }
        let mut response = match answer {
            Ok(answer) => self.pass(answer, entry),
            Err(answer) => return direct(answer, entry),
        };
        if let (Some(known), Some(endpoint)) = (cookie, endpoint)
            && known != Some(endpoint.id)
            && let Some(value) = options.affinity.cookie(endpoint.id, self.origin.is_https)
        {
            response.headers_mut().append(SET_COOKIE, value);
        }
        response
    }

    /// The service of the route, or that of its canary.
    fn upstream(&self, request: &Request<Incoming>) -> &Upstream {
        let canary = self.route.canary.as_ref();
        let taken = canary.filter(|(options, _)| options.canary.takes(request.headers(), rand::random()));
        taken.map_or(&*self.route.upstream, |(_, upstream)| &**upstream)
    }

    /// Rewrites host and path for the endpoint; `None` if the result is invalid.
    fn address(
        &self,
        request: &mut Request<Incoming>,
        authority: &HeaderValue,
        protocol: Protocol,
    ) -> Option<()> {
        let options = &*self.route.options;
        if let Some(prefix) = &options.forwarded_prefix {
            request.headers_mut().insert(PREFIX, prefix.clone());
        }
        let host = options.upstream_host.as_ref().unwrap_or(authority);
        let old = request.uri();
        let path = match &options.rewrite {
            Some(target) => {
                let new = rewritten(target, self.route.pattern.as_ref(), self.path, old.query())?;
                Some(PathAndQuery::try_from(new).ok()?)
            }
            None if protocol.is_http2() || old.authority().is_some() => old.path_and_query().cloned(),
            None => None,
        };
        if protocol.is_http2() {
            let mut parts = http::uri::Parts::default();
            parts.scheme = Some(if protocol.is_tls() {
                Scheme::HTTPS
            } else {
                Scheme::HTTP
            });
            parts.authority = Some(Authority::try_from(host.as_bytes()).ok()?);
            parts.path_and_query = Some(path.unwrap_or_else(|| PathAndQuery::from_static("/")));
            *request.uri_mut() = Uri::from_parts(parts).ok()?;
            request.headers_mut().remove(HOST);
            // gRPC servers refuse requests without it.
            request
                .headers_mut()
                .insert(TE, HeaderValue::from_static("trailers"));
        } else {
            if let Some(path) = path {
                *request.uri_mut() = Uri::from(path);
            }
            hop::join_cookies(request.headers_mut());
            let host = host.clone();
            request.headers_mut().insert(HOST, host);
        }
        *request.version_mut() = if protocol.is_http2() {
            Version::HTTP_2
        } else {
            Version::HTTP_11
        };
        Some(())
    }

    /// The response of the first endpoint that accepted the request, or an error response.
    async fn try_endpoints(
        &self,
        upstream: &Upstream,
        choice: EndpointChoice,
        protocol: Protocol,
        upgrade: Option<Upgrade>,
        mut request: Request<Upload>,
    ) -> (Option<Arc<Endpoint>>, Result<UpstreamResponse, Direct>) {
        let mut tried = Vec::new();
        let mut problem = None;
        while tried.len() < TRIES_MAX {
            let Some(endpoint) = upstream.choose(choice, &tried) else {
                break;
            };
            let mut limits = Limits::of(&self.route.options);
            if upstream.endpoints().list.len() > tried.len() + 1 {
                limits.connect = limits.connect.min(CONNECT_FIRST);
            }
            let sent = match &upgrade {
                None => self
                    .worker
                    .pool
                    .send(&endpoint, protocol, request, limits)
                    .await
                    .map(UpstreamResponse::Answer),
                Some(wanted) => Box::pin(self.upgrade(wanted, &endpoint, protocol, request, limits)).await,
            };
            match sent {
                Ok(answer) => return (Some(endpoint), Ok(answer)),
                Err(Failure::Sent(cause)) => {
                    let answer = self.failed(&cause, &endpoint);
                    return (Some(endpoint), Err(answer));
                }
                Err(Failure::Unsent(unsent, cause)) => {
                    request = *unsent;
                    problem = Some(self.failed(&cause, &endpoint));
                    endpoint.avoid();
                    tried.push(endpoint);
                }
            }
        }
        let none = || {
            Direct::refuse(
                StatusCode::SERVICE_UNAVAILABLE,
                "The service has no endpoint that is ready.",
            )
        };
        (tried.pop(), Err(problem.unwrap_or_else(none)))
    }

    async fn upgrade(
        &self,
        wanted: &Upgrade,
        endpoint: &Endpoint,
        protocol: Protocol,
        mut request: Request<Upload>,
        limits: Limits,
    ) -> Result<UpstreamResponse, Failure> {
        let headers = request.headers_mut();
        headers.insert(CONNECTION, HeaderValue::from_static("upgrade"));
        headers.insert(UPGRADE, wanted.protocol.clone());
        let client = wanted.client.clone();
        let response = upgrade::send(self.worker, client, endpoint, protocol, request, limits).await?;
        Ok(UpstreamResponse::Upgrade(response))
    }

    /// The error response for a failure.
    fn failed(&self, cause: &Cause, endpoint: &Endpoint) -> Direct {
        tracing::debug!(
            "ingress {}: endpoint {}: {cause}",
            self.route.ingress,
            endpoint.address
        );
        let (status, why) = match cause {
            Cause::Connect(error) if error.kind() == std::io::ErrorKind::TimedOut => (
                StatusCode::GATEWAY_TIMEOUT,
                "No endpoint of the service took a connection in time.",
            ),
            Cause::Connect(_) => (
                StatusCode::BAD_GATEWAY,
                "No endpoint of the service takes connections.",
            ),
            Cause::Broken(_) => (
                StatusCode::BAD_GATEWAY,
                "The service broke off before it answered.",
            ),
            Cause::Silent => (StatusCode::GATEWAY_TIMEOUT, "The service did not answer in time."),
            Cause::ClientSilent => (StatusCode::REQUEST_TIMEOUT, "The request paused for too long."),
            Cause::TooLong => (
                StatusCode::PAYLOAD_TOO_LARGE,
                "The body is longer than this address takes.",
            ),
        };
        Direct::refuse(status, why)
    }

    fn pass(&self, answer: UpstreamResponse, mut entry: Entry) -> Response<Reply> {
        let limit = self.route.options.read_timeout;
        match answer {
            UpstreamResponse::Answer(Answer { mut response, source }) => {
                entry.status = response.status();
                hop::strip_answer(response.headers_mut());
                *response.version_mut() = Version::HTTP_11;
                response.map(|body| Reply::endpoint(body, source, limit, self.worker, entry))
            }
            UpstreamResponse::Upgrade(mut response) => {
                entry.status = response.status();
                if response.status() != StatusCode::SWITCHING_PROTOCOLS {
                    hop::strip_answer(response.headers_mut());
                }
                response.map(|body| Reply::other(body, entry))
            }
        }
    }
}

/// An endpoint's response.
enum UpstreamResponse {
    Answer(Answer),
    Upgrade(Response<Incoming>),
}

fn new_id() -> HeaderValue {
    HeaderValue::try_from(format!("{:032x}", rand::random::<u128>())).expect("digits and letters")
}
