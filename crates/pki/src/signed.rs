//! Signed messages between the machines of a cluster that have no connection, such as datagrams.

use ring::signature::{ECDSA_P256_SHA256_ASN1, UnparsedPublicKey};
use rustls::pki_types::CertificateDer;
use skep_api::Time;

use crate::{Certificate, Identity, Tls, TrustError};

/// Domain separation: distinguishes these signatures from all others made with the key.
const PURPOSE: &[u8] = b"skep message 1\n";

impl Tls {
    /// Signs a message of at most 64 KiB; the result contains it, and this machine's certificate. `None` before the machine
    /// has one.
    pub fn sign(&self, message: &[u8]) -> Option<Vec<u8>> {
        self.with_credentials(|credentials| {
            let mut signed = Vec::new();
            for part in [message, credentials.certificate().der()] {
                signed.extend(u16::try_from(part.len()).ok()?.to_be_bytes());
                signed.extend(part);
            }
            signed.extend(credentials.key().sign(&[PURPOSE, message].concat()));
            Some(signed)
        })?
    }

    /// The message in the result of [`Self::sign`] on another machine, and whose it is.
    ///
    /// # Errors
    /// If no machine of this cluster has signed it, or its certificate has expired.
    pub fn verify(&self, signed: &[u8], now: Time) -> Result<(Identity, Vec<u8>), TrustError> {
        let refused = |why: &str| TrustError::NotAccepted(why.to_owned());
        let incomplete = || refused("it is incomplete");
        let (message, rest) = part(signed).ok_or_else(incomplete)?;
        let (certificate, signature) = part(rest).ok_or_else(incomplete)?;
        let certificate = Certificate::from_der(CertificateDer::from(certificate.to_vec()))?;
        // A certificate from the future is accepted, as in handshakes: this clock may be unset.
        if now > certificate.validity.not_after {
            return Err(refused("its certificate has expired"));
        }
        if !self.trusts(&certificate) {
            return Err(refused("no CA of this cluster has issued its certificate"));
        }
        let key = UnparsedPublicKey::new(&ECDSA_P256_SHA256_ASN1, certificate.public_key());
        if key.verify(&[PURPOSE, message].concat(), signature).is_err() {
            return Err(refused("it is not signed by the key of its certificate"));
        }
        let identity = certificate
            .identity
            .ok_or_else(|| refused("its certificate names nobody"))?;
        Ok((identity, message.to_vec()))
    }
}

/// A part with its length before it, and the rest.
fn part(bytes: &[u8]) -> Option<(&[u8], &[u8])> {
    let (length, rest) = bytes.split_first_chunk()?;
    rest.split_at_checked(u16::from_be_bytes(*length).into())
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::{Ca, Credentials, KeyPairFile, Validity};

    fn now() -> Time {
        Time::from_secs(1_000_000)
    }

    fn node(ca: &Ca, name: &str) -> Tls {
        let key = KeyPairFile::generate();
        let identity = Identity::Node {
            name: name.to_owned(),
        };
        let validity = Validity::from(now(), Duration::from_secs(3600));
        let certificate = ca.issue(&key.csr(), &identity, &[], validity).unwrap();
        Tls::new(Credentials::new(key, &certificate, ca.bundle()).unwrap()).unwrap()
    }

    #[test]
    fn a_message_is_known_to_be_of_its_sender() {
        let ca = Ca::create(now());
        let other = Ca::create(now());
        let a = node(&ca, "a");
        let b = node(&ca, "b");
        let foreign = node(&other, "a");
        let signed = a.sign(b"hello").unwrap();
        let (sender, message) = b.verify(&signed, now()).unwrap();
        assert_eq!(
            (sender.to_string(), &message[..]),
            ("node a".to_owned(), &b"hello"[..])
        );
        assert!(b.verify(&signed, Time::from_secs(0)).is_ok());
        assert!(foreign.verify(&signed, now()).is_err());
        assert!(b.verify(&signed, now().plus(Duration::from_secs(7200))).is_err());
        for index in (0..7).chain(signed.len() - 8..signed.len()) {
            let mut forged = signed.clone();
            forged[index] ^= 1;
            assert!(b.verify(&forged, now()).is_err(), "byte {index}");
            assert!(b.verify(&signed[..index], now()).is_err(), "{index} bytes");
        }
        assert!(Tls::default().sign(b"hello").is_none());
    }
}
