//! [`Binding`]: the objects that a service account's token is bound to, and the claims that name them.

use std::time::Duration;

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use skep_api::{Kind, Object, ObjectKey, ObjectMeta, Time};
use skep_state::State;

use crate::{User, jwt::TokenError};

/// The issuer of the cluster's tokens, and the audience of its API.
pub const ISSUER: &str = "https://kubernetes.default.svc.cluster.local";

/// The claim with a [`Binding`].
pub const BINDING_CLAIM: &str = "kubernetes.io";

/// How long a token outlives the deletion time of an object that finalizers or a lost node keep in the state.
const DELETION_LEEWAY: Duration = Duration::from_secs(60);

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

    pub(crate) fn user(&self) -> User {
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

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
struct Reference {
    name: String,
    uid: String,
}

impl Reference {
    fn of(meta: &ObjectMeta) -> Self {
        Self {
            name: meta.name.clone(),
            uid: meta.uid.clone(),
        }
    }
}

pub(crate) fn registered_claims(user: &User, now: Time, expires: Option<Time>) -> Value {
    let seconds = |time: Time| time.as_millis().div_euclid(1000);
    let mut claims = json!({ "iss": ISSUER, "sub": user.name, "aud": [ISSUER], "iat": seconds(now) });
    if let Some(expires) = expires {
        claims["exp"] = seconds(expires).into();
    }
    claims
}
