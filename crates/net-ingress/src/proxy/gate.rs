//! Checks of the client's address, and redirects, which the proxy answers itself.

use std::{sync::atomic::Ordering::Relaxed, time::Instant};

use http::{HeaderMap, HeaderValue, Method, StatusCode, header::ACCESS_CONTROL_REQUEST_METHOD};

use super::{CHALLENGES, context::RequestContext, direct::Direct, forwarded::Origin};
use crate::{annotations::Options, block};

/// The proxy's own response for this route; `None` if the request goes on. As in nginx, redirects and preflight requests need
/// no login.
pub(super) fn check(context: RequestContext<'_>, headers: &HeaderMap) -> Option<Direct> {
    let options = &*context.route.options;
    // ACME http-01 challenges use plain HTTP.
    let is_plain = !context.origin.is_https && !context.path.starts_with(CHALLENGES);
    if context.route.redirects_to_https && is_plain && options.refused.is_none() {
        return Some(to_https(context));
    }
    if let Some(refusal) = refusal(context)
        .or_else(|| context.certificate_refusal(headers))
        .or_else(|| too_many(options, context.origin))
    {
        return Some(refusal);
    }
    if let Some(redirect) = redirect(context, headers).transpose() {
        return Some(redirect.map_or_else(
            |refusal| refusal,
            |(status, target)| Direct::Redirect(status, target),
        ));
    }
    let is_preflight =
        *context.method == Method::OPTIONS && headers.contains_key(ACCESS_CONTROL_REQUEST_METHOD);
    (options.cors.enabled && is_preflight).then_some(Direct::Preflight)
}

/// The response if the route is closed, to all or to this client.
pub(super) fn refusal(context: RequestContext<'_>) -> Option<Direct> {
    let options = &*context.route.options;
    let client = context.origin.client;
    if options.refused.is_some() {
        let why = "This Ingress has a guard that skep cannot apply; its events name it.";
        return Some(Direct::refuse(StatusCode::SERVICE_UNAVAILABLE, why));
    }
    let is_admitted = options.admits(client) || options.auth.takes_any && options.auth.is_required();
    (!is_admitted).then(|| {
        Direct::refuse(
            StatusCode::FORBIDDEN,
            "Requests from this address are not let in.",
        )
    })
}

/// True if the allow list has the client, and the deny list does not.
pub(super) fn is_listed(options: &Options, origin: Origin) -> bool {
    !options.allowed.is_empty() && options.admits(origin.client)
}

fn too_many(options: &Options, origin: Origin) -> Option<Direct> {
    let admits = block::is_listed(&options.unlimited, origin.client)
        || options
            .limits
            .iter()
            .all(|limiter| limiter.admits(origin.client, Instant::now()));
    let why = "Too many requests came from this address.";
    (!admits).then(|| Direct::refuse(StatusCode::SERVICE_UNAVAILABLE, why))
}

fn redirect(
    context: RequestContext<'_>,
    headers: &HeaderMap,
) -> Result<Option<(StatusCode, HeaderValue)>, Direct> {
    let options = &*context.route.options;
    if let Some(root) = options
        .app_root
        .as_ref()
        .filter(|_| context.path == "/" && options.redirect.is_none())
    {
        return Ok(Some((StatusCode::FOUND, context.header(root, headers)?)));
    }
    if let Some((status, target)) = &options.redirect {
        return Ok(Some((*status, context.header(target, headers)?)));
    }
    if options.rewrite.as_ref().is_some_and(|rewrite| rewrite.redirects) {
        let target = context
            .rewritten(headers)?
            .and_then(|target| HeaderValue::from_bytes(target.as_bytes()).ok());
        return Ok(Some((StatusCode::FOUND, target.ok_or_else(unfit)?)));
    }
    Ok(None)
}

fn to_https(context: RequestContext<'_>) -> Direct {
    let port = match context.worker.proxy.https_port.load(Relaxed) {
        443 => String::new(),
        port => format!(":{port}"),
    };
    HeaderValue::from_bytes(format!("https://{}{port}{}", context.host, context.target()).as_bytes())
        .map_or_else(
            |_| unfit(),
            |target| Direct::Redirect(StatusCode::PERMANENT_REDIRECT, target),
        )
}

fn unfit() -> Direct {
    Direct::refuse(StatusCode::BAD_REQUEST, "This address cannot be redirected.")
}
