//! Reads bearer tokens and impersonation from the headers of a request.

use std::sync::Arc;

use base64::{Engine as _, engine::general_purpose::URL_SAFE_NO_PAD};
use http::{HeaderMap, header};
use skep_access::{Caller, Constraint, User, allows, impersonate};

use crate::{authorize::Authorizer, failure::Failure};

/// Browsers cannot set the headers of a WebSocket, and offer the token as a subprotocol instead.
const TOKEN_PROTOCOL: &str = "base64url.bearer.authorization.k8s.io.";

pub(crate) fn bearer_token(headers: &HeaderMap) -> Option<String> {
    if let Some(value) = headers.get(header::AUTHORIZATION) {
        let (scheme, token) = value.to_str().ok()?.split_once(' ')?;
        return scheme
            .eq_ignore_ascii_case("bearer")
            .then(|| token.trim().to_owned());
    }
    let offers = headers.get_all(header::SEC_WEBSOCKET_PROTOCOL).into_iter();
    let mut protocols = offers
        .filter_map(|value| value.to_str().ok())
        .flat_map(|value| value.split(','));
    let encoded = protocols.find_map(|protocol| protocol.trim().strip_prefix(TOKEN_PROTOCOL))?;
    String::from_utf8(URL_SAFE_NO_PAD.decode(encoded).ok()?).ok()
}

/// The caller as the user of the `Impersonate-*` headers; unchanged without them.
///
/// Constrained impersonation is for the REST API, which authorizes every request. Elsewhere a caller can get a token of its own.
pub(crate) fn impersonated(
    authorizer: &Authorizer,
    caller: Caller,
    headers: &HeaderMap,
    is_rest: bool,
) -> Result<Caller, Failure> {
    let Some(requested) = requested_user(headers) else {
        return Ok(caller);
    };
    if requested.name.is_empty() {
        return Err(Failure::BadRequest(
            "Impersonate-User: name the user to act as (--as)".to_owned(),
        ));
    }
    let (mut user, mut lacking) = impersonate(requested.clone());
    let state = authorizer.replica.view();
    lacking.retain(|permission| !allows(&state, &caller.user, permission));
    let mut constraint = None;
    if is_rest
        && !lacking.is_empty()
        && let Some((constrained, limit)) = Constraint::grant(&state, &caller.user, &requested)
    {
        user = constrained;
        constraint = Some(Arc::new(limit));
        lacking.clear();
    }
    // Only a refusal is an audit event of its own: the request's event names both users.
    for refused in &lacking {
        authorizer.authorize(&caller, refused)?;
    }
    Ok(Caller {
        constraint,
        user: Arc::new(user),
        impersonator: caller.impersonator.or(Some(caller.user)),
        ..caller
    })
}

fn requested_user(headers: &HeaderMap) -> Option<User> {
    let mut requested: Option<User> = None;
    for (name, value) in headers {
        let Some(field) = name.as_str().strip_prefix("impersonate-") else {
            continue;
        };
        let user = requested.get_or_insert_default();
        let value = String::from_utf8_lossy(value.as_bytes()).into_owned();
        match field {
            "user" => user.name = value,
            "uid" => user.uid = value,
            "group" => user.groups.push(value),
            other => {
                let encoded = other.strip_prefix("extra-").unwrap_or_default();
                if let Some((key, _)) = form_urlencoded::parse(encoded.as_bytes()).next() {
                    user.extra.entry(key.into_owned()).or_default().push(value);
                }
            }
        }
    }
    requested
}

#[cfg(test)]
mod tests {
    use super::*;

    fn headers(pairs: &[(&str, &str)]) -> HeaderMap {
        pairs
            .iter()
            .map(|(name, value)| (name.parse().unwrap(), value.parse().unwrap()))
            .collect()
    }

    #[test]
    fn a_token_comes_as_a_header_or_as_a_subprotocol() {
        let token = |name, value| bearer_token(&headers(&[(name, value)]));
        assert_eq!(token("authorization", "bearer secret").as_deref(), Some("secret"));
        assert_eq!(token("authorization", "Basic secret"), None);
        let offer = "v5.channel.k8s.io, base64url.bearer.authorization.k8s.io.c2VjcmV0";
        assert_eq!(token("sec-websocket-protocol", offer).as_deref(), Some("secret"));
    }

    #[test]
    fn impersonation_takes_repeated_groups_and_escaped_keys() {
        let requested = [
            ("impersonate-group", "a"),
            ("impersonate-group", "b"),
            ("impersonate-extra-x.example%2fy", "z"),
        ];
        let user = requested_user(&headers(&requested)).unwrap();
        assert_eq!(user.groups, ["a", "b"]);
        assert_eq!(user.extra["x.example/y"], ["z"]);
        assert_eq!(requested_user(&headers(&[("accept", "*/*")])), None);
    }
}
