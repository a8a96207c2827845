//! Certificates of X.509 version 1, which the TLS library refuses. `openssl x509 -req` makes them before OpenSSL 3.2, and nginx
//! accepts them. They have no extensions, so signature, dates and revocation are all there is to check.

use rustls::{
    CertificateError, DigitallySignedStruct, Error,
    client::danger::HandshakeSignatureValid,
    pki_types::{CertificateDer, CertificateRevocationListDer},
};
use x509_parser::{certificate::X509Certificate, parse_x509_certificate, parse_x509_crl, x509::X509Version};

/// `None` for any other version.
pub(super) fn parse<'a>(der: &'a CertificateDer<'_>) -> Option<X509Certificate<'a>> {
    let (_, certificate) = parse_x509_certificate(der).ok()?;
    (certificate.version() == X509Version::V1).then_some(certificate)
}

/// Checks a certificate that one of the authorities has signed itself.
pub(super) fn verify(
    leaf: &X509Certificate<'_>,
    authorities: &[CertificateDer<'_>],
    revoked: &[CertificateRevocationListDer<'_>],
) -> Result<(), Error> {
    let mut authorities = authorities
        .iter()
        .filter_map(|der| parse_x509_certificate(der).ok());
    let is_signed = authorities.any(|(_, authority)| {
        authority.subject() == leaf.issuer() && leaf.verify_signature(Some(authority.public_key())).is_ok()
    });
    let is_revoked = |list: &CertificateRevocationListDer<'_>| {
        parse_x509_crl(list).ok().is_none_or(|(_, list)| {
            let mut entries = list.iter_revoked_certificates();
            list.issuer() == leaf.issuer() && entries.any(|entry| *entry.serial() == leaf.serial)
        })
    };
    let faults = [
        (!leaf.validity().is_valid(), CertificateError::Expired),
        (!is_signed, CertificateError::UnknownIssuer),
        (revoked.iter().any(is_revoked), CertificateError::Revoked),
    ];
    faults
        .into_iter()
        .find(|(has, _)| *has)
        .map_or(Ok(()), |(_, fault)| Err(fault.into()))
}

/// Checks that the client has the certificate's key.
pub(super) fn verify_handshake(
    leaf: &X509Certificate<'_>,
    message: &[u8],
    signed: &DigitallySignedStruct,
) -> Result<HandshakeSignatureValid, Error> {
    let schemes = skep_http::crypto_provider()
        .signature_verification_algorithms
        .mapping;
    let of_scheme = schemes.iter().filter(|(scheme, _)| *scheme == signed.scheme);
    let mut algorithms = of_scheme.flat_map(|(_, algorithms)| *algorithms);
    let key = &leaf.public_key().subject_public_key.data;
    algorithms
        .any(|algorithm| {
            algorithm
                .verify_signature(key, message, signed.signature())
                .is_ok()
        })
        .then(HandshakeSignatureValid::assertion)
        .ok_or_else(|| CertificateError::BadSignature.into())
}
