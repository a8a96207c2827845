//! Encrypts a site's files on a stick for its channel, as the stick may go on to other sites.
//!
//! A message is a new public key on P-256, and ChaCha20-Poly1305 under the key that HKDF derives from the two keys' shared secret.

use anyhow::{Context as _, anyhow};
use base64::{Engine, prelude::BASE64_STANDARD};
use p256::{PublicKey, SecretKey, ecdh::diffie_hellman, elliptic_curve::sec1::ToSec1Point};
use ring::{
    aead::{Aad, CHACHA20_POLY1305, LessSafeKey, Nonce, UnboundKey},
    hkdf::{HKDF_SHA256, Salt},
    rand::{SecureRandom, SystemRandom},
};

/// Of an uncompressed point.
const POINT_BYTES: usize = 65;

/// A channel's private key.
pub struct Recipient(SecretKey);

impl Recipient {
    /// A new random key.
    ///
    /// # Errors
    /// If the machine has no random numbers.
    pub fn generate() -> anyhow::Result<Self> {
        let mut bytes = [0; 32];
        loop {
            SystemRandom::new()
                .fill(&mut bytes)
                .map_err(|_| anyhow!("there are no random numbers"))?;
            if let Ok(key) = SecretKey::from_slice(&bytes) {
                return Ok(Self(key));
            }
        }
    }

    /// Reads [`Self::private_text`].
    pub fn parse(text: &str) -> Option<Self> {
        SecretKey::from_slice(&BASE64_STANDARD.decode(text.trim()).ok()?)
            .ok()
            .map(Self)
    }

    /// In Base64.
    pub fn private_text(&self) -> String {
        BASE64_STANDARD.encode(self.0.to_bytes())
    }

    /// For [`encrypt`].
    pub fn public_text(&self) -> String {
        BASE64_STANDARD.encode(self.point())
    }

    /// # Errors
    /// If the message is damaged, or for another key.
    pub fn decrypt(&self, message: &[u8]) -> anyhow::Result<Vec<u8>> {
        let open = || {
            let (point, sealed) = message.split_at_checked(POINT_BYTES)?;
            let mut bytes = sealed.to_vec();
            let key = self.shared_key(&PublicKey::from_sec1_bytes(point).ok()?, [point, &self.point()]);
            let length = key.open_in_place(nonce(), Aad::empty(), &mut bytes).ok()?.len();
            bytes.truncate(length);
            Some(bytes)
        };
        open().context("it is damaged, or encrypted for another channel")
    }

    fn point(&self) -> Vec<u8> {
        self.0.public_key().to_sec1_point(false).as_bytes().to_vec()
    }

    /// `points` are those of the sender and the recipient.
    fn shared_key(&self, other: &PublicKey, points: [&[u8]; 2]) -> LessSafeKey {
        let shared = diffie_hellman(self.0.to_nonzero_scalar(), other.as_affine());
        let secret = Salt::new(HKDF_SHA256, b"skep fleet stick").extract(shared.raw_secret_bytes());
        let derived = secret
            .expand(&points, &CHACHA20_POLY1305)
            .expect("one hash is long enough");
        LessSafeKey::new(UnboundKey::from(derived))
    }
}

/// Encrypts for a [`Recipient::public_text`].
///
/// # Errors
/// If that is no key.
pub fn encrypt(recipient: &str, mut bytes: Vec<u8>) -> anyhow::Result<Vec<u8>> {
    let point = BASE64_STANDARD.decode(recipient).unwrap_or_default();
    let recipient =
        PublicKey::from_sec1_bytes(&point).map_err(|_| anyhow!("the channel's key is damaged"))?;
    let sender = Recipient::generate()?;
    let key = sender.shared_key(&recipient, [&sender.point(), &point]);
    key.seal_in_place_append_tag(nonce(), Aad::empty(), &mut bytes)
        .map_err(|_| anyhow!("it is too long"))?;
    Ok([sender.point(), bytes].concat())
}

/// Each key encrypts one message.
fn nonce() -> Nonce {
    Nonce::assume_unique_for_key([0; 12])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_recipient_reads_a_message_and_only_unchanged() {
        let [office, other] = [(); 2].map(|()| Recipient::generate().unwrap());
        let office = Recipient::parse(&office.private_text()).unwrap();
        let mut message = encrypt(&office.public_text(), b"the till is down".into()).unwrap();
        assert!(!String::from_utf8_lossy(&message).contains("till"));
        assert_eq!(office.decrypt(&message).unwrap(), b"the till is down");
        assert!(other.decrypt(&message).is_err() && office.decrypt(&message[..40]).is_err());
        message[70] ^= 1;
        assert!(office.decrypt(&message).is_err());
    }
}
