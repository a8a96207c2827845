//! Private keys, in the forms that programs write them in.

use std::fmt;

use rand::rngs::SysRng;
use rcgen::{KeyPair, PKCS_ECDSA_P256_SHA256, PKCS_ECDSA_P384_SHA384, PKCS_ED25519, PublicKeyData};
use rsa::pkcs8::EncodePrivateKey;
use rustls::pki_types::PrivatePkcs8KeyDer;
use skep_api::{PrivateKeyAlgorithm, PrivateKeyEncoding};
use skep_pki::key_forms;

use crate::Error;

/// The private key of a certificate.
pub struct PrivateKey(KeyPair);

impl PrivateKey {
    /// Makes a key of this algorithm and as many bits. One of RSA takes a second or more.
    ///
    /// # Errors
    /// If there are no such keys.
    pub fn generate(algorithm: PrivateKeyAlgorithm, bits: i32) -> Result<Self, Error> {
        let algorithm = match (algorithm, bits) {
            (PrivateKeyAlgorithm::RSA, bits) => return rsa(bits),
            (PrivateKeyAlgorithm::ECDSA, 384) => &PKCS_ECDSA_P384_SHA384,
            (PrivateKeyAlgorithm::ECDSA, _) => &PKCS_ECDSA_P256_SHA256,
            (PrivateKeyAlgorithm::Ed25519, _) => &PKCS_ED25519,
        };
        Ok(Self(KeyPair::generate_for(algorithm)?))
    }

    /// Reads a key in PEM, in the form of its algorithm or in PKCS #8.
    ///
    /// # Errors
    /// If there is none, or it is of another algorithm.
    pub fn from_pem(text: &str) -> Result<Self, Error> {
        key_forms::parse(text).map(Self).ok_or(Error::NoKey)
    }

    /// The key in PEM.
    pub fn pem(&self, encoding: PrivateKeyEncoding) -> String {
        let own_form = (encoding == PrivateKeyEncoding::PKCS1)
            .then(|| key_forms::traditional(&self.0))
            .flatten();
        own_form.unwrap_or_else(|| self.0.serialize_pem())
    }

    /// True if this is the public key, as certificates have it.
    pub(crate) fn is_of(&self, public_key: &[u8]) -> bool {
        self.0.der_bytes() == public_key
    }

    pub(crate) fn pair(&self) -> &KeyPair {
        &self.0
    }

    /// The key in PKCS #8.
    pub(crate) fn pkcs8(&self) -> PrivatePkcs8KeyDer<'static> {
        self.0.serialize_der().into()
    }
}

impl fmt::Debug for PrivateKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("PrivateKey(..)")
    }
}

/// ring makes no keys of RSA.
fn rsa(bits: i32) -> Result<PrivateKey, Error> {
    let bits = usize::try_from(bits).unwrap_or_default();
    let made = rsa::PrivateKey::new(&mut SysRng, bits).ok();
    let made = made
        .and_then(|key| key.to_pkcs8_der().ok())
        .ok_or(Error::NoRsaKey(bits))?;
    Ok(PrivateKey(KeyPair::try_from(made.as_bytes())?))
}
