//! Keys protected by a passphrase: encrypted with a key that Argon2id derives from it.

use std::fmt;

use argon2::{Algorithm, Argon2, Params, Version};
use base64::{Engine as _, engine::general_purpose::STANDARD};
use serde::{Deserialize, Serialize};
use zeroize::Zeroizing;

use super::{KEY_BYTES, Key, SealError, Sealer, SecretKey};
use crate::random;

const SALT_BYTES: usize = 16;

/// The cost of guessing a passphrase: 64 MiB and three passes, the second recommended option of RFC 9106.
const ARGON2_KIB: u32 = 64 * 1024;
const ARGON2_PASSES: u32 = 3;
const ARGON2_LANES: u32 = 4;

/// Limits on the parameters that a file may specify.
const ARGON2_KIB_MAX: u32 = 1024 * 1024;
const ARGON2_PASSES_MAX: u32 = 16;
const ARGON2_LANES_MAX: u32 = 16;

/// Associated data of the encrypted keys.
const CONTEXT: &[u8] = b"skep key file";

/// Prefix of a [`PassphraseKey::label`].
const LABEL: &str = "passphrase ";

/// Keys encrypted with a passphrase.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Guarded {
    salt: String,
    kib: u32,
    passes: u32,
    lanes: u32,
    sealed_keys: String,
}

/// The key derived from a passphrase and a salt. Only encrypts other keys.
#[derive(Debug)]
pub(super) struct Guard {
    sealer: Sealer,
    /// The parameters, without keys.
    like: Guarded,
}

impl Guard {
    /// For a new passphrase. Deliberately slow (a fraction of a second, 64 MiB), as is [`Guarded::guard`].
    pub(super) fn new(passphrase: &str) -> Result<Self, SealError> {
        if passphrase.is_empty() {
            return Err(SealError::Empty);
        }
        let salt = random::bytes::<SALT_BYTES>();
        let like = Guarded {
            salt: STANDARD.encode(salt),
            kib: ARGON2_KIB,
            passes: ARGON2_PASSES,
            lanes: ARGON2_LANES,
            sealed_keys: String::new(),
        };
        like.guard(passphrase)
    }

    /// Encrypts these keys.
    pub(super) fn seal(&self, keys: &[SecretKey]) -> Guarded {
        let plain = Zeroizing::new(
            keys.iter()
                .flat_map(|key| key.iter().copied())
                .collect::<Vec<u8>>(),
        );
        Guarded {
            sealed_keys: STANDARD.encode(self.sealer.seal(CONTEXT, &plain)),
            ..self.like.clone()
        }
    }
}

impl Guarded {
    /// Derives the key from a passphrase, right or wrong.
    pub(super) fn guard(&self, passphrase: &str) -> Result<Guard, SealError> {
        let possible =
            self.kib <= ARGON2_KIB_MAX && self.passes <= ARGON2_PASSES_MAX && self.lanes <= ARGON2_LANES_MAX;
        if !possible {
            return Err(SealError::Guard("its costs are out of bounds".to_owned()));
        }
        let salt = STANDARD.decode(&self.salt).map_err(unreadable)?;
        let params = Params::new(self.kib, self.passes, self.lanes, Some(KEY_BYTES)).map_err(unreadable)?;
        let mut key: SecretKey = Zeroizing::new([0; KEY_BYTES]);
        Argon2::new(Algorithm::Argon2id, Version::V0x13, params)
            .hash_password_into(passphrase.as_bytes(), &salt, &mut *key)
            .map_err(unreadable)?;
        Ok(Guard {
            sealer: Sealer::new(&key),
            like: Self {
                sealed_keys: String::new(),
                ..self.clone()
            },
        })
    }

    /// Decrypts the keys, newest first.
    pub(super) fn open(&self, guard: &Guard) -> Result<Vec<SecretKey>, SealError> {
        let sealed = STANDARD.decode(&self.sealed_keys).map_err(unreadable)?;
        let opened = guard.sealer.open(CONTEXT, &sealed);
        let plain = Zeroizing::new(opened.map_err(|error| match error {
            // A wrong passphrase derives another key.
            SealError::NotAuthentic | SealError::OtherKey(_) => SealError::Passphrase,
            other => other,
        })?);
        let (keys, rest) = plain.as_chunks::<KEY_BYTES>();
        if keys.is_empty() || !rest.is_empty() {
            return Err(SealError::Guard("the keys have a wrong length".to_owned()));
        }
        Ok(keys.iter().map(|key| Zeroizing::new(*key)).collect())
    }
}

/// A key for a single purpose, such as one file, stored with it and protected by a passphrase.
#[derive(Clone)]
pub struct PassphraseKey {
    sealer: Sealer,
    label: String,
}

impl PassphraseKey {
    /// Generates a key. Deliberately slow (a fraction of a second, 64 MiB).
    ///
    /// # Errors
    /// If the passphrase is empty.
    pub fn new(passphrase: &str) -> Result<Self, SealError> {
        let key: Key = random::bytes();
        let key = Zeroizing::new(key);
        let guarded = Guard::new(passphrase)?.seal(std::slice::from_ref(&key));
        let text = serde_json::to_string(&guarded).expect("what guards a key is plain JSON");
        Ok(Self {
            sealer: Sealer::new(&key),
            label: format!("{LABEL}{text}"),
        })
    }

    /// True if the label can be passed to [`PassphraseKey::open`].
    pub fn is_label(label: &str) -> bool {
        label.starts_with(LABEL)
    }

    /// Decrypts the key in this label.
    ///
    /// # Errors
    /// If the passphrase is wrong, or the label is of another kind.
    pub fn open(label: &str, passphrase: &str) -> Result<Self, SealError> {
        let text = label
            .strip_prefix(LABEL)
            .ok_or_else(|| SealError::Guard("it is not a passphrase".to_owned()))?;
        let guarded: Guarded = serde_json::from_str(text).map_err(unreadable)?;
        let keys = guarded.open(&guarded.guard(passphrase)?)?;
        Ok(Self {
            sealer: Sealer::new(&keys[0]),
            label: label.to_owned(),
        })
    }

    /// The protected key as text, to be stored with the data.
    pub fn label(&self) -> &str {
        &self.label
    }

    /// The sealer for this key.
    pub fn sealer(&self) -> &Sealer {
        &self.sealer
    }
}

impl fmt::Debug for PassphraseKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "PassphraseKey({})", self.sealer.key_id())
    }
}

#[expect(clippy::needless_pass_by_value, reason = "for map_err")]
fn unreadable(error: impl ToString) -> SealError {
    SealError::Guard(error.to_string())
}
