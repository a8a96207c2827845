//! Authenticates bearer tokens: static ones, the cluster's own, those of sessions, and those of OpenID Connect.

use std::sync::Arc;

use skep_access::{
    Caller, Credential, Source, User, fingerprint,
    jwt::{Jwt, PublicKey, TokenError},
    token::{self, API_AUDIENCES, ISSUER},
};
use skep_pki::{Certificate, Identity};
use skep_state::State;

use crate::{
    authorize::Authorizer,
    clock::now,
    failure::Failure,
    join::{self, Authorities},
    login::{Method, Session, password, session},
};

/// The caller that a token for the API stands for.
pub(crate) async fn authenticate(authorizer: &Authorizer, token: &str) -> Result<Caller, Failure> {
    let key = (
        fingerprint(token),
        Authorities::revision(&authorizer.replica.view()),
    );
    if let Some(caller) = authorizer.cache.get(&key) {
        return unrevoked(authorizer, caller).await;
    }
    if let Some(user) = authorizer.token_file.as_ref().and_then(|file| file.user(&key.0)) {
        let credential = Arc::new(Credential {
            source: Source::TokenFile(key.0),
            expires: None,
        });
        return Ok(Caller {
            credential,
            ..Caller::new(user)
        });
    }
    if let Some(id) = session::id_in(token) {
        return Ok(valid_session(authorizer, &id).await?.caller());
    }
    let jwt = Jwt::parse(token).ok_or(TokenError::Unknown)?;
    let caller = match authorizer
        .oidc
        .as_ref()
        .filter(|provider| provider.config.issuer == jwt.issuer())
    {
        Some(provider) => provider.config.caller(&provider.verify(&jwt).await?, now())?,
        None => of_cluster(authorizer, &jwt, &API_AUDIENCES).await?,
    };
    authorizer.cache.insert(key, caller.clone());
    Ok(caller)
}

/// The caller that a token stands for, if the cluster has issued it for one of the audiences.
pub(super) async fn of_cluster(
    authorizer: &Authorizer,
    jwt: &Jwt<'_>,
    audiences: &[&str],
) -> Result<Caller, Failure> {
    if jwt.issuer() != ISSUER {
        return Err(TokenError::Unknown.into());
    }
    let keys = trusted_keys(&authorizer.replica.view())?;
    let claims = jwt.verify(&keys.into_iter().map(PublicKey::Ecdsa).collect::<Vec<_>>())?;
    unrevoked(authorizer, token::caller(&claims, audiences, now())?).await
}

/// The keys that verify the cluster's tokens, as points of P-256.
pub(crate) fn trusted_keys(state: &State) -> Result<Vec<Vec<u8>>, Failure> {
    let bundle = Authorities::load(state)?.trusted(now())?;
    let authorities = bundle
        .certificates()
        .iter()
        .filter_map(|der| Certificate::from_der(der.clone()).ok());
    Ok(authorities.map(|ca| ca.public_key()).collect())
}

async fn unrevoked(authorizer: &Authorizer, caller: Caller) -> Result<Caller, Failure> {
    match &caller.credential.source {
        Source::Session(id) => drop(valid_session(authorizer, id).await?),
        source => check_source(authorizer, source, caller.authenticated()).await?,
    }
    Ok(caller)
}

async fn valid_session(authorizer: &Authorizer, id: &str) -> Result<Session, Failure> {
    let session = Session::find(&authorizer.replica, id)
        .await?
        .ok_or_else(session_ended)?;
    let is_valid = match &session.method {
        Method::Password { salt } => {
            password::is_current(&authorizer.replica.view(), &session.user.name, salt)
        }
        Method::Oidc { issuer } => authorizer
            .oidc
            .as_ref()
            .is_some_and(|provider| provider.config.issuer == *issuer),
        Method::Link { source } => check_source(authorizer, source, &session.user)
            .await
            .map(|()| true)?,
    };
    is_valid.then_some(session).ok_or_else(session_ended)
}

fn session_ended() -> Failure {
    Failure::Unauthenticated("the session has expired or was revoked: sign in again".to_owned())
}

async fn check_source(authorizer: &Authorizer, source: &Source, user: &User) -> Result<(), Failure> {
    match source {
        Source::External => {}
        // Sessions do not nest: a link from a session shares that session.
        Source::Session(_) => return Err(session_ended()),
        Source::Certificate { serial, issued } => {
            // Revocations go by the common name alone, so this finds those of machines too.
            let identity = Identity::User {
                name: user.name.clone(),
                groups: Vec::new(),
            };
            join::check_issued(&authorizer.replica.view(), Some(&identity), serial, *issued)
                .map_err(|revoked| Failure::Unauthenticated(revoked.to_string()))?;
        }
        Source::TokenFile(fingerprint) => {
            let listed = authorizer
                .token_file
                .as_ref()
                .and_then(|file| file.user(fingerprint));
            listed
                .filter(|listed| **listed == *user)
                .ok_or(TokenError::Unknown)?;
        }
        Source::ServiceAccount(binding) => {
            if binding.check(&authorizer.replica.view(), now()).is_err() {
                // This server may lag behind the one that has issued the token.
                binding.check(&authorizer.replica.read(false).await?, now())?;
            }
        }
    }
    Ok(())
}

impl From<TokenError> for Failure {
    fn from(error: TokenError) -> Self {
        Self::Unauthenticated(error.to_string())
    }
}
