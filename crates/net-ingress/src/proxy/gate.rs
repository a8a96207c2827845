//! Checks of the client's address, and redirects, which the proxy answers itself.

use std::{sync::atomic::Ordering::Relaxed, time::Instant};

use http::{HeaderMap, HeaderValue, Method, StatusCode, header::ACCESS_CONTROL_REQUEST_METHOD};

use super::{CHALLENGES, direct::Direct, forwarded::Origin, visit::Visit};
use crate::{annotations::Options, block};

/// The proxy's own response for this route; `None` if the request goes on. As in nginx, redirects and preflight requests need
/// no login.
pub(super) fn check(visit: Visit<'_>, headers: &HeaderMap) -> Option<Direct> {
    let options = &*visit.route.options;
    // ACME http-01 challenges use plain HTTP.
    let is_plain = !visit.origin.is_https && !visit.path.starts_with(CHALLENGES);
    if visit.route.redirects_to_https && is_plain && options.refused.is_none() {
        return Some(to_https(visit));
    }
    if let Some(refusal) = refusal(visit)
        .or_else(|| visit.certificate_refusal(headers))
        .or_else(|| too_many(options, visit.origin))
    {
        return Some(refusal);
    }
    if let Some(redirect) = redirect(visit, headers).transpose() {
        return Some(redirect.map_or_else(
            |refusal| refusal,
            |(status, target)| Direct::Redirect(status, target),
        ));
    }
    let is_preflight =
        *visit.method == Method::OPTIONS && headers.contains_key(ACCESS_CONTROL_REQUEST_METHOD);
    (options.cors.enabled && is_preflight).then_some(Direct::Preflight)
}

/// The response if the route is closed, to all or to this client.
pub(super) fn refusal(visit: Visit<'_>) -> Option<Direct> {
    let options = &*visit.route.options;
    let client = visit.origin.client;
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

fn redirect(visit: Visit<'_>, headers: &HeaderMap) -> Result<Option<(StatusCode, HeaderValue)>, Direct> {
    let options = &*visit.route.options;
    if let Some(root) = options
        .app_root
        .as_ref()
        .filter(|_| visit.path == "/" && options.redirect.is_none())
    {
        return Ok(Some((StatusCode::FOUND, visit.header(root, headers)?)));
    }
    if let Some((status, target)) = &options.redirect {
        return Ok(Some((*status, visit.header(target, headers)?)));
    }
    if options.rewrite.as_ref().is_some_and(|rewrite| rewrite.redirects) {
        let target = visit
            .rewritten(headers)?
            .and_then(|target| HeaderValue::try_from(target).ok());
        return Ok(Some((StatusCode::FOUND, target.ok_or_else(unfit)?)));
    }
    Ok(None)
}

fn to_https(visit: Visit<'_>) -> Direct {
    let port = match visit.worker.proxy.https_port.load(Relaxed) {
        443 => String::new(),
        port => format!(":{port}"),
    };
    HeaderValue::try_from(format!("https://{}{port}{}", visit.host, visit.target())).map_or_else(
        |_| unfit(),
        |target| Direct::Redirect(StatusCode::PERMANENT_REDIRECT, target),
    )
}

fn unfit() -> Direct {
    Direct::refuse(StatusCode::BAD_REQUEST, "This address cannot be redirected.")
}
