//! The tokens that the cluster issues: for service accounts, with Kubernetes' claims, and for sessions of users.

use std::{sync::Arc, time::Duration};

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use skep_api::{Kind, Object, ObjectKey, ObjectMeta, Time};
use skep_state::State;

use crate::{
    Caller, Credential, Source, User,
    jwt::{Claims, TokenError},
};

/// The issuer of the cluster's tokens, and the audience of its API.
pub const ISSUER: &str = "https://kubernetes.default.svc.cluster.local";

/// The audiences that mean the API.
pub const API_AUDIENCES: [&str; 2] = [ISSUER, "https://kubernetes.default.svc"];

/// The claim with a [`Binding`].
pub const BINDING_CLAIM: &str = "kubernetes.io";
const SESSION_CLAIM: &str = "skep.io";

/// How long a token outlives the deletion time of an object that finalizers or a lost node keep in the state.
const DELETION_LEEWAY: Duration = Duration::from_secs(60);

/// A signed token.
#[derive(Clone)]
pub struct Issued {
    /// The bearer token.
    pub token: String,
    /// The end of its validity.
    pub expires: Time,
}

/// The service account of a token, and the object that it ends with.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Binding {
    namespace: String,
    serviceaccount: Reference,
    #[serde(skip_serializing_if = "Option::is_none")]
    pod: Option<Reference>,
    #[serde(skip_serializing_if = "Option::is_none")]
    secret: Option<Reference>,
    #[serde(skip_serializing_if = "Option::is_none")]
    node: Option<Reference>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
struct Reference {
    name: String,
    uid: String,
}

#[derive(Serialize, Deserialize)]
struct Session {
    user: Arc<User>,
    impersonator: Option<Arc<User>>,
    source: Source,
}

impl Reference {
    fn of(meta: &ObjectMeta) -> Self {
        Self {
            name: meta.name.clone(),
            uid: meta.uid.clone(),
        }
    }
}

impl Binding {
    /// The kinds that a token can be bound to.
    pub const KINDS: [Kind; 3] = [Kind::Pod, Kind::Secret, Kind::Node];

    /// Binds to a service account, and to an object of one of [`Binding::KINDS`].
    pub fn new(account: &ObjectMeta, object: Option<&Object>) -> Self {
        let of = |kind| {
            object
                .filter(|object| object.kind() == kind)
                .map(|object| Reference::of(object.meta()))
        };
        Self {
            namespace: account.namespace.clone(),
            serviceaccount: Reference::of(account),
            pod: of(Kind::Pod),
            secret: of(Kind::Secret),
            node: of(Kind::Node),
        }
    }

    /// Names the node of the bound pod. The token does not end with it.
    #[must_use]
    pub fn on_node(mut self, node: Option<&ObjectMeta>) -> Self {
        self.node = node.map(Reference::of).or(self.node);
        self
    }

    /// The claims of a token for these audiences.
    pub fn claims(&self, audiences: &[String], now: Time, expires: Option<Time>) -> Value {
        let mut claims = registered_claims(&self.user(), now, expires);
        claims["aud"] = json!(audiences);
        claims["nbf"] = claims["iat"].clone();
        claims[BINDING_CLAIM] = json!(self);
        claims
    }

    /// Checks that the bound objects still exist.
    ///
    /// # Errors
    /// If one was deleted, also if another of its name exists.
    pub fn check(&self, state: &State, now: Time) -> Result<(), TokenError> {
        let account = (Kind::ServiceAccount, &self.serviceaccount);
        for (kind, bound) in self.objects().take(1).chain([account]) {
            let deletion = state
                .by_uid(&bound.uid)
                .map(|object| object.meta().deletion_timestamp);
            if deletion.is_none_or(|time| time.is_some_and(|time| time.plus(DELETION_LEEWAY) < now)) {
                return Err(TokenError::Unbound(format!(
                    "{} {:?}",
                    kind.singular(),
                    bound.name
                )));
            }
        }
        Ok(())
    }

    /// The bound object first.
    fn objects(&self) -> impl Iterator<Item = (Kind, &Reference)> {
        let bound = Self::KINDS.into_iter().zip([&self.pod, &self.secret, &self.node]);
        bound.filter_map(|(kind, bound)| Some((kind, bound.as_ref()?)))
    }

    fn user(&self) -> User {
        let mut user = User::of_service_account(&ObjectKey::new(&self.namespace, &self.serviceaccount.name));
        user.uid.clone_from(&self.serviceaccount.uid);
        for (kind, bound) in self.objects().filter(|(kind, _)| *kind != Kind::Secret) {
            for (field, value) in [("name", &bound.name), ("uid", &bound.uid)] {
                let key = format!("authentication.kubernetes.io/{}-{field}", kind.singular());
                user.extra.insert(key, vec![value.clone()]);
            }
        }
        user
    }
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

fn registered_claims(user: &User, now: Time, expires: Option<Time>) -> Value {
    let seconds = |time: Time| time.as_millis().div_euclid(1000);
    let mut claims = json!({ "iss": ISSUER, "sub": user.name, "aud": [ISSUER], "iat": seconds(now) });
    if let Some(expires) = expires {
        claims["exp"] = seconds(expires).into();
    }
    claims
}
