//! The key that signs bundles: ECDSA on P-256, so that cosign and OpenSSL can check the signature too.

use std::str::FromStr;

use base64::{Engine as _, engine::general_purpose::STANDARD};
use rcgen::{KeyPair, PKCS_ECDSA_P256_SHA256, SigningKey as _};
use skep_image_registry::{Error, Result};

/// A private key; parsed from unencrypted PKCS #8 in PEM.
pub struct SigningKey(KeyPair);

impl SigningKey {
    /// A new random key.
    pub fn generate() -> Result<Self> {
        let pair = KeyPair::generate_for(&PKCS_ECDSA_P256_SHA256);
        pair.map(Self)
            .map_err(|error| Error::Invalid(format!("cannot generate a key: {error}")))
    }

    /// The form that `parse` reads.
    pub fn private_pem(&self) -> String {
        self.0.serialize_pem()
    }

    /// The form that [`skep_image_policy::PublicKey`] reads.
    pub fn public_pem(&self) -> String {
        self.0.public_key_pem()
    }

    /// DER in Base64, as `cosign sign-blob` writes it.
    pub fn sign(&self, message: &[u8]) -> Result<String> {
        let signature = self
            .0
            .sign(message)
            .map_err(|error| Error::Invalid(format!("cannot sign: {error}")))?;
        Ok(STANDARD.encode(signature))
    }
}

impl FromStr for SigningKey {
    type Err = Error;

    fn from_str(pem: &str) -> Result<Self> {
        let pair = KeyPair::from_pkcs8_pem_and_sign_algo(pem, &PKCS_ECDSA_P256_SHA256);
        pair.map(Self).map_err(|_| {
            Error::Invalid(
                "not an unencrypted private P-256 key in PKCS #8: \
                 `openssl genpkey -algorithm EC -pkeyopt ec_paramgen_curve:P-256` makes one"
                    .to_owned(),
            )
        })
    }
}
