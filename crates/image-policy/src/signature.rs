//! [`Signature`]: a signature of cosign or Notation, independent of the form in which a registry stores it.

use base64::{Engine as _, engine::general_purpose::STANDARD};
use ring::signature::{ECDSA_P256_SHA256_ASN1, RSA_PKCS1_2048_8192_SHA256, UnparsedPublicKey};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use skep_api::PublicKey;
use skep_image_registry::{Digest, digest_of};

use crate::{Signers, notation};

/// The largest signed payload: every pod carries a copy. Those of cosign have about 250 bytes.
pub(crate) const PAYLOAD_BYTES_MAX: usize = 16 << 10;

/// The pre-authentication encoding of DSSE for an in-toto statement, up to the statement's length.
const DSSE_PREFIX: &str = "DSSEv1 28 application/vnd.in-toto+json ";
const SIGN_PREDICATE: &str = "https://sigstore.dev/cosign/sign/v1";
const SIMPLE_SIGNING_TYPE: &str = "cosign container image signature";

/// A signature with the exact text that it covers. Proves nothing until [`Signature::proves`] returns true.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Signature {
    /// A simple-signing document, an encoded DSSE statement, or the image's manifest.
    payload: String,
    /// In base64.
    signature: String,
    /// An envelope of Notation in base64. The other fields are empty then, but present: earlier releases require them.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    notation: String,
}

/// True if `signature` is the key's signature over `message`, as `cosign sign-blob` makes it.
pub fn verify_blob(key: &PublicKey, message: &[u8], signature: &[u8]) -> bool {
    let key = match key {
        PublicKey::EcdsaP256(point) => UnparsedPublicKey::new(&ECDSA_P256_SHA256_ASN1, point),
        PublicKey::Rsa(der) => UnparsedPublicKey::new(&RSA_PKCS1_2048_8192_SHA256, der),
    };
    key.verify(message, signature).is_ok()
}

impl Signature {
    pub(crate) fn new(payload: &[u8], signature: &str) -> Self {
        Self {
            payload: String::from_utf8_lossy(payload).into_owned(),
            signature: signature.to_owned(),
            notation: String::new(),
        }
    }

    pub(crate) fn of_envelope(envelope: &[u8]) -> Self {
        Self {
            notation: STANDARD.encode(envelope),
            ..Self::new(&[], "")
        }
    }

    pub(crate) fn of_statement(statement: &[u8], signature: &str) -> Self {
        let header = format!("{DSSE_PREFIX}{} ", statement.len());
        Self::new(&[header.as_bytes(), statement].concat(), signature)
    }

    /// True if one of the signers has signed the image with this digest.
    pub fn proves(&self, digest: Digest, signers: &Signers<'_>) -> bool {
        if self.notation.is_empty() {
            return self.is_by(signers.keys) && self.is_about(digest);
        }
        STANDARD
            .decode(&self.notation)
            .is_ok_and(|envelope| notation::verify(&envelope, digest, signers).is_ok())
    }

    pub(crate) fn is_by(&self, keys: &[PublicKey]) -> bool {
        let signature = STANDARD.decode(&self.signature).unwrap_or_default();
        self.payload.len() <= PAYLOAD_BYTES_MAX
            && keys
                .iter()
                .any(|key| verify_blob(key, self.payload.as_bytes(), &signature))
    }

    /// The repository in a payload is ignored, so that signatures hold in mirrors. An attestation, such as a signed SBOM,
    /// describes an image without approving it.
    fn is_about(&self, digest: Digest) -> bool {
        let json = |text: &str| serde_json::from_str::<Value>(text).unwrap_or_default();
        if let Some(encoded) = self.payload.strip_prefix(DSSE_PREFIX) {
            let statement = json(encoded.split_once(' ').unwrap_or_default().1);
            let mut subjects = statement["subject"].as_array().into_iter().flatten();
            return statement["predicateType"] == SIGN_PREDICATE
                && subjects.any(|subject| subject["digest"]["sha256"] == digest.hex());
        }
        let critical = &json(&self.payload)["critical"];
        let named = critical["image"]["docker-manifest-digest"].as_str();
        (critical["type"] == SIMPLE_SIGNING_TYPE && named.map(str::parse) == Some(Ok(digest)))
            || digest_of(self.payload.as_bytes()) == digest
    }
}
