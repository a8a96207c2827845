//! [`Sealer`]: AES-256-GCM with session keys, so that no nonce is reused.
//!
//! The key itself encrypts nothing. A session key is derived from it and a random salt, and encrypts up to a million times;
//! the salt precedes the data. Random nonces under a single key would not suffice: GCM allows 2^32 of them, a few days of a
//! busy log. The cipher is ring's, which TLS uses as well; docs/decisions/0006-sealed-at-rest.md has the reasons.

use std::{
    collections::VecDeque,
    fmt,
    sync::{Arc, Mutex},
    time::{SystemTime, UNIX_EPOCH},
};

use ring::{
    aead::{AES_256_GCM, Aad, LessSafeKey, Nonce, UnboundKey},
    hkdf::{HKDF_SHA256, Prk, Salt},
};
use skep_sys::Locked;

use crate::{error::SealError, random};

pub(crate) const KEY_BYTES: usize = 32;

/// The key of a [`Sealer`].
pub(crate) type Key = [u8; KEY_BYTES];

const VERSION: u8 = 1;
const ID_BYTES: usize = 4;
const SALT_BYTES: usize = 16;
const NONCE_BYTES: usize = 12;
const TAG_BYTES: usize = 16;
const HEAD_BYTES: usize = 1 + ID_BYTES + SALT_BYTES + NONCE_BYTES;

/// Encryptions per session key.
const SESSION_SEALS_MAX: u32 = 1 << 20;

/// Earlier session keys that are cached for decryption.
const SESSIONS_KEPT: usize = 64;

type SessionSalt = [u8; SALT_BYTES];

/// Authenticated encryption of bytes. Clones are handles to the same sealer.
#[derive(Clone)]
pub struct Sealer {
    shared: Arc<Shared>,
}

struct Shared {
    /// The first one encrypts; all of them decrypt.
    keys: Vec<Root>,
    session: Mutex<Session>,
    opened: Mutex<VecDeque<Opened>>,
}

struct Root {
    id: [u8; ID_BYTES],
    prk: Prk,
}

struct Session {
    salt: SessionSalt,
    key: Arc<LessSafeKey>,
    seals: u32,
}

struct Opened {
    id: [u8; ID_BYTES],
    salt: SessionSalt,
    key: Arc<LessSafeKey>,
}

impl Sealer {
    /// The bytes that [`Sealer::seal`] adds.
    pub const OVERHEAD_BYTES: usize = HEAD_BYTES + TAG_BYTES;

    /// A sealer with this key.
    pub fn new(key: &Key) -> Self {
        Self::with_old(key, std::iter::empty())
    }

    /// Encrypts with `key`, and decrypts with it or an older one.
    pub(crate) fn with_old<'a>(key: &Key, old: impl Iterator<Item = &'a Key>) -> Self {
        let root = Root::new(key);
        let session = Mutex::new(root.session());
        let keys = std::iter::once(root).chain(old.map(Root::new)).collect();
        let shared = Shared {
            keys,
            session,
            opened: Mutex::default(),
        };
        Self {
            shared: Arc::new(shared),
        }
    }

    /// Id of the current key, as 8 hexadecimal digits; reveals nothing about it.
    pub fn key_id(&self) -> String {
        hex(self.shared.keys[0].id)
    }

    /// True if data encrypted with the key of this id can be decrypted.
    pub fn knows(&self, key_id: &str) -> bool {
        self.shared.keys.iter().any(|root| hex(root.id) == key_id)
    }

    /// True if the bytes are labelled as encrypted with the current key. Not verified.
    pub fn has_sealed(&self, bytes: &[u8]) -> bool {
        let head = [&[VERSION], self.shared.keys[0].id.as_slice()].concat();
        bytes.starts_with(&head)
    }

    /// Encrypts bytes. `context` is associated data that names their place (such as a key in a database), and has to be the
    /// same for decryption. The result is longer by [`Sealer::OVERHEAD_BYTES`].
    pub fn seal(&self, context: &[u8], plain: &[u8]) -> Vec<u8> {
        let root = &self.shared.keys[0];
        let (salt, key, nonce) = self.shared.next_nonce();
        let mut sealed = Vec::with_capacity(plain.len() + Self::OVERHEAD_BYTES);
        sealed.push(VERSION);
        sealed.extend(root.id);
        sealed.extend(salt);
        sealed.extend(nonce);
        sealed.extend_from_slice(plain);
        let text = &mut sealed[HEAD_BYTES..];
        let nonce = Nonce::assume_unique_for_key(nonce);
        let tag = key
            .seal_in_place_separate_tag(nonce, Aad::from(context), text)
            .expect("memory holds no text that is too long for the cipher");
        sealed.extend_from_slice(tag.as_ref());
        sealed
    }

    /// Decrypts the result of [`Sealer::seal`] for the same context.
    ///
    /// # Errors
    /// If the key or the context is another one, or the data was changed.
    pub fn open(&self, context: &[u8], sealed: &[u8]) -> Result<Vec<u8>, SealError> {
        let (&version, rest) = sealed.split_first().ok_or(SealError::NotAuthentic)?;
        if version != VERSION {
            return Err(SealError::Version(version));
        }
        let (id, rest) = rest.split_first_chunk().ok_or(SealError::NotAuthentic)?;
        let (salt, rest) = rest.split_first_chunk().ok_or(SealError::NotAuthentic)?;
        let (nonce, text) = rest.split_first_chunk().ok_or(SealError::NotAuthentic)?;
        let key = self.shared.key_of(*id, *salt)?;
        let mut plain = text.to_vec();
        let opened = key
            .open_in_place(
                Nonce::assume_unique_for_key(*nonce),
                Aad::from(context),
                &mut plain,
            )
            .map_err(|_| SealError::NotAuthentic)?;
        let len = opened.len();
        plain.truncate(len);
        Ok(plain)
    }
}

impl Shared {
    /// A nonce combines the session's counter, which makes it unique, with the time: a virtual machine that was copied
    /// while running does not reuse nonces.
    fn next_nonce(&self) -> (SessionSalt, Arc<LessSafeKey>, [u8; NONCE_BYTES]) {
        let time = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        let mut session = self.session.locked();
        if session.seals == SESSION_SEALS_MAX {
            *session = self.keys[0].session();
        }
        session.seals += 1;
        let mut nonce = [0; NONCE_BYTES];
        nonce[..4].copy_from_slice(&session.seals.to_be_bytes());
        nonce[4..].copy_from_slice(&nanoseconds(time).to_be_bytes());
        (session.salt, session.key.clone(), nonce)
    }

    fn key_of(&self, id: [u8; ID_BYTES], salt: SessionSalt) -> Result<Arc<LessSafeKey>, SealError> {
        let mut opened = self.opened.locked();
        if let Some(known) = opened.iter().find(|known| known.id == id && known.salt == salt) {
            return Ok(known.key.clone());
        }
        let root = self.keys.iter().find(|root| root.id == id);
        let key = Arc::new(root.ok_or(SealError::OtherKey(hex(id)))?.key(&salt));
        if opened.len() == SESSIONS_KEPT {
            opened.pop_front();
        }
        opened.push_back(Opened {
            id,
            salt,
            key: key.clone(),
        });
        Ok(key)
    }
}

impl Root {
    fn new(key: &Key) -> Self {
        let prk = Salt::new(HKDF_SHA256, b"skep seal").extract(key);
        let mut id = [0; ID_BYTES];
        let named = prk.expand(&[b"id"], HKDF_SHA256).and_then(|okm| {
            let mut bytes = [0; 32];
            okm.fill(&mut bytes)?;
            id.copy_from_slice(&bytes[..ID_BYTES]);
            Ok(())
        });
        named.expect("32 bytes are what SHA-256 gives");
        Self { id, prk }
    }

    fn session(&self) -> Session {
        let salt = random::bytes();
        Session {
            salt,
            key: Arc::new(self.key(&salt)),
            seals: 0,
        }
    }

    /// The key of the session with this salt.
    fn key(&self, salt: &SessionSalt) -> LessSafeKey {
        let info: [&[u8]; 2] = [b"session", salt];
        let okm = self.prk.expand(&info, &AES_256_GCM);
        LessSafeKey::new(UnboundKey::from(okm.expect("a key has 32 bytes")))
    }
}

impl fmt::Debug for Sealer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Sealer({})", self.key_id())
    }
}

fn nanoseconds(time: std::time::Duration) -> u64 {
    time.as_secs()
        .wrapping_mul(1_000_000_000)
        .wrapping_add(u64::from(time.subsec_nanos()))
}

fn hex(id: [u8; ID_BYTES]) -> String {
    format!("{:08x}", u32::from_be_bytes(id))
}
