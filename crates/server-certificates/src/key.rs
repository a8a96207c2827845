//! Private keys, in the forms that programs write them in.

use std::fmt;

use rand::rngs::SysRng;
use rcgen::{KeyPair, PKCS_ECDSA_P256_SHA256, PKCS_ECDSA_P384_SHA384, PKCS_ED25519, PublicKeyData};
use rsa::pkcs8::EncodePrivateKey;
use rustls::pki_types::{PrivateKeyDer, PrivatePkcs8KeyDer, pem::PemObject};
use skep_api::{PrivateKeyAlgorithm, PrivateKeyEncoding};
use yasna::{ASN1Result, Tag, models::ObjectIdentifier};

use crate::{Error, pem};

const RSA: &[u64] = &[1, 2, 840, 113_549, 1, 1, 1];
const EC: &[u64] = &[1, 2, 840, 10045, 2, 1];
const P256: &[u64] = &[1, 2, 840, 10045, 3, 1, 7];
const P384: &[u64] = &[1, 3, 132, 0, 34];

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
        let key = PrivateKeyDer::from_pem_slice(text.as_bytes()).map_err(|_| Error::NoKey)?;
        let forms = match &key {
            PrivateKeyDer::Pkcs8(key) => vec![key.secret_pkcs8_der().to_vec()],
            PrivateKeyDer::Pkcs1(key) => vec![wrapped(RSA, None, key.secret_pkcs1_der())],
            PrivateKeyDer::Sec1(key) => {
                let of = |curve| wrapped(EC, Some(curve), key.secret_sec1_der());
                vec![of(P256), of(P384)]
            }
            _ => Vec::new(),
        };
        let mut read = forms.into_iter().filter_map(|der| KeyPair::try_from(der).ok());
        read.next().map(Self).ok_or(Error::NoKey)
    }

    /// The key in PEM.
    pub fn pem(&self, encoding: PrivateKeyEncoding) -> String {
        let own_form = || {
            let Unwrapped {
                algorithm,
                curve,
                key,
            } = unwrapped(self.0.serialized_der()).ok()?;
            match curve {
                None if algorithm == RSA => Some(pem::encode("RSA PRIVATE KEY", &key)),
                Some(curve) if algorithm == EC => {
                    Some(pem::encode("EC PRIVATE KEY", &with_curve(&curve, &key).ok()?))
                }
                // Ed25519 has no form of its own.
                _ => None,
            }
        };
        let own_form = (encoding == PrivateKeyEncoding::PKCS1).then(own_form).flatten();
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
