//! Turns a client's request into that for a service.

use http::{
    HeaderMap, HeaderName, HeaderValue, Method, Request, StatusCode, Uri, Version,
    header::{ACCEPT, CONTENT_LENGTH, HOST, SET_COOKIE, TE},
    uri::{Authority, PathAndQuery, Scheme},
};
use hyper::body::Body;
use skep_net_gateway::nginx::HeaderEffect;

use super::{
    REQUEST_ID,
    attempts::{Attempts, Proxied, Upgrade},
    context::RequestContext,
    direct::Direct,
    edits::{self, Edits},
    entry::Entry,
    forwarded, hop, upgrade,
};
use crate::{
    annotations::{Options, Protocol, Variable},
    report::Access,
    routes::Rewrite,
    upstream::{Cause, EndpointChoice, Endpoints, Upload, Upstream},
};

const PREFIX: HeaderName = HeaderName::from_static("x-forwarded-prefix");
const CODE: HeaderName = HeaderName::from_static("x-code");
/// The longest body that is kept for the `retry` of an HTTPRoute.
const REPEATED_BYTES_MAX: u64 = 64 << 10;

impl<'a> RequestContext<'a> {
    /// Sends the request to the route's service. `changes` replace headers, after those that the proxy sets.
    pub(super) async fn forward(
        self,
        mut request: Request<Upload>,
        mut changes: Vec<(HeaderName, HeaderValue)>,
        edits: &mut Edits,
        access: Option<&mut Access>,
    ) -> Result<Proxied, Direct> {
        let options = &*self.route.options;
        let mut upstream = self.upstream(request.headers());
        let mut endpoints = upstream.current().await;
        if endpoints.list.is_empty()
            && let Some(fallback) = self.error_upstream().await
        {
            self.describe_error(StatusCode::SERVICE_UNAVAILABLE, request.headers_mut());
            (upstream, endpoints) = (fallback, fallback.endpoints());
        }
        let protocol = self.protocol(options, &endpoints, request.version());
        let cookie = options
            .affinity
            .enabled
            .then(|| options.affinity.endpoint(request.headers()));
        let choice = self.choice(cookie.flatten(), &endpoints, request.headers());
        let upgrade = upgrade::wanted(request.version(), request.headers())
            .filter(|_| !protocol.is_http2())
            .map(|protocol| Upgrade {
                protocol,
                client: hyper::upgrade::on(&mut request),
            });
        // Variables expand to the headers that the client has sent.
        for (name, template) in [
            (HOST, &options.upstream_host),
            (PREFIX, &options.forwarded_prefix),
        ] {
            if let Some(template) = template {
                changes.insert(0, (name, self.header(template, request.headers())?));
            }
        }
        let target = self.rewritten(request.headers())?;
        self.introduce(request.headers_mut());
        edits::replace(request.headers_mut(), changes);
        address(&mut request, target, protocol).ok_or_else(invalid)?;
        request.body_mut().limit(options.body_max);
        if is_read_ahead(options, protocol, &request) {
            let buffering = request
                .body_mut()
                .buffer(&self.worker.proxy.spool, options.send_timeout);
            match Box::pin(buffering).await {
                Ok(None) => {}
                Ok(Some(length)) => drop(request.headers_mut().insert(CONTENT_LENGTH, length.into())),
                Err(Cause::TooLong) => {
                    Box::pin(Upload::discard(request)).await;
                    return Err(Cause::TooLong.into());
                }
                Err(cause) => return Err(cause.into()),
            }
        }
        let attempts = Attempts {
            worker: self.worker,
            options,
            upstream,
            protocol,
            choice,
            upgrade,
        };
        let (endpoint, answer) = attempts.send(request).await;
        if let (Some(access), Some(endpoint)) = (access, &endpoint) {
            access.endpoint = endpoint.address.to_string();
        }
        if let (Some(known), Some(endpoint), true) = (cookie, endpoint, answer.is_ok())
            && known != Some(endpoint.id)
            && let Some(value) = options.affinity.cookie(endpoint.id, self.origin.is_https)
        {
            edits.push(HeaderEffect::AddAlways, SET_COOKIE, value);
        }
        answer
    }

    /// Replaces a response whose status is one of `custom-http-errors` by the page of the default backend, if that has one.
    pub(super) async fn with_error_page(
        self,
        outcome: Result<Proxied, Direct>,
        headers: HeaderMap,
        entry: &mut Entry,
    ) -> Result<Proxied, Direct> {
        let options = &*self.route.options;
        let status = outcome.as_ref().map_or_else(Direct::status, Proxied::status);
        let is_wanted =
            options.error_pages.contains(&status) && (outcome.is_err() || options.intercepts_errors);
        let upstream = if is_wanted {
            self.error_upstream().await
        } else {
            None
        };
        let Some(upstream) = upstream else {
            return outcome;
        };
        let method = if self.method == Method::HEAD {
            Method::HEAD
        } else {
            Method::GET
        };
        let mut request = self.own_request(method, headers);
        self.describe_error(status, request.headers_mut());
        self.set_variables(request.headers_mut(), &[("x-original-uri", Variable::Target)]);
        let Ok(page) = self.subrequest(upstream, Protocol::Http, request).await else {
            return outcome;
        };
        if let Err(answer) = &outcome {
            answer.explain(entry);
        }
        Ok(page)
    }

    /// A request of the proxy's own for `/`: the client's headers without a body, and the client's address.
    pub(super) fn own_request(self, method: Method, mut headers: HeaderMap) -> Request<Upload> {
        hop::strip_request(&mut headers);
        hop::join_cookies(&mut headers);
        forwarded::remove_forged(&mut headers);
        let variables = [
            ("host", Variable::Authority),
            ("x-forwarded-for", Variable::Client),
            ("x-request-id", Variable::RequestId),
        ];
        self.set_variables(&mut headers, &variables);
        Upload::none(method, headers)
    }

    /// Sends a request of the proxy's own.
    pub(super) async fn subrequest(
        self,
        upstream: &Upstream,
        protocol: Protocol,
        request: Request<Upload>,
    ) -> Result<Proxied, Direct> {
        let options = &*self.route.options;
        let choice = EndpointChoice::Any;
        let attempts = Attempts {
            worker: self.worker,
            options,
            upstream,
            protocol,
            choice,
            upgrade: None,
        };
        attempts.send(request).await.1
    }

    /// In the mesh, an endpoint gets the version of HTTP that it would get without a route.
    pub(super) fn protocol(self, options: &Options, endpoints: &Endpoints, version: Version) -> Protocol {
        match self.worker.mesh {
            Some(_) if version == Version::HTTP_2 => Protocol::Http2,
            Some(_) => Protocol::Http,
            None => options.protocol_for(endpoints),
        }
    }

    /// The service of the route, or that of its canary.
    fn upstream(self, headers: &HeaderMap) -> &'a Upstream {
        let canary = self.route.canary.as_ref();
        let taken = canary.filter(|(options, _)| options.canary.takes(headers, rand::random()));
        taken.map_or(&*self.route.upstream, |(_, upstream)| &**upstream)
    }

    /// The service of `default-backend`, while it has endpoints.
    async fn error_upstream(self) -> Option<&'a Upstream> {
        let upstream = self.route.error_upstream.as_deref()?;
        (!upstream.current().await.list.is_empty()).then_some(upstream)
    }

    fn choice(self, cookie: Option<u64>, endpoints: &Endpoints, headers: &HeaderMap) -> EndpointChoice {
        match (cookie, &self.route.options.hash_by) {
            (Some(id), _) => EndpointChoice::Id(id),
            (None, Some(key)) => EndpointChoice::by(&self.expand(key, headers)),
            (None, None) if endpoints.by_client => EndpointChoice::by(&self.origin.client),
            (None, None) => EndpointChoice::Any,
        }
    }

    /// The target after `rewrite-target`; `None` without that.
    pub(super) fn rewritten(self, headers: &HeaderMap) -> Result<Option<String>, Direct> {
        let rewrite = self.route.options.rewrite.as_ref();
        let apply = |rewrite: &Rewrite| rewrite.apply(|part| self.expand(part, headers), self.uri.query());
        rewrite
            .map(|rewrite| apply(rewrite).ok_or_else(invalid))
            .transpose()
    }

    /// Replaces the headers of the client's connection by those that describe the request's origin to a service.
    pub(super) fn introduce(self, headers: &mut HeaderMap) {
        hop::strip_request(headers);
        // In the mesh, the endpoint sees the client's own address, and the client may be a proxy itself.
        if self.worker.mesh.is_none() {
            self.origin.describe(headers, self.client, self.authority);
            headers.insert(REQUEST_ID, self.id.clone());
        }
        headers.insert(HOST, self.authority.clone());
    }

    /// Sets the headers by which a default backend chooses its page.
    fn describe_error(self, status: StatusCode, headers: &mut HeaderMap) {
        headers.insert(CODE, status.as_u16().into());
        let variables = [
            ("x-format", Variable::Header(ACCEPT)),
            ("x-namespace", Variable::Namespace),
            ("x-ingress-name", Variable::Ingress),
            ("x-service-name", Variable::Service),
            ("x-service-port", Variable::ServicePort),
        ];
        self.set_variables(headers, &variables);
    }
}

fn is_read_ahead(options: &Options, protocol: Protocol, request: &Request<Upload>) -> bool {
    let body = request.body();
    let may_be_repeated = options.retries.backoff.is_some()
        && options.retries.repeats(request.method())
        && body
            .size_hint()
            .exact()
            .is_some_and(|length| length <= REPEATED_BYTES_MAX);
    !body.is_end_stream() && (may_be_repeated || options.buffers_requests && !protocol.is_http2())
}

fn invalid() -> Direct {
    Direct::refuse(StatusCode::BAD_REQUEST, "The request has no valid host or path.")
}

/// Writes host, target and version as the protocol has them; `None` if they are invalid.
pub(super) fn address(
    request: &mut Request<Upload>,
    target: Option<String>,
    protocol: Protocol,
) -> Option<()> {
    let old = request.uri();
    let path = match target {
        Some(new) => Some(PathAndQuery::try_from(new).ok()?),
        None if protocol.is_http2() || old.authority().is_some() => old.path_and_query().cloned(),
        None => None,
    };
    if protocol.is_http2() {
        let host = request.headers_mut().remove(HOST)?;
        let mut parts = http::uri::Parts::default();
        parts.scheme = Some(if protocol.is_tls() {
            Scheme::HTTPS
        } else {
            Scheme::HTTP
        });
        parts.authority = Some(Authority::try_from(host.as_bytes()).ok()?);
        parts.path_and_query = Some(path.unwrap_or_else(|| PathAndQuery::from_static("/")));
        *request.uri_mut() = Uri::from_parts(parts).ok()?;
        // gRPC servers refuse requests without it.
        request
            .headers_mut()
            .insert(TE, HeaderValue::from_static("trailers"));
        *request.version_mut() = Version::HTTP_2;
    } else {
        if let Some(path) = path {
            *request.uri_mut() = Uri::from(path);
        }
        hop::join_cookies(request.headers_mut());
        *request.version_mut() = Version::HTTP_11;
    }
    Some(())
}
