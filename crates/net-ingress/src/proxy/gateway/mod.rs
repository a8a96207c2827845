//! A request at a Gateway: finds its rule, applies the filters, and forwards it as the request of an Ingress is.

mod cors;
mod mirror;
mod urls;

use std::sync::Arc;

use http::{
    HeaderMap, HeaderName, HeaderValue, Request, Response, StatusCode,
    header::{COOKIE, HOST},
};
use skep_net_gateway::{GatewayKind, RequestHead, nginx::HeaderEffect, plan::Protocol};
use tokio::time::timeout;

use super::{
    MeshClient, Reply, attempts::Proxied, context::RequestContext, direct::Direct, edits::Edits,
    entry::Entry, forwarded, hop,
};
use crate::{
    routes::gateway::{Backend, Filter, HeaderEdit, Port, Rule},
    server::Client,
    upstream::{Cause, Upload},
};

/// The rule for a request, and the length of the path that it has matched.
///
/// # Errors
/// There is none, or the connection was made for another listener.
pub(super) fn find(
    port: Option<&Port>,
    client: &Client,
    request: RequestHead<'_>,
) -> Result<(Arc<Rule>, usize), Direct> {
    let listener = port.and_then(|port| port.listener(request.host));
    let listener = listener.ok_or(Direct::refuse(
        StatusCode::NOT_FOUND,
        "The Gateway has no listener for this host.",
    ))?;
    let is_its_own = match &client.listener {
        Some(negotiated) => *negotiated == listener.identity,
        None => listener.identity.protocol == Protocol::Http,
    };
    if !is_its_own {
        return Err(Direct::refuse(
            StatusCode::MISDIRECTED_REQUEST,
            "This host needs a connection of its own.",
        ));
    }
    listener.find(request).ok_or(Direct::refuse(
        StatusCode::NOT_FOUND,
        "No route of the Gateway matches this request.",
    ))
}

/// As [`find`], among the routes of a Service.
pub(super) fn find_in_mesh(
    mesh: &MeshClient,
    request: RequestHead<'_>,
) -> Result<(Arc<Rule>, usize), Direct> {
    (mesh.find)(request).ok_or(Direct::refuse(
        StatusCode::NOT_FOUND,
        "No route of the Service matches this request.",
    ))
}

/// The rule and backend of a request.
#[derive(Clone, Copy)]
pub(super) struct Chosen<'a> {
    pub(super) rule: &'a Rule,
    pub(super) backend: &'a Backend,
    /// The bytes of the normal path that the rule has matched.
    pub(super) matched: usize,
}

impl<'a> Chosen<'a> {
    fn filters(self) -> impl Iterator<Item = &'a Filter> {
        self.rule.filters.iter().chain(&self.backend.filters)
    }
}

impl RequestContext<'_> {
    pub(super) async fn answer_by_rule(
        self,
        chosen: Chosen<'_>,
        request: Request<Upload>,
        mut entry: Entry,
    ) -> Response<Reply> {
        let mut edits = Edits::default();
        let mut is_preflight = false;
        for filter in chosen.filters() {
            match filter {
                Filter::Cors(cors) => is_preflight = cors::prepare(cors, &request, &mut edits),
                Filter::ResponseHeaders(list) => {
                    for HeaderEdit { name, value, adds } in list {
                        let effect = if *adds {
                            HeaderEffect::AddAlways
                        } else {
                            HeaderEffect::SetResponse
                        };
                        edits.push(effect, name.clone(), value.clone());
                    }
                }
                _ => {}
            }
        }
        let outcome = match chosen.rule.timeout {
            _ if is_preflight => Err(Direct::Preflight),
            Some(limit) => {
                let limited = timeout(
                    limit,
                    Box::pin(self.apply(chosen, request, &mut edits, &mut entry)),
                );
                limited.await.unwrap_or_else(|_| Err(Cause::Silent.into()))
            }
            None => self.apply(chosen, request, &mut edits, &mut entry).await,
        };
        let mut response = match outcome {
            Ok(passed) => passed.into_response(self.worker, self.route.options.read_timeout, entry),
            Err(answer) => answer.into_response(entry),
        };
        edits.apply(response.status(), response.headers_mut());
        response
    }

    async fn apply(
        self,
        chosen: Chosen<'_>,
        mut request: Request<Upload>,
        edits: &mut Edits,
        entry: &mut Entry,
    ) -> Result<Proxied, Direct> {
        let mut changes = Vec::new();
        let mut mirrors = Vec::new();
        if let Some(Filter::Fail(why)) = chosen.filters().find(|filter| matches!(filter, Filter::Fail(_))) {
            return Err(self.invalid_route(why));
        }
        for filter in chosen.filters() {
            match filter {
                Filter::RequestHeaders(list) => list
                    .iter()
                    .for_each(|edit| change(edit, request.headers(), &mut changes)),
                Filter::Redirect(redirect) => return Err(self.redirect(redirect, chosen.matched)),
                Filter::Rewrite(rewrite) => {
                    changes.extend(
                        rewrite
                            .hostname
                            .iter()
                            .filter_map(|host| Some((HOST, host.parse().ok()?))),
                    );
                    *request.uri_mut() = self.rewritten_uri(&rewrite.path, chosen.matched)?;
                }
                Filter::Mirror(route, (part, whole)) if rand::random_range(0..*whole) < *part => {
                    mirrors.push(route);
                }
                _ => {}
            }
        }
        if let Some(why) = &self.route.options.refused {
            return Err(self.invalid_route(why));
        }
        if !mirrors.is_empty() {
            Box::pin(self.mirror(&mirrors, &mut request, &changes)).await?;
        }
        self.forward(request, changes, edits, entry.access.as_deref_mut())
            .await
    }

    /// gRPC clients read 503 as `UNAVAILABLE`, which the API asks for.
    fn invalid_route(self, why: &str) -> Direct {
        let status = match self.route.kind {
            Some(GatewayKind::GrpcRoute) => StatusCode::SERVICE_UNAVAILABLE,
            _ => StatusCode::INTERNAL_SERVER_ERROR,
        };
        Direct::Failed(
            status,
            "The route has no usable backend for this request; its status says why.",
            why.to_owned(),
        )
    }
}

/// Notes the value that a header has after an edit. It is set after the proxy's own headers, so no client can undo it.
fn change(edit: &HeaderEdit, headers: &HeaderMap, changes: &mut Vec<(HeaderName, HeaderValue)>) {
    let name = &edit.name;
    let separator: &[u8] = if name == COOKIE { b"; " } else { b"," };
    let earlier = changes
        .iter()
        .rev()
        .find(|(other, _)| other == name)
        .map(|(_, value)| value.clone());
    let sent = || (!forwarded::is_forged(name)).then(|| hop::joined(headers, name, separator));
    let value = match edit
        .adds
        .then(|| earlier.or_else(sent))
        .flatten()
        .filter(|before| !before.is_empty())
    {
        Some(before) => {
            HeaderValue::from_bytes(&[before.as_bytes(), separator, edit.value.as_bytes()].concat())
                .expect("it was made of values")
        }
        None => edit.value.clone(),
    };
    changes.push((name.clone(), value));
}
