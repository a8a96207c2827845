//! The way of every request: authentication, impersonation, routing by protocol, and the audit log.

use skep_api::well_known::KUBELET_PORT;
use std::{net::IpAddr, sync::Arc};

use futures::{FutureExt, future::BoxFuture};
use http::{
    HeaderMap, HeaderValue, Request, StatusCode, Uri,
    header::{CONTENT_TYPE, HOST},
    request::Parts,
    uri::Authority,
};
use hyper::body::Incoming;
use skep_access::{Attributes, Caller, User, audit::Trail};
use skep_pki::Identity;
use skep_server_rest::{ApiError, ErrorEncoding};
use tokio::sync::{Semaphore, watch};
use tonic::{Status, body::Body, service::Routes};
use tower::Service;

use super::{
    client::{Client, Proof},
    messages,
};
use crate::{
    authorize::{
        impersonated, no_credentials,
        rules::{self, Audience},
    },
    dashboard,
    failure::Failure,
    hooks,
    listeners::Handlers,
    metrics, rest,
};

type Response = http::Response<Body>;

/// The most concurrent gRPC calls without credentials on a connection; each may buffer a message.
const ANONYMOUS_CALLS_MAX: usize = 2;

/// The authentication state of a connection, from its requests so far.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Phase {
    Silent,
    Anonymous,
    Authenticated,
}

/// Serves the requests of one connection.
pub(super) struct Gateway {
    handlers: Arc<Handlers>,
    routes: Routes,
    pub client: Client,
    address: Option<IpAddr>,
    pub phase: watch::Sender<Phase>,
    anonymous_calls: Semaphore,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Destination {
    Grpc,
    Metrics,
    /// The pages of the node with this address.
    Kubelet(IpAddr),
    Dashboard,
    Hooks,
    Rest,
}

impl Gateway {
    pub(super) fn new(
        handlers: Arc<Handlers>,
        routes: Routes,
        client: Client,
        address: Option<IpAddr>,
    ) -> Arc<Self> {
        let phase = watch::Sender::new(Phase::Silent);
        let anonymous_calls = Semaphore::new(ANONYMOUS_CALLS_MAX);
        Arc::new(Self {
            handlers,
            routes,
            client,
            address,
            phase,
            anonymous_calls,
        })
    }

    pub(super) async fn serve(self: Arc<Self>, request: Request<Incoming>) -> Response {
        let (head, body) = request.into_parts();
        let destination = self.kubelet(&head).unwrap_or_else(|| Destination::of(&head));
        let mut audited = self
            .handlers
            .authorizer
            .audit
            .as_ref()
            .map(|audit| audit.begin(&head, self.address));
        let trail = audited.as_ref().map(|audited| audited.trail.clone());
        let encoding = ErrorEncoding::preferred_by(&head.headers);
        let mut response = self
            .answer(destination, head, body, trail)
            .await
            .unwrap_or_else(|status| match destination {
                Destination::Grpc => status.into_http(),
                _ => encoding.apply(ApiError::from(status).into_response()),
            });
        if let Some(copy) = self
            .handlers
            .replica
            .copy
            .as_ref()
            .filter(|_| destination == Destination::Rest)
            && let Ok(warning) = format!("299 - {:?}", copy.notice(crate::clock::now())).try_into()
        {
            response.headers_mut().append(http::header::WARNING, warning);
        }
        if let Some(message) = response.headers_mut().get_mut(Status::GRPC_MESSAGE) {
            unescape_punctuation(message);
        }
        if let Some(audited) = &mut audited {
            audited.code = Some(status_of(&response).as_u16());
        }
        response
    }

    async fn answer(
        &self,
        destination: Destination,
        mut head: Parts,
        body: Incoming,
        trail: Option<Arc<Trail>>,
    ) -> Result<Response, Status> {
        let authenticated = self.client.authenticate(&self.handlers.authorizer, &head).await;
        self.advance(match authenticated {
            Ok((_, Proof::None)) | Err(_) => Phase::Anonymous,
            Ok(_) => Phase::Authenticated,
        });
        let (caller, proof) = authenticated.map_err(|failure| {
            self.refuse(
                &Caller {
                    trail: trail.clone(),
                    ..Caller::new(User::anonymous())
                },
                &head,
                failure,
            )
        })?;
        let is_machine = matches!(
            proof.identity(),
            Some(Identity::Node { .. } | Identity::Server { .. })
        );
        if !is_machine && !caller.user.is_master() && !caller.user.is_anonymous() {
            self.handlers.reader.quorum.catch_up(&self.handlers.replica).await;
        }
        let caller = impersonated(
            &self.handlers.authorizer,
            Caller { trail, ..caller },
            &head.headers,
            destination == Destination::Rest,
        )?;
        self.check(destination, &head, &caller, &proof)?;
        let is_limited = matches!((destination, &proof), (Destination::Grpc, Proof::None));
        let _permit = is_limited
            .then(|| self.anonymous_calls.try_acquire())
            .transpose()
            .map_err(|_| {
                Status::resource_exhausted(format!(
                    "without credentials, {ANONYMOUS_CALLS_MAX} calls may run at a time"
                ))
            })?;
        if let (Proof::Certificate(certificate, _), Some(identity)) = (&proof, proof.identity()) {
            head.extensions.insert(Arc::clone(certificate));
            head.extensions.insert(identity.clone());
        }
        if let (Destination::Dashboard, Some(address)) = (destination, self.address) {
            head.extensions.insert(dashboard::Peer(address));
        }
        let user = caller.user.clone();
        head.extensions.insert(caller);
        if destination == Destination::Grpc && !is_machine && !user.is_master() {
            let (body, _charge) = messages::metered(body, self.handlers.authorizer.clone(), user);
            let call = self.routes.clone().call(Request::from_parts(head, body));
            let Ok(response) = call.await;
            return Ok(response);
        }
        Ok(self.route(destination, Request::from_parts(head, body)).await)
    }

    /// A pod's connection to the kubelet's port of any node arrives here; its requests still name that address.
    fn kubelet(&self, head: &Parts) -> Option<Destination> {
        self.address
            .filter(|address| self.handlers.replica.settings.cluster_cidr.contains(*address))?;
        let host = host(&head.uri, &head.headers)?;
        let node = host
            .host()
            .parse()
            .ok()
            .filter(|_| host.port_u16() == Some(KUBELET_PORT));
        node.map(Destination::Kubelet)
    }

    fn route(&self, destination: Destination, request: Request<Incoming>) -> BoxFuture<'static, Response> {
        if request.headers().contains_key(dashboard::SITE_HEADER) {
            return dashboard::relay_to_copy(self.handlers.dashboard.clone(), request).boxed();
        }
        match destination {
            Destination::Grpc => self
                .routes
                .clone()
                .call(request)
                .map(|Ok(response)| response)
                .boxed(),
            Destination::Metrics => {
                let address =
                    host(request.uri(), request.headers()).and_then(|host| host.host().parse().ok());
                metrics::serve(self.handlers.monitor.clone(), request, address).boxed()
            }
            Destination::Kubelet(node) => {
                let answer = metrics::node::serve_at(&self.handlers.monitor, node, &request.into_parts().0);
                std::future::ready(answer.unwrap_or_else(ApiError::into_response)).boxed()
            }
            Destination::Dashboard => dashboard::serve(self.handlers.dashboard.clone(), request).boxed(),
            Destination::Hooks => hooks::serve(self.handlers.replica.clone(), request).boxed(),
            Destination::Rest => rest::serve(self.handlers.rest.clone(), request).boxed(),
        }
    }

    /// Decides whether the request reaches its handler, which authorizes what it asks for.
    fn check(
        &self,
        destination: Destination,
        head: &Parts,
        caller: &Caller,
        proof: &Proof<'_>,
    ) -> Result<(), Status> {
        let who = self.who(destination, head.uri.path());
        if let (Proof::Certificate(_, revalidator), Some(Identity::Server { id, .. })) =
            (proof, proof.identity())
            && who != Audience::Anybody
        {
            revalidator.check_member(*id)?;
        }
        match (who, proof, proof.identity()) {
            (Audience::Anybody, ..) => Ok(()),
            (_, Proof::None, _) => Err(self.refuse(caller, head, no_credentials())),
            (Audience::Administrators, ..) => Ok(self
                .handlers
                .authorizer
                .authorize(caller, &Attributes::path("post", head.uri.path()))?),
            (Audience::Authenticated, ..)
            | (Audience::Nodes, Proof::Local, _)
            | (Audience::Nodes, _, Some(Identity::Node { .. }))
            | (Audience::Servers, _, Some(Identity::Server { .. })) => Ok(()),
            (Audience::Nodes | Audience::Servers, ..) => {
                let why = format!("User {:?} may not call {}", caller.user.name, head.uri.path());
                Err(self.refuse(caller, head, Failure::Denied(why)))
            }
        }
    }

    fn who(&self, destination: Destination, path: &str) -> Audience {
        match (destination, path) {
            (Destination::Grpc, _) => match (rules::who(path), &self.client) {
                (Audience::Anybody, Client::Plaintext) => Audience::Authenticated,
                (who, _) => who,
            },
            (Destination::Dashboard | Destination::Hooks, _)
            | (_, "/healthz" | "/livez" | "/readyz" | "/version" | "/version/")
            // A role may open these to recipients of tokens that have no credentials.
            | (_, "/.well-known/openid-configuration" | "/openid/v1/jwks") => Audience::Anybody,
            _ => Audience::Authenticated,
        }
    }

    /// Records a refusal that comes before authorization.
    fn refuse(&self, caller: &Caller, head: &Parts, failure: Failure) -> Status {
        let status = Status::from(failure);
        if let Some(audit) = &self.handlers.authorizer.audit {
            let request = Attributes::path(&head.method.as_str().to_ascii_lowercase(), head.uri.path());
            audit.record(caller, &request, Err(status.message().to_owned()));
        }
        status
    }

    fn advance(&self, reached: Phase) {
        if *self.phase.borrow() < reached {
            self.phase.send_modify(|phase| *phase = reached.max(*phase));
        }
    }
}

impl Destination {
    fn of(request: &Parts) -> Self {
        let content_type = request.headers.get(CONTENT_TYPE);
        if content_type.is_some_and(|value| value.as_bytes().starts_with(b"application/grpc")) {
            return Self::Grpc;
        }
        match request.uri.path().split('/').nth(1) {
            Some("metrics") if request.uri.path() != "/metrics/slis" => Self::Metrics,
            Some("dashboard") => Self::Dashboard,
            Some("hooks") => Self::Hooks,
            _ => Self::Rest,
        }
    }
}

/// tonic escapes `?` and `#` without need, and Node's library leaves just these two escaped.
fn unescape_punctuation(message: &mut HeaderValue) {
    let text = message
        .to_str()
        .map(|text| text.replace("%3F", "?").replace("%23", "#"));
    if let Ok(Ok(plain)) = text.map(HeaderValue::try_from) {
        *message = plain;
    }
}

/// A failed gRPC call counts with the status that it would have over REST.
fn status_of(response: &Response) -> StatusCode {
    let failed =
        Status::from_header_map(response.headers()).filter(|status| status.code() != tonic::Code::Ok);
    failed.map_or(response.status(), |status| {
        ApiError::from(status).into_response().status()
    })
}

/// The host that a request names: in its URI with HTTP/2, in a header with HTTP/1.
fn host(uri: &Uri, headers: &HeaderMap) -> Option<Authority> {
    let stated = || Authority::try_from(headers.get(HOST)?.as_bytes()).ok();
    uri.authority().cloned().or_else(stated)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_error_has_plain_punctuation_and_keeps_its_meaning() {
        let text = "did you mean `a#b`? not %3F";
        let mut headers = Status::invalid_argument(text).into_http::<()>().headers().clone();
        unescape_punctuation(headers.get_mut(Status::GRPC_MESSAGE).unwrap());
        assert_eq!(
            headers[Status::GRPC_MESSAGE],
            "did%20you%20mean%20%60a#b%60?%20not%20%253F"
        );
        assert_eq!(Status::from_header_map(&headers).unwrap().message(), text);
    }
}
