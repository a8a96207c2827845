//! Hybrid encryption of single values: AES-256-GCM under a random key, which is wrapped with RSA-OAEP (SHA-256).
//!
//! A sealed value is `KEY_ID:base64(wrapped key, ciphertext, tag)`. The associated data is `NAMESPACE/NAME/KEY`, so a
//! value that is copied into another object does not open.

use std::ops::RangeInclusive;

use base64::{Engine as _, engine::general_purpose::STANDARD};
use rand::rngs::SysRng;
use ring::{
    aead::{AES_256_GCM, Aad, LessSafeKey, NONCE_LEN, Nonce, UnboundKey},
    rand::SystemRandom,
};
use rsa::{
    oaep::Oaep,
    pkcs1::DecodeRsaPrivateKey,
    pkcs8::{DecodePrivateKey, DecodePublicKey, EncodePrivateKey, EncodePublicKey, LineEnding},
    sha2::Sha256,
    traits::PublicKeyParts,
};
use skep_api::ObjectKey;

use crate::hex;

const KEY_BITS: usize = 3072;
/// The sizes of keys that only open values. Those of Sealed Secrets have 4096 bits by default.
const IMPORTED_BITS: RangeInclusive<usize> = 2048..=4096;
const ID_BYTES: usize = 8;

/// The key that values are sealed with. Not confidential.
#[derive(Clone, Debug)]
pub struct PublicKey(rsa::PublicKey);

/// The key that opens sealed values.
pub struct PrivateKey(rsa::PrivateKey);

/// Why a key cannot be used, or a value does not open.
#[derive(Debug, thiserror::Error)]
pub enum SealingError {
    /// The text is not a public sealing key.
    #[error("not a public sealing key: use the output of `skep sealing-key show`")]
    PublicKey,
    /// The text is not a list of private sealing keys.
    #[error(
        "not a backup of sealing keys: use the output of `skep sealing-key export`, or RSA keys of Sealed Secrets with 2048 to 4096 bits"
    )]
    PrivateKey,
    /// The limit of keys is reached.
    #[error("a cluster has at most {0} sealing keys")]
    TooManyKeys(usize),
    /// The system has no random numbers.
    #[error("the system's random number generator has failed")]
    Random,
    /// The value with this key names a sealing key that the cluster lacks.
    #[error(
        "spec.encryptedData[{0}]: is sealed with a key that this cluster does not have: \
         seal it again, or add the key with `skep sealing-key import`"
    )]
    UnknownKey(String),
    /// The value with this key fails authentication.
    #[error(
        "spec.encryptedData[{0}]: is damaged, or sealed for another namespace, name or key: seal it again"
    )]
    Damaged(String),
}

impl PublicKey {
    /// Parses the output of [`PublicKey::to_pem`].
    ///
    /// # Errors
    /// If it is anything else.
    pub fn from_pem(pem: &str) -> Result<Self, SealingError> {
        let key = rsa::PublicKey::from_public_key_pem(pem.trim()).ok();
        key.filter(has_right_size)
            .map(Self)
            .ok_or(SealingError::PublicKey)
    }

    /// The key as SubjectPublicKeyInfo in PEM.
    pub fn to_pem(&self) -> String {
        self.0
            .to_public_key_pem(LineEnding::LF)
            .expect("a valid key can be encoded")
    }

    /// A short fingerprint, in hex.
    pub fn id(&self) -> String {
        let der = self.0.to_public_key_der().expect("a valid key can be encoded");
        hex::sha256(der.as_bytes())[..2 * ID_BYTES].to_owned()
    }

    /// Encrypts the value for one key of one Secret.
    ///
    /// # Errors
    /// If the system has no random numbers.
    pub fn seal(&self, secret: &ObjectKey, key: &str, value: &[u8]) -> Result<String, SealingError> {
        let random = ring::rand::generate(&SystemRandom::new()).map_err(|_| SealingError::Random)?;
        let data_key: [u8; 32] = random.expose();
        let wrapped = self.0.oaep_encrypt_with_rng::<Sha256, _>(&mut SysRng, &data_key);
        let wrapped = wrapped.map_err(|_| SealingError::Random)?;
        let mut body = value.to_vec();
        cipher(&data_key)
            .and_then(|cipher| {
                cipher
                    .seal_in_place_append_tag(nonce(), scope(secret, key), &mut body)
                    .ok()
            })
            .expect("key and value have sizes that AES-GCM takes");
        Ok(format!(
            "{}:{}",
            self.id(),
            STANDARD.encode([wrapped, body].concat())
        ))
    }
}

impl PrivateKey {
    /// Makes a key. Blocks for up to a few seconds.
    ///
    /// # Errors
    /// If the system has no random numbers.
    pub fn generate() -> Result<Self, SealingError> {
        rsa::PrivateKey::new(&mut SysRng, KEY_BITS)
            .map(Self)
            .map_err(|_| SealingError::Random)
    }

    /// The public half.
    pub fn public(&self) -> PublicKey {
        PublicKey(self.0.to_public_key())
    }

    pub(crate) fn from_pem(pem: &str) -> Result<Self, SealingError> {
        let key = rsa::PrivateKey::from_pkcs8_pem(pem.trim()).ok();
        key.or_else(|| rsa::PrivateKey::from_pkcs1_pem(pem.trim()).ok())
            .filter(|key| IMPORTED_BITS.contains(&(key.size() * 8)))
            .map(Self)
            .ok_or(SealingError::PrivateKey)
    }

    pub(crate) fn to_pem(&self) -> String {
        self.0
            .to_pkcs8_pem(LineEnding::LF)
            .expect("a valid key can be encoded")
            .to_string()
    }

    /// Opens the part of a sealed value after the key's id. All failures look alike, so that they are no padding oracle.
    pub(crate) fn open(&self, secret: &ObjectKey, key: &str, base64: &str) -> Option<Vec<u8>> {
        let mut sealed = STANDARD.decode(base64).ok()?;
        let (wrapped, body) = sealed.split_at_mut_checked(self.0.size())?;
        let data_key = self
            .0
            .oaep_decrypt_with_rng::<Sha256, _>(&mut SysRng, wrapped)
            .ok()?;
        let value = cipher(&data_key)?
            .open_in_place(nonce(), scope(secret, key), body)
            .ok()?;
        Some(value.to_vec())
    }

    /// Opens a value of kubeseal: the length of the wrapped key in two bytes, that key, and the ciphertext. Its scope is the label
    /// of OAEP. A value of `skep seal` does not open this way, since its tag covers associated data.
    pub(crate) fn open_kubeseal(&self, label: &str, sealed: &[u8]) -> Option<Vec<u8>> {
        let (length, rest) = sealed.split_first_chunk()?;
        let (wrapped, body) = rest.split_at_checked(u16::from_be_bytes(*length).into())?;
        let padding = Oaep::<Sha256>::new_with_label(label.as_bytes());
        let data_key = self.0.decrypt_blinded(&mut SysRng, padding, wrapped).ok()?;
        let mut body = body.to_vec();
        Some(
            cipher(&data_key)?
                .open_in_place(nonce(), Aad::empty(), &mut body)
                .ok()?
                .to_vec(),
        )
    }

    /// False for a key whose public half `skep seal` does not take.
    pub(crate) fn can_seal(&self) -> bool {
        has_right_size(&self.0)
    }
}

fn has_right_size(key: &impl PublicKeyParts) -> bool {
    key.size() * 8 == KEY_BITS
}

fn cipher(data_key: &[u8]) -> Option<LessSafeKey> {
    UnboundKey::new(&AES_256_GCM, data_key).ok().map(LessSafeKey::new)
}

/// Constant: a data key encrypts only one value.
fn nonce() -> Nonce {
    Nonce::assume_unique_for_key([0; NONCE_LEN])
}

/// Unambiguous: none of the three may contain a slash.
fn scope(secret: &ObjectKey, key: &str) -> Aad<String> {
    Aad::from(format!("{}/{}/{key}", secret.namespace, secret.name))
}
