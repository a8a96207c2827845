//! [`Session`]: a browser that is signed in. The cluster stores only a digest of its token.

use std::{cmp::Reverse, sync::Arc};

use base64::{Engine as _, engine::general_purpose::URL_SAFE_NO_PAD};
use serde::{Deserialize, Serialize};
use skep_access::{Caller, Credential, Source, User};
use skep_api::Time;
use skep_proto::BrowserSession;
use skep_state::{Change, State};

use super::record::{self, Record, id_of};
use crate::{
    clock::now,
    failure::Failure,
    replica::Replica,
    shares::{self, Tenant},
};

const TOKEN_PREFIX: &str = "skep-session-";

/// Beyond this many of its tenant, a new session displaces the tenant's one that would end first.
const OF_TENANT_MAX: usize = 32;

/// Beyond this many, the tenant with the most loses one.
const IN_ALL_MAX: usize = 2000;

#[derive(Clone, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Session {
    pub id: String,
    /// The authenticated user. A link's token may impersonate another.
    pub user: User,
    pub method: Method,
    pub created: Time,
    pub expires: Time,
    pub address: String,
    pub user_agent: String,
}

/// How a session began. It ends when that credential does.
#[derive(Clone, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) enum Method {
    Password { salt: String },
    Oidc { issuer: String },
    Link { source: Source },
}

impl Record for Session {
    const PREFIX: &'static str = "skep-login-session-";
}

impl Session {
    /// `None` once it has expired or was revoked.
    pub(crate) async fn find(replica: &Replica, id: &str) -> Result<Option<Self>, Failure> {
        let mut found = record::get::<Self>(&replica.view(), id);
        if found.is_none() {
            // This server may lag behind the one that has begun the session.
            found = record::get(&replica.read(false).await?, id);
        }
        Ok(found.filter(|session| now() < session.expires))
    }

    /// Those that have not expired, oldest first.
    pub(crate) fn all(state: &State) -> Vec<Self> {
        let mut all = record::list::<Self>(state);
        all.retain(|session| now() < session.expires);
        all.sort_by_key(|session| session.created);
        all
    }

    /// Stores it, and deletes expired and displaced ones.
    pub(crate) async fn store(&self, replica: &Replica) -> Result<(), Failure> {
        record::commit(replica, |state| {
            let displaced = self.displaces(record::list(state));
            let mut changes = Vec::from_iter(
                displaced
                    .iter()
                    .filter_map(|id| record::delete::<Self>(state, id)),
            );
            changes.push(record::put(state, &self.id, self)?);
            Ok(changes)
        })
        .await
        .map(drop)
    }

    pub(crate) fn belongs_to(&self, user: &str) -> bool {
        self.user.name == user
    }

    pub(crate) fn caller(&self) -> Caller {
        Caller {
            credential: Arc::new(Credential {
                source: Source::Session(self.id.clone()),
                expires: Some(self.expires),
            }),
            ..Caller::new(self.user.clone())
        }
    }

    pub(crate) fn info(&self) -> BrowserSession {
        BrowserSession {
            id: self.id.clone(),
            user: self.user.name.clone(),
            method: self.method.name().to_owned(),
            created_millis: self.created.as_millis(),
            expires_millis: self.expires.as_millis(),
            address: self.address.clone(),
            user_agent: self.user_agent.clone(),
        }
    }

    fn displaces(&self, mut others: Vec<Self>) -> Vec<String> {
        others.sort_by_key(|other| Reverse(other.expires));
        let tenant = Tenant::of(&self.user);
        let mut of_tenant = 1;
        let mut kept = Vec::new();
        let mut displaced = Vec::new();
        for other in others {
            let is_own = Tenant::of(&other.user) == tenant;
            if other.expires <= self.created || is_own && of_tenant == OF_TENANT_MAX {
                displaced.push(other.id);
            } else {
                of_tenant += usize::from(is_own);
                kept.push(other);
            }
        }
        kept.reverse();
        while kept.len() >= IN_ALL_MAX
            && let Some(index) = shares::displaced(kept.iter().map(|other| Tenant::of(&other.user)))
        {
            displaced.push(kept.remove(index).id);
        }
        displaced
    }
}

impl Method {
    pub(crate) fn name(&self) -> &'static str {
        match self {
            Self::Password { .. } => "password",
            Self::Oidc { .. } => "oidc",
            Self::Link { .. } => "link",
        }
    }
}

/// A new token and the id of its session. The token is not signed, and so outlasts a rotation of the CA.
pub(crate) fn new_token() -> (String, String) {
    let token = format!(
        "{TOKEN_PREFIX}{}",
        URL_SAFE_NO_PAD.encode(rand::random::<[u8; 32]>())
    );
    let id = id_of(&token);
    (token, id)
}

/// `None` for other kinds of tokens.
pub(crate) fn id_in(token: &str) -> Option<String> {
    token.starts_with(TOKEN_PREFIX).then(|| id_of(token))
}

/// Returns how many sessions have ended.
pub(crate) async fn revoke(replica: &Replica, selects: impl Fn(&Session) -> bool) -> Result<usize, Failure> {
    record::commit(replica, |state| Ok(deletions(state, &selects))).await
}

pub(super) fn deletions(state: &State, selects: impl Fn(&Session) -> bool) -> Vec<Change> {
    let selected = record::list::<Session>(state).into_iter().filter(selects);
    selected
        .filter_map(|session| record::delete::<Session>(state, &session.id))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn session(user: &str, expires: usize) -> Session {
        Session {
            id: format!("{user}-{expires}"),
            user: User::new(user, []),
            method: Method::Link {
                source: Source::External,
            },
            created: Time::from_secs(10),
            expires: Time::from_secs(expires as i64),
            address: String::new(),
            user_agent: String::new(),
        }
    }

    #[test]
    fn a_new_session_displaces_expired_ones_and_the_shortest_beyond_a_limit() {
        let of_ann = |count| (100..100 + count).map(|expires| session("ann", expires));
        let others = of_ann(OF_TENANT_MAX).chain([session("bob", 10), session("bob", 11)]);
        assert_eq!(
            session("ann", 50).displaces(others.collect()),
            ["ann-100", "bob-10"]
        );
        assert_eq!(
            session("bob", 50).displaces(of_ann(IN_ALL_MAX).collect()),
            ["ann-100"]
        );
    }

    #[test]
    fn the_accounts_of_a_namespace_displace_only_each_other() {
        let account = |number| session(&format!("system:serviceaccount:team:a{number}"), 100 + number);
        let others = (0..OF_TENANT_MAX).map(account).chain([session("boss", 20)]);
        assert_eq!(account(50).displaces(others.collect()), [account(0).id]);
        let crowd = (1..IN_ALL_MAX).map(account).chain([session("boss", 20)]);
        assert_eq!(session("bob", 50).displaces(crowd.collect()), [account(1).id]);
    }
}
