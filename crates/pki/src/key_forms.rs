//! Private keys in PKCS #8, and in the traditional forms of their algorithms.

use rcgen::KeyPair;
use rustls::pki_types::{PrivateKeyDer, pem::PemObject};
use yasna::{ASN1Result, Tag, models::ObjectIdentifier};

use crate::pem;

const RSA: &[u64] = &[1, 2, 840, 113_549, 1, 1, 1];
const EC: &[u64] = &[1, 2, 840, 10045, 2, 1];
const P256: &[u64] = &[1, 2, 840, 10045, 3, 1, 7];
const P384: &[u64] = &[1, 3, 132, 0, 34];

/// Reads the first key of a text in PEM, in any of the forms.
pub fn parse(text: &str) -> Option<KeyPair> {
    let key = PrivateKeyDer::from_pem_slice(text.as_bytes()).ok()?;
    let forms = match &key {
        PrivateKeyDer::Pkcs8(key) => vec![key.secret_pkcs8_der().to_vec()],
        PrivateKeyDer::Pkcs1(key) => vec![wrapped(RSA, None, key.secret_pkcs1_der())],
        PrivateKeyDer::Sec1(key) => {
            let of = |curve| wrapped(EC, Some(curve), key.secret_sec1_der());
            vec![of(P256), of(P384)]
        }
        _ => Vec::new(),
    };
    forms.into_iter().find_map(|der| KeyPair::try_from(der).ok())
}

/// The key as `RSA PRIVATE KEY` or `EC PRIVATE KEY`.
pub fn traditional(pair: &KeyPair) -> Option<String> {
    let Unwrapped {
        algorithm,
        curve,
        key,
    } = unwrapped(pair.serialized_der()).ok()?;
    match curve {
        None if algorithm == RSA => Some(pem::encode("RSA PRIVATE KEY", &key)),
        Some(curve) if algorithm == EC => {
            Some(pem::encode("EC PRIVATE KEY", &with_curve(&curve, &key).ok()?))
        }
        // Ed25519 has no form of its own.
        _ => None,
    }
}

/// PKCS #8 around the form of an algorithm (RFC 5208).
fn wrapped(algorithm: &[u64], curve: Option<&[u64]>, key: &[u8]) -> Vec<u8> {
    yasna::construct_der(|writer| {
        writer.write_sequence(|writer| {
            writer.next().write_u8(0);
            writer.next().write_sequence(|writer| {
                writer.next().write_oid(&ObjectIdentifier::from_slice(algorithm));
                match curve {
                    Some(curve) => writer.next().write_oid(&ObjectIdentifier::from_slice(curve)),
                    None => writer.next().write_null(),
                }
            });
            writer.next().write_bytes(key);
        });
    })
}

/// The content of a PKCS #8 document.
struct Unwrapped {
    algorithm: Vec<u64>,
    curve: Option<Vec<u64>>,
    /// In the form of its algorithm.
    key: Vec<u8>,
}

#[expect(
    clippy::redundant_closure_for_method_calls,
    reason = "the methods are for one lifetime each"
)]
fn unwrapped(der: &[u8]) -> ASN1Result<Unwrapped> {
    yasna::parse_ber(der, |reader| {
        reader.read_sequence(|reader| {
            reader.next().read_u8()?;
            let (algorithm, curve) = reader.next().read_sequence(|reader| {
                let algorithm = reader.next().read_oid()?;
                let curve = reader.read_optional(|reader| reader.read_oid())?;
                reader.read_optional(|reader| reader.read_null())?;
                Ok((algorithm, curve))
            })?;
            let key = reader.next().read_bytes()?;
            // A public key may follow.
            reader.read_optional(|reader| reader.read_der())?;
            Ok(Unwrapped {
                algorithm: algorithm.components().clone(),
                curve: curve.map(|curve| curve.components().clone()),
                key,
            })
        })
    })
}

/// An elliptic curve's key (RFC 5915) that names its curve, which it need not within PKCS #8.
#[expect(
    clippy::redundant_closure_for_method_calls,
    reason = "the methods are for one lifetime each"
)]
fn with_curve(curve: &[u64], key: &[u8]) -> ASN1Result<Vec<u8>> {
    let (secret, public) = yasna::parse_ber(key, |reader| {
        reader.read_sequence(|reader| {
            reader.next().read_u8()?;
            let secret = reader.next().read_bytes()?;
            reader.read_optional(|reader| reader.read_tagged(Tag::context(0), |reader| reader.read_oid()))?;
            let public = reader
                .next()
                .read_tagged(Tag::context(1), |reader| reader.read_der())?;
            Ok((secret, public))
        })
    })?;
    Ok(yasna::construct_der(|writer| {
        writer.write_sequence(|writer| {
            writer.next().write_u8(1);
            writer.next().write_bytes(&secret);
            let curve = ObjectIdentifier::from_slice(curve);
            writer
                .next()
                .write_tagged(Tag::context(0), |writer| writer.write_oid(&curve));
            writer
                .next()
                .write_tagged(Tag::context(1), |writer| writer.write_der(&public));
        });
    }))
}
