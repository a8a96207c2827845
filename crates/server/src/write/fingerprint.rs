//! Fingerprints of secret values: a plan shows that a value changes, but cannot be used to test guesses.

use std::sync::OnceLock;

use sha2::{Digest, Sha256};
use skep_api::{ObjectKey, Secret};
use skep_state::State;
use uuid::Uuid;

use crate::join::{CA_KEY, CA_SECRET};

/// The secret that the hashes include. All servers of a cluster have the same one, so that a plan is valid on any of them.
#[derive(Clone, Copy)]
pub(super) struct Fingerprints([u8; 32]);

impl Fingerprints {
    /// Derived from the key of the cluster's CA; a single server without a CA generates a key at each start.
    pub(super) fn of(state: &State) -> Self {
        let ca = state.get::<Secret>(&ObjectKey::new(CA_SECRET.0, CA_SECRET.1));
        match ca.and_then(|ca| ca.data.get(CA_KEY)) {
            Some(key) => Self(digest(b"fingerprints of secret values", key.as_bytes())),
            None => Self(*own_key()),
        }
    }

    /// The fingerprint of a secret value, as shown in a plan.
    pub(super) fn hide(&self, value: &str) -> String {
        let digest = digest(&self.0, value.as_bytes());
        format!("(kept back, {:02x}{:02x}{:02x})", digest[0], digest[1], digest[2])
    }
}

fn own_key() -> &'static [u8; 32] {
    static KEY: OnceLock<[u8; 32]> = OnceLock::new();
    KEY.get_or_init(|| digest(Uuid::new_v4().as_bytes(), Uuid::new_v4().as_bytes()))
}

fn digest(key: &[u8], text: &[u8]) -> [u8; 32] {
    Sha256::new()
        .chain_update(key)
        .chain_update(text)
        .finalize()
        .into()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_value_shows_that_it_changes_and_confirms_no_guess() {
        let ours = Fingerprints([1; 32]);
        let theirs = Fingerprints([2; 32]);
        assert_eq!(ours.hide("hunter2"), ours.hide("hunter2"));
        assert_ne!(ours.hide("hunter2"), ours.hide("hunter3"));
        assert_ne!(ours.hide("hunter2"), theirs.hide("hunter2"));
        let plain = Sha256::digest("hunter2");
        let unkeyed = format!("{:02x}{:02x}{:02x}", plain[0], plain[1], plain[2]);
        assert!(!ours.hide("hunter2").contains(&unkeyed));
    }
}
