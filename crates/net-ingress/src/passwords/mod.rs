//! The users of basic authentication, from the secret of an Ingress.

mod hash;

use std::{
    collections::HashMap,
    fmt,
    sync::{Arc, Mutex},
};

use base64::{Engine as _, prelude::BASE64_STANDARD};
use http::HeaderValue;
use ring::{hmac, rand::SystemRandom};
use skep_api::Secret;
use skep_sys::Locked;
use tokio::{sync::Semaphore, task::spawn_blocking};

use self::hash::Hash;

/// The longest password, as in `htpasswd`: the time of some hashes grows with the square of it.
const PASSWORD_BYTES_MAX: usize = 256;

/// Users and the hashes of their passwords.
pub(crate) struct Passwords {
    users: HashMap<Vec<u8>, Arc<User>>,
    /// One hash is computed at a time, so that guesses at one Ingress do not take every core.
    computing: Arc<Semaphore>,
    key: hmac::Key,
    /// Why users were left out.
    pub(crate) problems: Vec<String>,
}

struct User {
    hash: Hash,
    /// A keyed digest of the password that was last accepted: a browser sends it with each request, and hashes are slow by design.
    accepted: Mutex<Option<hmac::Tag>>,
}

impl Passwords {
    /// Reads the file under the key `auth`, or with `is_map` a hash under each user's name.
    ///
    /// # Errors
    /// If the secret has no user who could log in.
    pub(crate) fn read(secret: &Secret, is_map: bool) -> Result<Self, String> {
        let mut lines = Vec::new();
        for (key, value) in secret.passwords() {
            let text = String::from_utf8_lossy(&value);
            if is_map {
                lines.push(format!("{key}:{text}"));
            } else if key == Secret::PASSWORD_FILE {
                lines.extend(text.trim_start_matches('\u{feff}').lines().map(str::to_owned));
            }
        }
        let mut users = HashMap::new();
        let mut problems = Vec::new();
        for line in lines.iter().filter(|line| !line.starts_with('#')) {
            let mut fields = line.trim().split(':');
            let Some((name, hash)) = fields.next().zip(fields.next()) else {
                continue;
            };
            match Hash::parse(hash) {
                Ok(hash) => {
                    let user = || {
                        Arc::new(User {
                            hash,
                            accepted: Mutex::default(),
                        })
                    };
                    users.entry(name.as_bytes().to_vec()).or_insert_with(user);
                }
                Err(problem) => {
                    problems.push(format!("user `{}` cannot log in: {problem}", name.escape_debug()));
                }
            }
        }
        if users.is_empty() {
            let remedy = "it has no users: put the output of `htpasswd -nB USER` under its key `auth`";
            return Err(problems.into_iter().next().unwrap_or_else(|| remedy.to_owned()));
        }
        Ok(Self {
            users,
            computing: Arc::new(Semaphore::new(1)),
            key: hmac::Key::generate(hmac::HMAC_SHA256, &SystemRandom::new())
                .expect("the system gives random bytes"),
            problems,
        })
    }

    /// True if the value of an `Authorization` header has a user's password.
    pub(crate) async fn admit(&self, authorization: Option<&HeaderValue>) -> bool {
        let Some((name, password)) = authorization.and_then(credentials) else {
            return false;
        };
        let Some(user) = self.users.get(&name) else {
            return false;
        };
        let is_accepted = || {
            let accepted = user.accepted.locked();
            accepted.is_some_and(|tag| hmac::verify(&self.key, &password, tag.as_ref()).is_ok())
        };
        if is_accepted() {
            return true;
        }
        let permit = Arc::clone(&self.computing).acquire_owned().await;
        // A page's first requests come together.
        if is_accepted() {
            return true;
        }
        let user = Arc::clone(user);
        let tag = hmac::sign(&self.key, &password);
        let computed = spawn_blocking(move || {
            let _permit = permit;
            let is_right = user.hash.verifies(&password);
            if is_right {
                *user.accepted.locked() = Some(tag);
            }
            is_right
        });
        computed.await.unwrap_or(false)
    }
}

impl fmt::Debug for Passwords {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} users", self.users.len())
    }
}

/// The user's name and password.
fn credentials(authorization: &HeaderValue) -> Option<(Vec<u8>, Vec<u8>)> {
    let (scheme, encoded) = authorization.to_str().ok()?.split_once(' ')?;
    let mut name = BASE64_STANDARD.decode(encoded.trim()).ok()?;
    let password = name.split_off(name.iter().position(|byte| *byte == b':')? + 1);
    name.pop();
    (scheme.eq_ignore_ascii_case("basic") && password.len() <= PASSWORD_BYTES_MAX).then_some((name, password))
}
