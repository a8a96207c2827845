//! Encryption at rest, with a key that a passphrase can protect.

mod key_file;
mod passphrase;
mod sealer;

use zeroize::Zeroizing;

pub use key_file::{KeyFile, Keys, LockedKey};
pub use passphrase::PassphraseKey;
pub use sealer::Sealer;

use crate::TrustError;

const KEY_BYTES: usize = 32;

/// The key of a [`Sealer`].
type Key = [u8; KEY_BYTES];

/// A key in memory, overwritten when dropped.
type SecretKey = Zeroizing<Key>;

/// Why data cannot be decrypted, or a key is not available.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum SealError {
    /// The data was changed, or was encrypted for another context.
    #[error("sealed data cannot be opened: it was changed, or belongs elsewhere")]
    NotAuthentic,
    /// The data was encrypted with another key, given by its id.
    #[error("it was sealed with key {0}, which is not at hand")]
    OtherKey(String),
    /// The data was encrypted by a newer program.
    #[error("sealed data is of version {0}, which this program does not know: use a newer one")]
    Version(u8),
    /// The passphrase is wrong.
    #[error("the passphrase does not fit")]
    Passphrase,
    /// The passphrase is empty.
    #[error("the passphrase is empty")]
    Empty,
    /// No passphrase is set.
    #[error("no passphrase is set for the key")]
    NotGuarded,
    /// There is no key yet.
    #[error("there is no key yet: it is made when the server first starts")]
    NoKey,
    /// The key was rotated too often without encrypting the data again.
    #[error("the key was changed {0} times since the server was last started: start it first")]
    TooManyKeys(usize),
    /// The parameters of the passphrase are invalid.
    #[error("the parameters of the passphrase cannot be read: {0}")]
    Guard(String),
    /// The file cannot be read or written.
    #[error(transparent)]
    File(#[from] TrustError),
}
