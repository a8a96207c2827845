//! [`Password`]: a user's password as an Argon2id hash.

use std::{ops::RangeInclusive, time::Duration};

use argon2::{Algorithm, Argon2, Params, Version};
use base64::{Engine as _, engine::general_purpose::STANDARD};
use hmac::{Hmac, KeyInit, Mac};
use serde::{Deserialize, Serialize};
use sha2::Sha256;
use skep_access::User;
use skep_state::State;
use subtle::ConstantTimeEq;
use tokio::{sync::Semaphore, time::timeout};

use super::{
    record::{self, Record, id_of},
    session,
};
use crate::{blocking, failure::Failure, replica::Replica};

const CHARS: RangeInclusive<usize> = 12..=256;

/// The least that OWASP's Password Storage Cheat Sheet recommends: servers may be small boards.
const COST: Cost = Cost {
    kib: 19 * 1024,
    passes: 2,
};

const QUEUE_TIMEOUT: Duration = Duration::from_secs(10);

/// One hash at a time, which bounds the memory and CPU that clients without credentials can take.
static HASHING: Semaphore = Semaphore::const_new(1);

#[derive(Serialize, Deserialize)]
pub(crate) struct Password {
    pub user: User,
    /// Also tells a password from its successor.
    pub salt: String,
    cost: Cost,
    hash: String,
}

#[derive(Clone, Copy, Serialize, Deserialize)]
struct Cost {
    kib: u32,
    passes: u32,
}

impl Record for Password {
    const PREFIX: &'static str = "skep-login-password-";
}

impl Password {
    pub(crate) async fn new(user: User, text: &str) -> Result<Self, Failure> {
        if !CHARS.contains(&text.chars().count()) {
            return Err(Failure::BadRequest(format!(
                "password: must have {} to {} characters; a few words make a good one",
                CHARS.start(),
                CHARS.end()
            )));
        }
        let salt = STANDARD.encode(rand::random::<[u8; 18]>());
        let hash = derive(text.to_owned(), salt.clone(), COST).await?;
        Ok(Self {
            user,
            salt,
            cost: COST,
            hash,
        })
    }

    pub(crate) fn of(state: &State, user: &str) -> Option<Self> {
        record::get(state, &id_of(user))
    }

    /// A token for a browser that has signed in. It grants nothing but an own allowance of attempts, and ends with the password.
    pub(crate) fn browser_token(&self) -> String {
        self.token_of(&STANDARD.encode(rand::random::<[u8; 12]>()))
    }

    /// True for a result of [`Password::browser_token`], also of another server.
    pub(crate) fn knows_browser(&self, token: &str) -> bool {
        token
            .split_once('.')
            .is_some_and(|(id, _)| self.token_of(id).as_bytes().ct_eq(token.as_bytes()).into())
    }

    /// The key depends on the salt, which the browser never sees: a token does not help to guess the password.
    fn token_of(&self, id: &str) -> String {
        let mac =
            Hmac::<Sha256>::new_from_slice(self.hash.as_bytes()).expect("HMAC takes keys of any length");
        let signature = mac.chain_update(id).finalize().into_bytes();
        format!("{id}.{}", STANDARD.encode(signature))
    }

    /// Stores it and revokes the user's sessions. With `replaces`, only while that is still the user's password.
    pub(crate) async fn store(&self, replica: &Replica, replaces: Option<&Self>) -> Result<(), Failure> {
        let name = &self.user.name;
        record::commit(replica, |state| {
            if replaces.is_some_and(|old| !is_current(state, name, &old.salt)) {
                return Err(Failure::Stale(
                    "the password was changed meanwhile: sign in again".to_owned(),
                ));
            }
            let mut changes = session::deletions(state, |session| session.belongs_to(name));
            changes.push(record::put(state, &id_of(name), self)?);
            Ok(changes)
        })
        .await
        .map(drop)
    }
}

/// The stored password, if the text fits it. Takes as long without one, so that the time does not tell which users exist.
pub(crate) async fn verify(stored: Option<Password>, text: &str) -> Result<Option<Password>, Failure> {
    let salt = stored
        .as_ref()
        .map_or("the salt of unknown users", |stored| &stored.salt);
    let cost = stored.as_ref().map_or(COST, |stored| stored.cost);
    let hash = derive(text.to_owned(), salt.to_owned(), cost).await?;
    Ok(stored.filter(|stored| stored.hash.as_bytes().ct_eq(hash.as_bytes()).into()))
}

/// Removes a user's password, and revokes the user's sessions.
pub(crate) async fn remove(replica: &Replica, user: &str) -> Result<(), Failure> {
    record::commit(replica, |state| {
        let mut changes = session::deletions(state, |session| session.belongs_to(user));
        changes.extend(record::delete::<Password>(state, &id_of(user)));
        Ok(changes)
    })
    .await
    .map(drop)
}

/// True if the password with this salt has been neither replaced nor removed.
pub(crate) fn is_current(state: &State, user: &str, salt: &str) -> bool {
    Password::of(state, user).is_some_and(|password| password.salt == salt)
}

pub(crate) fn busy() -> Failure {
    Failure::Unavailable("the server is busy with other sign-ins: try again".to_owned())
}

async fn derive(text: String, salt: String, cost: Cost) -> Result<String, Failure> {
    let permit = timeout(QUEUE_TIMEOUT, HASHING.acquire())
        .await
        .map_err(|_| busy())?;
    let hash = blocking::spawn(move || {
        // The work goes on if the client disconnects, and so has to hold the permit.
        let _permit = permit;
        argon2id(&text, &salt, cost)
    });
    hash.await?.map_err(|error| Failure::Internal(error.to_string()))
}

fn argon2id(text: &str, salt: &str, cost: Cost) -> Result<String, argon2::Error> {
    let mut hash = [0; 32];
    let params = Params::new(cost.kib, cost.passes, 1, Some(hash.len()))?;
    Argon2::new(Algorithm::Argon2id, Version::V0x13, params).hash_password_into(
        text.as_bytes(),
        salt.as_bytes(),
        &mut hash,
    )?;
    Ok(STANDARD.encode(hash))
}
