//! Completes new objects from the seed: uids, generated names and times.

use rand::{Rng, RngExt, SeedableRng, rngs::StdRng};
use skep_api::{ObjectMeta, Time};
use skep_state::{Change, Verb};

/// The alphabet of generated names.
const ALPHABET: &[u8] = b"bcdfghjklmnpqrstvwxz2456789";

/// Completes new objects.
pub(crate) struct Stamp {
    rng: StdRng,
}

impl Stamp {
    pub(crate) fn new(seed: u64) -> Self {
        Self {
            rng: StdRng::seed_from_u64(seed),
        }
    }

    /// Completes the new objects among the changes.
    pub(crate) fn changes(&mut self, changes: &mut [Change], now: Time) {
        for change in changes {
            match &mut change.verb {
                Verb::Create(object) => self.meta(object.meta_mut(), now),
                Verb::All(changes) => self.changes(changes, now),
                _ => {}
            }
        }
    }

    fn meta(&mut self, meta: &mut ObjectMeta, now: Time) {
        if meta.uid.is_empty() {
            let high = self.rng.next_u64();
            let low = self.rng.next_u64();
            meta.uid = format!(
                "{:08x}-{:04x}-4{:03x}-{:04x}-{:012x}",
                high >> 32,
                (high >> 16) & 0xffff,
                high & 0xfff,
                0x8000 | (low >> 50),
                low & 0xffff_ffff_ffff
            );
        }
        if meta.name.is_empty() {
            let suffix = (0..5).map(|_| char::from(ALPHABET[self.rng.random_range(0..ALPHABET.len())]));
            meta.name = meta.generate_name.chars().take(58).chain(suffix).collect();
        }
        if meta.creation_timestamp.is_none() {
            meta.creation_timestamp = Some(now.whole_secs());
        }
    }
}
