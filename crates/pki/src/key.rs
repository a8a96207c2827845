//! Private keys. A key never leaves the machine that generated it.

use std::{fmt, path::Path};

use rcgen::{CertificateParams, DistinguishedName, KeyPair, PublicKeyData, SigningKey};
use ring::{
    rand::SystemRandom,
    signature::{ECDSA_P256_SHA256_FIXED_SIGNING, EcdsaKeyPair},
};
use rustls::pki_types::{PrivateKeyDer, PrivatePkcs8KeyDer};
use zeroize::Zeroizing;

use crate::{TrustError, files, key_forms};

/// An ECDSA P-256 key, in memory or in a file of mode 0600.
pub struct KeyPairFile {
    pair: KeyPair,
}

impl KeyPairFile {
    /// Generates a key in memory.
    pub fn generate() -> Self {
        Self {
            pair: KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256)
                .expect("the system gives random bytes"),
        }
    }

    /// Loads the key from a file, or generates one if the file does not exist.
    ///
    /// # Errors
    /// If the file cannot be read or written, or does not hold such a key.
    pub fn open(path: &Path) -> Result<Self, TrustError> {
        if let Some(pem) = files::read_text(path)?.map(Zeroizing::new) {
            return Self::from_pem(&pem);
        }
        let key = Self::generate();
        files::write_private(path, key.pem().as_bytes())?;
        Ok(key)
    }

    /// Parses a key in PEM (PKCS #8 or SEC 1).
    ///
    /// # Errors
    /// If it is not a P-256 key.
    pub fn from_pem(pem: &str) -> Result<Self, TrustError> {
        let pair = key_forms::parse(pem)
            .filter(|pair| pair.algorithm() == &rcgen::PKCS_ECDSA_P256_SHA256)
            .ok_or_else(|| TrustError::unreadable("the private key", "it is no key of ECDSA P-256 in PEM"))?;
        Ok(Self { pair })
    }

    /// The key in PEM (PKCS #8); only to be written to files of mode 0600.
    pub fn pem(&self) -> Zeroizing<String> {
        Zeroizing::new(self.pair.serialize_pem())
    }

    /// The key for a kubeconfig (SEC 1): Java's clients take any key in PKCS #8 for RSA.
    pub fn kubeconfig_pem(&self) -> Zeroizing<String> {
        key_forms::traditional(&self.pair).map_or_else(|| self.pem(), Zeroizing::new)
    }

    /// A certificate signing request (PKCS #10, PEM). It contains no name: the issuer decides on the identity.
    pub fn csr(&self) -> String {
        let mut params = CertificateParams::default();
        params.distinguished_name = DistinguishedName::new();
        params
            .serialize_request(&self.pair)
            .and_then(|request| request.pem())
            .expect("a request without names can always be written")
    }

    /// Signs a message (ECDSA P-256 with SHA-256, ASN.1).
    pub fn sign(&self, message: &[u8]) -> Vec<u8> {
        self.pair.sign(message).expect("the system gives random bytes")
    }

    /// As [`Self::sign`], with the signature as two numbers of 32 bytes.
    pub(crate) fn sign_fixed(&self, message: &[u8]) -> Vec<u8> {
        let random = SystemRandom::new();
        let pair = EcdsaKeyPair::from_pkcs8(
            &ECDSA_P256_SHA256_FIXED_SIGNING,
            self.pair.serialized_der(),
            &random,
        )
        .expect("every key is of P-256");
        pair.sign(&random, message)
            .expect("the system gives random bytes")
            .as_ref()
            .to_vec()
    }

    /// True if this certificate is for this key.
    pub fn fits(&self, certificate: &crate::Certificate) -> bool {
        certificate.public_key() == self.pair.der_bytes()
    }

    pub(crate) fn pair(&self) -> &KeyPair {
        &self.pair
    }

    pub(crate) fn der(&self) -> PrivateKeyDer<'static> {
        PrivatePkcs8KeyDer::from(self.pair.serialize_der()).into()
    }
}

impl fmt::Debug for KeyPairFile {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("KeyPairFile(..)")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_key_is_read_in_both_forms() {
        let key = KeyPairFile::generate();
        assert!(key.kubeconfig_pem().starts_with("-----BEGIN EC PRIVATE KEY-----"));
        for pem in [key.pem(), key.kubeconfig_pem()] {
            let read = KeyPairFile::from_pem(&pem).unwrap();
            assert_eq!(read.pair.der_bytes(), key.pair.der_bytes());
            assert_eq!(read.sign_fixed(b"message").len(), 64);
        }
        let other = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P384_SHA384).unwrap();
        assert!(KeyPairFile::from_pem(&other.serialize_pem()).is_err());
    }
}
