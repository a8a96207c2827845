//! Parses the certificate in a secret.

use std::{collections::BTreeSet, net::IpAddr};

use skep_api::{PrivateKeyAlgorithm, Secret, Time};
use skep_controllers::certificates::Content;
use x509_parser::{certificate::X509Certificate, extensions::GeneralName, public_key::PublicKey};

use crate::{
    Authority, CERTIFICATE, Error, KEY, PrivateKey, entry,
    x509::{chain, parse},
};

/// Reads the certificate in a secret and compares it with its key, and with the CA of its issuer if that has one.
///
/// # Errors
/// If the certificate or the key is unusable.
pub fn read(secret: &Secret, ca: Option<&Authority>) -> Result<Content, Error> {
    let key = PrivateKey::from_pem(&entry(secret, KEY)?)?;
    let chain = chain(&entry(secret, CERTIFICATE)?)?;
    let certificate = parse(&chain[0])?;
    if !key.is_of(&certificate.public_key().subject_public_key.data) {
        return Err(Error::OtherKey);
    }
    let is_of = |ca: &Authority| {
        certificate
            .verify_signature(Some(ca.certificate().public_key()))
            .is_ok()
    };
    let common_name = certificate.subject().iter_common_name().next();
    let common_name = common_name.and_then(|name| name.as_str().ok());
    Ok(Content {
        common_name: common_name.unwrap_or_default().to_owned(),
        names: names(&certificate),
        is_ca: certificate.is_ca(),
        key: kind(&certificate),
        not_before: Time::from_secs(certificate.validity().not_before.timestamp()),
        not_after: Time::from_secs(certificate.validity().not_after.timestamp()),
        is_of_issuer: ca.is_none_or(is_of),
        ..Content::default()
    })
}

fn names(certificate: &X509Certificate<'_>) -> BTreeSet<String> {
    let listed = certificate.subject_alternative_name().ok().flatten();
    let listed = listed.map_or(&[][..], |listed| &listed.value.general_names);
    let text = |name: &GeneralName<'_>| match name {
        GeneralName::DNSName(name) | GeneralName::URI(name) | GeneralName::RFC822Name(name) => {
            Some((*name).to_owned())
        }
        GeneralName::IPAddress(bytes) => address(bytes).map(|address| address.to_string()),
        _ => None,
    };
    listed.iter().filter_map(text).collect()
}

fn address(bytes: &[u8]) -> Option<IpAddr> {
    let v4 = <[u8; 4]>::try_from(bytes).map(IpAddr::from);
    v4.or_else(|_| <[u8; 16]>::try_from(bytes).map(IpAddr::from)).ok()
}

fn kind(certificate: &X509Certificate<'_>) -> (PrivateKeyAlgorithm, i32) {
    match certificate.public_key().parsed() {
        Ok(PublicKey::RSA(key)) => (
            PrivateKeyAlgorithm::RSA,
            i32::try_from(key.key_size()).unwrap_or(i32::MAX),
        ),
        Ok(PublicKey::EC(point)) => (
            PrivateKeyAlgorithm::ECDSA,
            i32::try_from(point.key_size()).unwrap_or(i32::MAX),
        ),
        // A private key has been read that fits: there is no other algorithm.
        _ => (PrivateKeyAlgorithm::Ed25519, 256),
    }
}
