//! Verifies the signatures of Notation under the scheme `notary.x509`, as its level `strict` does without a time-stamping
//! authority. Revocation is not checked: a verification needs no network.

mod algorithm;
mod cbor;
mod chain;
mod envelope;

use serde_json::Value;
use skep_api::{NotationTrust, Time};
use skep_image_registry::Digest;

use self::{chain::Chain, envelope::Envelope};
use crate::Signers;

/// The media types of envelopes.
pub(crate) const ENVELOPE_TYPES: [&str; 2] = ["application/jose+json", "application/cose"];

/// The largest envelope: every pod carries a copy. One with three certificates has about 5 KiB.
pub(crate) const ENVELOPE_BYTES_MAX: usize = 32 << 10;

/// Why a signature of Notation does not count. A later variant is closer to a valid signature, and so the better one to report.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, thiserror::Error)]
#[expect(missing_docs, reason = "the messages describe the variants")]
pub enum NotationError {
    #[error("is not asked for: the signers have no `notation.caBundle`")]
    Unwanted,
    #[error("is damaged: sign it again")]
    Damaged,
    #[error("has no certificate of the CA bundle in its chain")]
    OtherCa,
    #[error("needs {0:?}, which skep does not implement")]
    Unsupported(String),
    #[error("has the certificate {0:?}, which {1}")]
    Certificate(String, &'static str),
    #[error("is by {0:?}, which is not a trusted identity")]
    OtherIdentity(String),
    #[error("is for another image")]
    OtherSubject,
    #[error("has the certificate {0:?}, which is valid only from {1} to {2}: sign it with a current one")]
    OutOfDate(String, Time, Time),
    #[error("expired at {0}: sign it again")]
    Expired(Time),
}

/// Checks that an envelope is a trusted signer's approval of the image with this digest.
pub(crate) fn verify(bytes: &[u8], digest: Digest, signers: &Signers<'_>) -> Result<(), NotationError> {
    let trust = signers.notation.ok_or(NotationError::Unwanted)?;
    let envelope = Some(bytes)
        .filter(|bytes| bytes.len() <= ENVELOPE_BYTES_MAX)
        .and_then(Envelope::parse)
        .ok_or(NotationError::Damaged)?;
    let chain = authenticate(&envelope, trust)?;
    let payload: Value = serde_json::from_slice(&envelope.payload).unwrap_or_default();
    if payload["targetArtifact"]["digest"] != digest.to_string().as_str() {
        return Err(NotationError::OtherSubject);
    }
    chain.check_validity(signers.at, signers.now)?;
    match envelope.expiry()? {
        Some(expiry) if expiry <= signers.at => Err(NotationError::Expired(expiry)),
        _ => Ok(()),
    }
}

/// The chain of a trusted identity that has signed the envelope.
fn authenticate<'a>(envelope: &'a Envelope, trust: &NotationTrust) -> Result<Chain<'a>, NotationError> {
    let trusted = trust.certificates().unwrap_or_default();
    if !envelope.chain.iter().any(|one| trusted.contains(one)) {
        return Err(NotationError::OtherCa);
    }
    envelope.check_headers()?;
    let chain = Chain::verified(&envelope.chain)?;
    if !algorithm::has_signed(chain.leaf(), envelope) {
        return Err(NotationError::Damaged);
    }
    chain.check_identity(&trust.trusted_identities)?;
    Ok(chain)
}
