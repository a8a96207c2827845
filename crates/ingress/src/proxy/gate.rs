//! Access checks and redirects, which the proxy answers itself.

use std::time::Instant;

use http::{HeaderValue, Method, StatusCode, Uri, header::ACCESS_CONTROL_REQUEST_METHOD};

use super::{CHALLENGES, RouteQuery, forwarded::Origin};
use crate::{annotations::Options, routes::Route};

/// A response without an endpoint.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Direct {
    Text(StatusCode, String),
    Redirect(StatusCode, HeaderValue),
    /// The response to a CORS preflight request.
    Preflight,
}

impl Direct {
    pub(super) fn refuse(status: StatusCode, why: &str) -> Self {
        Self::Text(status, why.to_owned())
    }
}

/// The proxy's own response for this route; `None` if the request goes to an endpoint.
pub(super) fn check(
    route: &Route,
    asked: &RouteQuery<'_>,
    origin: &Origin,
    https_port: u16,
) -> Option<Direct> {
    let options = &*route.options;
    if options.refused.is_some() {
        let why = "This Ingress has a guard that skep does not understand; its events name it.";
        return Some(Direct::refuse(StatusCode::SERVICE_UNAVAILABLE, why));
    }
    // ACME http-01 challenges use plain HTTP.
    if route.redirects_to_https && !origin.is_https && !asked.path.starts_with(CHALLENGES) {
        return Some(to_https(asked, https_port));
    }
    if !admits(options, origin) {
        let why = "Requests from this address are not let in.";
        return Some(Direct::refuse(StatusCode::FORBIDDEN, why));
    }
    let now = Instant::now();
    if !options
        .limits
        .iter()
        .all(|limiter| limiter.admits(origin.client, now))
    {
        let why = "Too many requests came from this address.";
        return Some(Direct::refuse(StatusCode::SERVICE_UNAVAILABLE, why));
    }
    if let Some(target) = &options.redirect {
        return Some(Direct::Redirect(options.redirect_status, target.clone()));
    }
    if let Some(root) = options.app_root.as_ref().filter(|_| asked.path == "/") {
        return Some(Direct::Redirect(StatusCode::FOUND, root.clone()));
    }
    let is_preflight =
        *asked.method == Method::OPTIONS && asked.headers.contains_key(ACCESS_CONTROL_REQUEST_METHOD);
    (options.cors.enabled && is_preflight).then_some(Direct::Preflight)
}

fn admits(options: &Options, origin: &Origin) -> bool {
    let is_in = |blocks: &[_]| crate::block::is_listed(blocks, origin.client);
    (options.allowed.is_empty() || is_in(&options.allowed)) && !is_in(&options.denied)
}

fn to_https(asked: &RouteQuery<'_>, port: u16) -> Direct {
    let port = match port {
        443 => String::new(),
        port => format!(":{port}"),
    };
    let path = Uri::path_and_query(asked.uri).map_or("/", |path| path.as_str());
    HeaderValue::try_from(format!("https://{}{port}{path}", asked.host)).map_or_else(
        |_| Direct::refuse(StatusCode::BAD_REQUEST, "This address cannot be redirected."),
        |target| Direct::Redirect(StatusCode::PERMANENT_REDIRECT, target),
    )
}
