//! The filter `CORS`. Wildcards are answered with the request's own values, since browsers ignore `*` where they send credentials.

use http::{
    HeaderValue, Method, Request,
    header::{
        ACCESS_CONTROL_ALLOW_CREDENTIALS, ACCESS_CONTROL_ALLOW_HEADERS, ACCESS_CONTROL_ALLOW_METHODS,
        ACCESS_CONTROL_ALLOW_ORIGIN, ACCESS_CONTROL_EXPOSE_HEADERS, ACCESS_CONTROL_MAX_AGE,
        ACCESS_CONTROL_REQUEST_HEADERS, ACCESS_CONTROL_REQUEST_METHOD, ORIGIN, VARY,
    },
};
use skep_net_gateway::{nginx::HeaderEffect, spec::Cors};

use crate::{
    proxy::{edits::Edits, hop},
    upstream::Upload,
};

/// Notes the headers for the response, and returns true for a preflight request.
pub(super) fn prepare(cors: &Cors, request: &Request<Upload>, edits: &mut Edits) -> bool {
    let headers = request.headers();
    edits.push(HeaderEffect::AddAlways, VARY, HeaderValue::from_name(ORIGIN));
    let Some(origin) = headers.get(ORIGIN) else {
        return false;
    };
    let is_preflight =
        request.method() == Method::OPTIONS && headers.contains_key(ACCESS_CONTROL_REQUEST_METHOD);
    let mut set = |name, value| edits.push(HeaderEffect::SetResponse, name, value);
    let none = || HeaderValue::from_static("");
    if !origin
        .to_str()
        .is_ok_and(|origin| cors.allow_origins.iter().any(|allowed| allows(allowed, origin)))
    {
        set(ACCESS_CONTROL_ALLOW_ORIGIN, none());
        return is_preflight;
    }
    let list =
        |words: &[String]| HeaderValue::from_bytes(words.join(", ").as_bytes()).unwrap_or_else(|_| none());
    set(ACCESS_CONTROL_ALLOW_ORIGIN, origin.clone());
    set(
        ACCESS_CONTROL_ALLOW_CREDENTIALS,
        HeaderValue::from_static(if cors.allow_credentials { "true" } else { "" }),
    );
    set(ACCESS_CONTROL_EXPOSE_HEADERS, list(&cors.expose_headers));
    if is_preflight {
        let allowed = |words: &[String], requested| {
            if words == ["*"] {
                hop::joined(headers, &requested, b", ")
            } else {
                list(words)
            }
        };
        set(
            ACCESS_CONTROL_ALLOW_METHODS,
            allowed(&cors.allow_methods, ACCESS_CONTROL_REQUEST_METHOD),
        );
        set(
            ACCESS_CONTROL_ALLOW_HEADERS,
            allowed(&cors.allow_headers, ACCESS_CONTROL_REQUEST_HEADERS),
        );
        set(ACCESS_CONTROL_MAX_AGE, cors.max_age.unwrap_or(5).into());
    }
    is_preflight
}

/// A star in the host matches one or more labels.
fn allows(allowed: &str, origin: &str) -> bool {
    let allowed = canonical(allowed);
    let origin = canonical(origin);
    match allowed.split_once('*') {
        None => allowed == origin,
        Some(("", "")) => true,
        Some((start, end)) => {
            let labels = origin.strip_prefix(start).and_then(|rest| rest.strip_suffix(end));
            labels.is_some_and(|labels| !labels.is_empty() && !labels.contains(['/', ':']))
        }
    }
}

/// In lower case, and without the scheme's usual port.
fn canonical(origin: &str) -> String {
    let origin = origin.to_ascii_lowercase();
    let usual = if origin.starts_with("https:") {
        ":443"
    } else {
        ":80"
    };
    origin.strip_suffix(usual).unwrap_or(&origin).to_owned()
}
