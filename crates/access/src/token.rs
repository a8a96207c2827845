//! The tokens that the cluster issues: for service accounts, with Kubernetes' claims, and for sessions of users.

use std::{sync::Arc, time::Duration};

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use skep_api::Time;

pub use crate::token_binding::{BINDING_CLAIM, Binding, ISSUER};
use crate::{
    Caller, Credential, Source, User,
    jwt::{Claims, TokenError},
    token_binding::registered_claims,
};

/// The audiences that mean the API.
pub const API_AUDIENCES: [&str; 2] = [ISSUER, "https://kubernetes.default.svc"];

const SESSION_CLAIM: &str = "skep.io";

/// A signed token.
#[derive(Clone)]
pub struct Issued {
    /// The bearer token.
    pub token: String,
    /// The end of its validity.
    pub expires: Time,
}

#[derive(Serialize, Deserialize)]
struct Session {
    user: Arc<User>,
    impersonator: Option<Arc<User>>,
    source: Source,
}

/// The claims of a token that stands for the caller, and its expiry: not later than that of the caller's credential.
pub fn session_claims(caller: &Caller, now: Time, lifetime: Duration) -> (Value, Time) {
    let wanted = now.plus(lifetime).whole_secs();
    let expires = caller
        .credential
        .expires
        .map_or(wanted, |limit| limit.min(wanted));
    let mut claims = registered_claims(&caller.user, now, Some(expires));
    claims[SESSION_CLAIM] = json!(Session {
        user: caller.user.clone(),
        impersonator: caller.impersonator.clone(),
        source: caller.credential.source.clone(),
    });
    (claims, expires)
}

/// The caller that a token of the cluster stands for. Whether its [`Source`] was revoked remains to be checked.
///
/// `nbf` is for other recipients: a server whose clock is ahead must not issue tokens that the other servers refuse.
///
/// # Errors
/// If the token has expired, or is for none of the audiences.
pub fn caller(claims: &Claims, audiences: &[&str], now: Time) -> Result<Caller, TokenError> {
    claims.check(audiences, now)?;
    let session = match claims.0.get(BINDING_CLAIM) {
        Some(binding) => Binding::deserialize(binding).map(|binding| Session {
            user: Arc::new(with_credential_id(binding.user(), claims)),
            impersonator: None,
            source: Source::ServiceAccount(Box::new(binding)),
        }),
        None => Session::deserialize(&claims.0[SESSION_CLAIM]),
    };
    let session = session.map_err(|_| TokenError::Claim(BINDING_CLAIM.to_owned()))?;
    Ok(Caller {
        impersonator: session.impersonator,
        credential: Arc::new(Credential {
            source: session.source,
            expires: claims.time("exp"),
        }),
        ..Caller::new(session.user)
    })
}

/// Tells the tokens of one account apart, in reviews and the audit log.
fn with_credential_id(mut user: User, claims: &Claims) -> User {
    if let Some(id) = claims.0["jti"].as_str() {
        user.extra.insert(
            "authentication.kubernetes.io/credential-id".to_owned(),
            vec![format!("JTI={id}")],
        );
    }
    user
}
