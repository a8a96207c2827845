//! Token authentication. Docker sends credentials only if `/v2/` challenges it, and only the Bearer scheme lets it go on
//! without any. The token for a push is the password itself, checked on every request.

use http::request::Parts;
use serde_json::json;

use super::{
    Catalog,
    reply::{Reply, document, status},
    route::parameters,
};
use crate::{Credentials, Error, Result, http_client::header};

const ANONYMOUS: &str = "anonymous";

pub(super) fn version(request: &Parts, takes_pushes: bool) -> Result<Reply> {
    if takes_pushes && !request.headers.contains_key("authorization") {
        return Err(Error::Denied(
            "get a token from /token; pulls need no password".to_owned(),
        ));
    }
    Ok(document(status(200), &json!({})))
}

/// A pull ignores the password, so it works after a login has expired. `docker login` names no scope.
pub(super) async fn issue(catalog: &dyn Catalog, request: &Parts) -> Result<Reply> {
    let scopes: Vec<String> = parameters(&request.uri, "scope").collect();
    let is_push = |scope: &String| {
        scope
            .rsplit(':')
            .next()
            .is_some_and(|actions| actions.contains("push"))
    };
    let password = password(request).filter(|_| scopes.is_empty() || scopes.iter().any(is_push));
    if let Some(password) = &password {
        catalog.login(password).await?;
    }
    Ok(document(
        status(200),
        &json!({"token": password.as_deref().unwrap_or(ANONYMOUS), "expires_in": 3600}),
    ))
}

pub(super) fn password(request: &Parts) -> Option<String> {
    let password = match header(&request.headers, "authorization")?.split_once(' ')? {
        ("Basic", encoded) => Credentials::decode(encoded)?.password,
        ("Bearer", token) => token.to_owned(),
        _ => return None,
    };
    (!password.is_empty() && password != ANONYMOUS).then_some(password)
}
