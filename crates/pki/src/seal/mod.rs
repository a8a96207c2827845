//! Encryption at rest, with a key that a passphrase can protect.

mod key_file;
mod passphrase;

use zeroize::Zeroizing;

pub use key_file::{KeyFile, Keys, LockedKey};
pub use passphrase::PassphraseKey;

use crate::{
    error::SealError,
    sealer::{KEY_BYTES, Key, Sealer},
};

/// A key in memory, overwritten when dropped.
type SecretKey = Zeroizing<Key>;
