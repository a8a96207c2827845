//! Public keys of image signers, parsed from PEM.

use std::str::FromStr;

use base64::{Engine as _, engine::general_purpose::STANDARD};

/// A SubjectPublicKeyInfo of P-256 in DER, up to the point (RFC 5480).
const P256_HEADER: &[u8] =
    b"\x30\x59\x30\x13\x06\x07\x2a\x86\x48\xce\x3d\x02\x01\x06\x08\x2a\x86\x48\xce\x3d\x03\x01\x07\x03\x42\x00";
const P256_POINT_BYTES: usize = 65;

/// The AlgorithmIdentifier `rsaEncryption` in DER (RFC 3279).
const RSA_ALGORITHM: &[u8] = b"\x30\x0d\x06\x09\x2a\x86\x48\x86\xf7\x0d\x01\x01\x01\x05\x00";

/// A key that verifies signatures over SHA-256.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum PublicKey {
    /// The uncompressed point.
    EcdsaP256(Vec<u8>),
    /// An `RSAPublicKey` in DER.
    Rsa(Vec<u8>),
}

/// Why a text is no usable key. Never quotes the text, which may be a private key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ParsePublicKeyError {
    /// The wrong half of the pair.
    #[error("is a private key: use the public one, such as `cosign.pub` or `bundle.pub`")]
    Private,
    /// Anything but exactly one PEM block.
    #[error(
        "is not one public key in PEM: use the content of `cosign.pub`, from `-----BEGIN PUBLIC KEY-----` on"
    )]
    Malformed,
    /// Another algorithm or size.
    #[error(
        "is neither an ECDSA P-256 key, as `cosign generate-key-pair` makes, nor an RSA key of 2048 bits or more"
    )]
    Unsupported,
}

impl FromStr for PublicKey {
    type Err = ParsePublicKeyError;

    fn from_str(pem: &str) -> Result<Self, Self::Err> {
        if pem.contains("PRIVATE KEY-----") {
            return Err(ParsePublicKeyError::Private);
        }
        let der = decode_pem(pem).ok_or(ParsePublicKeyError::Malformed)?;
        match (der.strip_prefix(P256_HEADER), rsa_key(&der)) {
            (Some(point), _) if point.len() == P256_POINT_BYTES => Ok(Self::EcdsaP256(point.to_vec())),
            (_, Some(key)) => Ok(Self::Rsa(key.to_vec())),
            _ => Err(ParsePublicKeyError::Unsupported),
        }
    }
}

fn decode_pem(pem: &str) -> Option<Vec<u8>> {
    let body = pem
        .trim_start_matches('\u{feff}')
        .trim()
        .strip_prefix("-----BEGIN PUBLIC KEY-----")?
        .strip_suffix("-----END PUBLIC KEY-----")?;
    decode_wrapped(body)
}

/// Decodes base64 that may have line breaks, as in PEM and in the output of `base64`.
pub(crate) fn decode_wrapped(text: &str) -> Option<Vec<u8>> {
    STANDARD.decode(String::from_iter(text.split_whitespace())).ok()
}

fn rsa_key(der: &[u8]) -> Option<&[u8]> {
    let bit_string = long_value(0x30, der)?.strip_prefix(RSA_ALGORITHM)?;
    long_value(0x03, bit_string)?.strip_prefix(&[0])
}

/// The content of a DER value with a length of two bytes, which short RSA keys do not have.
fn long_value(tag: u8, der: &[u8]) -> Option<&[u8]> {
    let (length, content) = der.strip_prefix(&[tag, 0x82])?.split_first_chunk()?;
    (usize::from(u16::from_be_bytes(*length)) == content.len()).then_some(content)
}
