//! [`TokenCache`]: the bearer tokens that were verified recently.

use std::{collections::BTreeMap, sync::Mutex, time::Duration};

use skep_access::Caller;
use skep_sys::Locked;
use tokio::time::Instant;

use crate::clock::now;

const CACHED_FOR: Duration = Duration::from_secs(60);

const CACHED_MAX: usize = 4096;

/// Expired tokens, such as those of deleted pods, are dropped whenever the cache has grown to a multiple of this.
const SWEEP_EVERY: usize = 64;

/// The token's fingerprint, and the revision of the CAs.
type CacheKey = (String, u64);

/// Saves the verification of signatures. Expiry and revocation are checked with every request.
#[derive(Default)]
pub(super) struct TokenCache(Mutex<BTreeMap<CacheKey, (Instant, Caller)>>);

impl TokenCache {
    pub(super) fn get(&self, key: &CacheKey) -> Option<Caller> {
        let cached = self.0.locked();
        let (verified, caller) = cached.get(key)?;
        let is_valid = caller.credential.expires.is_none_or(|expiry| now() < expiry);
        (is_valid && verified.elapsed() < CACHED_FOR).then(|| caller.clone())
    }

    pub(super) fn insert(&self, key: CacheKey, caller: Caller) {
        let mut cached = self.0.locked();
        if cached.len().is_multiple_of(SWEEP_EVERY) {
            cached.retain(|_, (verified, _)| verified.elapsed() < CACHED_FOR);
        }
        if cached.len() >= CACHED_MAX {
            cached.clear();
        }
        cached.insert(key, (Instant::now(), caller));
    }
}
