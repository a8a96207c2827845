//! Join tokens, stored without their secrets.

use std::time::Duration;

use base64::{Engine as _, engine::general_purpose::STANDARD};
use sha2::{Digest, Sha256};
use skep_api::{ObjectKey, ObjectMeta, Secret, Time};
use skep_pki::{CaHash, Certificate, Identity, JoinRole, Token, TrustError};
use skep_proto::{CreateTokenRequest, JoinRole as WireRole, TokenInfo};
use skep_state::{Change, DeleteOptions, Refusal, State};
use tonic::Status;

use super::{
    ATTEMPTS, denied,
    lifetimes::{TOKEN_LIFETIME, TOKEN_LIFETIME_MAX},
};
use crate::{clock::now, failure::Failure, replica::Replica, stamp::stamp};

const NAMESPACE: &str = "kube-system";
const NAME_PREFIX: &str = "join-token-";
/// The type of Secrets with join tokens.
pub(super) const TOKEN_TYPE: &str = "skep.io/join-token";

const ROLE: &str = "role";
const SECRET_HASH: &str = "secret-hash";
const EXPIRES: &str = "expires";
const USES_LEFT: &str = "uses-left";
const USED_BY: &str = "used-by";

/// The most machines that a token with limited uses remembers. A machine whose answer was lost retries soon, or never.
const REMEMBERED_MAX: usize = 64;

/// The most tokens; expired ones are deleted first.
const TOKENS_MAX: usize = 256;

/// A stored token.
#[derive(Clone, Debug)]
pub(crate) struct StoredToken {
    pub id: String,
    pub role: JoinRole,
    pub expires: Time,
    /// Remaining uses; `None` for any number.
    pub uses_left: Option<u32>,
    /// The last machines admitted, if uses are limited.
    used_by: Vec<String>,
    secret_hash: String,
    stored: Secret,
}

/// Creates a token, and deletes expired ones.
pub(crate) async fn create(
    replica: &Replica,
    ca: CaHash,
    request: &CreateTokenRequest,
) -> Result<(Token, StoredToken), Failure> {
    let known = fresh(&Token::generate(ca), request)?;
    let token = known.0;
    let known = known.1;
    let state = replica.read(false).await?;
    let (expired, alive): (Vec<_>, Vec<_>) =
        all(&state).into_iter().partition(|known| known.expires <= now());
    if alive.len() >= TOKENS_MAX {
        let message = format!("there are {TOKENS_MAX} join tokens: revoke some first");
        return Err(Failure::BadRequest(message));
    }
    let mut changes = vec![Change::create(known.stored.clone())];
    let clock = replica.read_clock();
    let expired = expired.iter().filter(|known| clock.has_expired(known.expires));
    changes.extend(expired.map(delete));
    let outcomes = replica.propose("", changes).await?;
    match outcomes.into_iter().next() {
        Some(Err(refusal)) => Err(refusal.into()),
        _ => Ok((token, known)),
    }
}

/// The tokens that can still admit a machine, by id. Includes those that are used up while a machine that they admitted may
/// retry.
pub(crate) fn usable(state: &State) -> Vec<StoredToken> {
    let mut usable = all(state);
    usable.retain(|known| known.expires > now() && (known.uses_left != Some(0) || !known.used_by.is_empty()));
    usable
}

/// Revokes a token; `id` may be the whole token.
pub(crate) async fn revoke(replica: &Replica, id: &str) -> Result<(), Failure> {
    let id = id
        .parse::<Token>()
        .map_or_else(|_| id.to_owned(), |token| token.id().to_owned());
    let state = replica.read(false).await?;
    let known = find(&state, &id).ok_or_else(|| {
        Failure::BadRequest(format!(
            "there is no join token {id}: `skep token list` shows those there are"
        ))
    })?;
    let outcomes = replica.propose("", vec![delete(&known)]).await?;
    match outcomes.into_iter().find_map(Result::err) {
        None | Some(Refusal::NotFound { .. }) => Ok(()),
        Some(refusal) => Err(refusal.into()),
    }
}

/// Identifies a joining machine by its key and name.
///
/// # Errors
/// If the CSR cannot be parsed or its signature is wrong.
pub(super) fn bearer(csr_pem: &str, name: &str) -> Result<String, Failure> {
    let key = skep_pki::key_of_csr(csr_pem).map_err(bad_request)?;
    Ok(bearer_of(&key, name))
}

fn bearer_of(key: &[u8], name: &str) -> String {
    let mut digest = Sha256::new();
    digest.update(key);
    digest.update(name);
    STANDARD.encode(&digest.finalize()[..16])
}

/// Records that a machine has presented its new certificate, so the answer was not lost. From now on, the same key and name
/// need another use of a token, for example after the node was removed.
pub(crate) async fn arrived(replica: &Replica, certificate: &Certificate) {
    let (Some(Identity::Node { name }) | Some(Identity::Server { name, .. })) = &certificate.identity else {
        return;
    };
    let bearer = bearer_of(&certificate.public_key(), name);
    if used_by(&replica.view(), &bearer).is_none() {
        return;
    }
    if let Err(failure) = forget(replica, &bearer).await {
        let why = Status::from(failure);
        tracing::info!(
            name,
            why = why.message(),
            "a join token still admits a machine that has joined"
        );
    }
}

async fn forget(replica: &Replica, bearer: &str) -> Result<(), Failure> {
    for _ in 0..ATTEMPTS {
        let Some(mut known) = used_by(&replica.read(false).await?, bearer) else {
            break;
        };
        known.used_by.retain(|known| known != bearer);
        replica
            .propose("", vec![Change::update(known.to_secret())])
            .await?;
    }
    Ok(())
}

/// The token that has admitted this machine and would do so again.
fn used_by(state: &State, bearer: &str) -> Option<StoredToken> {
    all(state).into_iter().find(|known| known.was_used_by(bearer))
}

/// The role that the token grants to this machine. A machine that was admitted before may retry, as the answer may have
/// been lost.
pub(super) fn check(state: &State, token: &Token, bearer: &str) -> Result<StoredToken, Status> {
    let known = find(state, token.id()).filter(|known| token.matches(&known.secret_hash));
    let known = known.ok_or_else(|| denied("the join token is unknown or was revoked: make another one"))?;
    if known.expires <= now() {
        return Err(denied("the join token has expired: make another one"));
    }
    if known.uses_left == Some(0) && !known.was_used_by(bearer) {
        return Err(denied(
            "the join token was used as often as it may be: make another one",
        ));
    }
    Ok(known)
}

/// Counts a use of the token, once for each machine.
pub(super) async fn spend(replica: &Replica, token: &Token, bearer: &str) -> Result<(), Status> {
    for _ in 0..ATTEMPTS {
        let mut known = check(&replica.read(false).await?, token, bearer)?;
        if known.uses_left.is_none() || known.was_used_by(bearer) {
            return Ok(());
        }
        known.use_by(bearer);
        let outcomes = replica
            .propose("", vec![Change::update(known.to_secret())])
            .await?;
        match outcomes.into_iter().find_map(Result::err) {
            None => return Ok(()),
            Some(Refusal::Conflict { .. } | Refusal::NotFound { .. }) => {}
            Some(refusal) => return Err(Failure::from(refusal).into()),
        }
    }
    Err(Failure::Unavailable("many machines use this join token at once: try again".to_owned()).into())
}

fn fresh(token: &Token, request: &CreateTokenRequest) -> Result<(Token, StoredToken), Failure> {
    let role = match request.role() {
        WireRole::Server => JoinRole::Server,
        WireRole::Agent => JoinRole::Agent,
        WireRole::Unspecified => {
            return Err(Failure::BadRequest("role: must be server or agent".to_owned()));
        }
    };
    let lifetime = match request.lifetime_seconds {
        0 => TOKEN_LIFETIME,
        seconds => Duration::from_secs(seconds),
    };
    if lifetime > TOKEN_LIFETIME_MAX {
        let days = TOKEN_LIFETIME_MAX.as_secs() / 86_400;
        return Err(Failure::BadRequest(format!(
            "lifetimeSeconds: a token may live {days} days at most"
        )));
    }
    let mut known = StoredToken {
        id: token.id().to_owned(),
        role,
        expires: now().plus(lifetime).whole_secs(),
        uses_left: Some(request.uses).filter(|uses| *uses > 0),
        used_by: Vec::new(),
        secret_hash: token.secret_hash(),
        stored: empty(token.id()),
    };
    known.stored = known.to_secret();
    Ok((token.clone(), known))
}

impl StoredToken {
    fn from_secret(secret: &Secret) -> Option<Self> {
        let text = |name: &str| secret.text(name);
        let role = match text(ROLE)?.as_str() {
            "server" => JoinRole::Server,
            "agent" => JoinRole::Agent,
            _ => return None,
        };
        let uses_left = match text(USES_LEFT) {
            Some(count) => Some(count.parse().ok()?),
            None => None,
        };
        Some(Self {
            id: secret.metadata.name.strip_prefix(NAME_PREFIX)?.to_owned(),
            role,
            expires: text(EXPIRES)?.parse().ok()?,
            uses_left,
            used_by: text(USED_BY)
                .unwrap_or_default()
                .split_whitespace()
                .map(str::to_owned)
                .collect(),
            secret_hash: text(SECRET_HASH)?,
            stored: secret.clone(),
        })
    }

    /// The Secret to store.
    fn to_secret(&self) -> Secret {
        let mut secret = self.stored.clone();
        let role = match self.role {
            JoinRole::Server => "server",
            JoinRole::Agent => "agent",
        };
        write_field(&mut secret, ROLE, role);
        write_field(&mut secret, SECRET_HASH, &self.secret_hash);
        write_field(&mut secret, EXPIRES, &self.expires.to_string());
        if let Some(left) = self.uses_left {
            write_field(&mut secret, USES_LEFT, &left.to_string());
            write_field(&mut secret, USED_BY, &self.used_by.join(" "));
        }
        secret
    }

    fn was_used_by(&self, bearer: &str) -> bool {
        self.used_by.iter().any(|known| known == bearer)
    }

    fn use_by(&mut self, bearer: &str) {
        self.uses_left = self.uses_left.map(|left| left.saturating_sub(1));
        self.used_by.push(bearer.to_owned());
        let too_many = self.used_by.len().saturating_sub(REMEMBERED_MAX);
        self.used_by.drain(..too_many);
    }

    /// The token as clients see it.
    pub(crate) fn info(&self) -> TokenInfo {
        let role = match self.role {
            JoinRole::Server => WireRole::Server,
            JoinRole::Agent => WireRole::Agent,
        };
        TokenInfo {
            id: self.id.clone(),
            role: role.into(),
            expires_millis: self.expires.as_millis(),
            uses_left: self.uses_left,
            created_millis: self.stored.metadata.creation_timestamp.map_or(0, Time::as_millis),
        }
    }
}

/// The Secret of a new token, without data.
fn empty(id: &str) -> Secret {
    let key = key(id);
    let mut secret = Secret {
        metadata: ObjectMeta {
            name: key.name,
            namespace: key.namespace,
            ..ObjectMeta::default()
        },
        r#type: TOKEN_TYPE.to_owned(),
        ..Secret::default()
    };
    stamp(&mut secret.metadata, now());
    secret
}

fn all(state: &State) -> Vec<StoredToken> {
    let secrets = state.list::<Secret>(Some(NAMESPACE));
    secrets
        .filter(|secret| secret.r#type == TOKEN_TYPE)
        .filter_map(StoredToken::from_secret)
        .collect()
}

fn find(state: &State, id: &str) -> Option<StoredToken> {
    let secret = state.get::<Secret>(&key(id))?;
    Some(secret)
        .filter(|secret| secret.r#type == TOKEN_TYPE)
        .and_then(StoredToken::from_secret)
}

fn key(id: &str) -> ObjectKey {
    ObjectKey::new(NAMESPACE, format!("{NAME_PREFIX}{id}"))
}

fn delete(known: &StoredToken) -> Change {
    Change::delete(&known.stored.clone().into(), DeleteOptions::default())
}

fn write_field(secret: &mut Secret, name: &str, value: &str) {
    secret.data.insert(name.to_owned(), STANDARD.encode(value));
}

#[expect(clippy::needless_pass_by_value, reason = "the shape that map_err wants")]
pub(crate) fn bad_request(error: TrustError) -> Failure {
    Failure::BadRequest(error.to_string())
}
