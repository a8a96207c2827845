//! The signature algorithms of envelopes and of certificates.

use p521::ecdsa::{Signature, VerifyingKey, signature::hazmat::PrehashVerifier as _};
use ring::{
    digest,
    signature::{self, UnparsedPublicKey, VerificationAlgorithm},
};
use x509_parser::certificate::X509Certificate;

use super::envelope::Envelope;

/// True if the envelope's signature is by the certificate's key.
pub(super) fn has_signed(signer: &X509Certificate<'_>, envelope: &Envelope) -> bool {
    let algorithm: &'static dyn VerificationAlgorithm = match envelope.headers["alg"].as_str() {
        Some("PS256") => &signature::RSA_PSS_2048_8192_SHA256,
        Some("PS384") => &signature::RSA_PSS_2048_8192_SHA384,
        Some("PS512") => &signature::RSA_PSS_2048_8192_SHA512,
        Some("ES256") => &signature::ECDSA_P256_SHA256_FIXED,
        Some("ES384") => &signature::ECDSA_P384_SHA384_FIXED,
        Some("ES512") => {
            return Signature::from_slice(&envelope.signature)
                .is_ok_and(|signature| is_by_p521(signer, &digest::SHA512, &envelope.signed, &signature));
        }
        _ => return false,
    };
    UnparsedPublicKey::new(algorithm, key_of(signer))
        .verify(&envelope.signed, &envelope.signature)
        .is_ok()
}

/// True if the certificate's signature is by the issuer's key.
pub(super) fn has_issued(issuer: &X509Certificate<'_>, certificate: &X509Certificate<'_>) -> bool {
    let ecdsa_hash = match certificate.signature_algorithm.algorithm.to_id_string().as_str() {
        // RSA with SHA-1, which the library would accept.
        "1.2.840.113549.1.1.5" | "1.3.14.3.2.29" => return false,
        "1.2.840.10045.4.3.2" => Some(&digest::SHA256),
        "1.2.840.10045.4.3.3" => Some(&digest::SHA384),
        "1.2.840.10045.4.3.4" => Some(&digest::SHA512),
        _ => None,
    };
    certificate.verify_signature(Some(issuer.public_key())).is_ok()
        || ecdsa_hash
            .zip(Signature::from_der(&certificate.signature_value.data).ok())
            .is_some_and(|(hash, signature)| {
                is_by_p521(issuer, hash, certificate.tbs_certificate.as_ref(), &signature)
            })
}

/// ring lacks this curve.
fn is_by_p521(
    signer: &X509Certificate<'_>,
    hash: &'static digest::Algorithm,
    message: &[u8],
    signature: &Signature,
) -> bool {
    // Leading zeros keep the number, and give a short hash a length that the library takes.
    let mut padded = vec![0; digest::SHA512_OUTPUT_LEN - hash.output_len()];
    padded.extend_from_slice(digest::digest(hash, message).as_ref());
    VerifyingKey::from_sec1_bytes(key_of(signer))
        .is_ok_and(|key| key.verify_prehash(&padded, signature).is_ok())
}

fn key_of<'a>(certificate: &'a X509Certificate<'_>) -> &'a [u8] {
    &certificate.public_key().subject_public_key.data
}
