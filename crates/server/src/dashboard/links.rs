//! Sign-in links. A link carries a one-time code instead of the token, since links end up in the browser's history.

use std::{
    collections::VecDeque,
    sync::{Mutex, MutexGuard},
    time::Duration,
};

use base64::{Engine, prelude::BASE64_URL_SAFE_NO_PAD};
use sha2::{Digest, Sha256};
use skep_api::Time;
use skep_sys::Locked;

use crate::shares::{Tenant, displaced};

pub(super) const LINK_LIFETIME: Duration = Duration::from_secs(300);

/// Beyond this many unused links, the oldest of the tenant with the most stops working.
const LINKS_MAX: usize = 1024;

/// The unused links of this server.
#[derive(Default)]
pub(crate) struct Links(Mutex<VecDeque<Link>>);

struct Link {
    /// Comparing digests reveals nothing about a code by its timing.
    digest: [u8; 32],
    expires: Time,
    token: String,
    owner: Tenant,
}

impl Links {
    /// Returns the code.
    pub(super) fn create(&self, owner: Tenant, token: String, now: Time) -> String {
        let code = BASE64_URL_SAFE_NO_PAD.encode(rand::random::<[u8; 18]>());
        let mut links = self.valid(now);
        if links.len() == LINKS_MAX
            && let Some(index) = displaced(links.iter().map(|link| link.owner.clone()))
        {
            links.remove(index);
        }
        links.push_back(Link {
            digest: Sha256::digest(&code).into(),
            expires: now.plus(LINK_LIFETIME),
            token,
            owner,
        });
        code
    }

    pub(super) fn take(&self, code: &[u8], now: Time) -> Option<String> {
        let digest: [u8; 32] = Sha256::digest(code).into();
        let mut links = self.valid(now);
        let index = links.iter().position(|link| link.digest == digest)?;
        links.remove(index).map(|link| link.token)
    }

    fn valid(&self, now: Time) -> MutexGuard<'_, VecDeque<Link>> {
        let mut links = self.0.locked();
        links.retain(|link| now < link.expires);
        links
    }
}

#[cfg(test)]
mod tests {
    use skep_test_kit::at;

    use super::*;

    #[test]
    fn a_link_works_once_and_for_five_minutes() {
        let links = Links::default();
        let [first, second] =
            ["a", "b"].map(|token| links.create(Tenant::User("ann".to_owned()), token.to_owned(), at(0)));
        assert_eq!(links.take(b"wrong", at(1)), None);
        assert_eq!(links.take(first.as_bytes(), at(299)).as_deref(), Some("a"));
        assert_eq!(links.take(first.as_bytes(), at(299)), None);
        assert_eq!(links.take(second.as_bytes(), at(300)), None);
    }

    #[test]
    fn a_flood_of_links_displaces_no_link_of_another() {
        let links = Links::default();
        let code = links.create(Tenant::User("boss".to_owned()), "a".to_owned(), at(0));
        for _ in 0..=LINKS_MAX {
            links.create(Tenant::Namespace("team".to_owned()), "b".to_owned(), at(0));
        }
        assert_eq!(links.valid(at(0)).len(), LINKS_MAX);
        assert_eq!(links.take(code.as_bytes(), at(1)).as_deref(), Some("a"));
    }
}
