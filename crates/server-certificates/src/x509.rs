//! Parses X.509 certificates and their chains.

use rustls::pki_types::{CertificateDer, pem::PemObject};
use x509_parser::{certificate::X509Certificate, parse_x509_certificate};

use crate::Error;

/// The certificates in a text; at least one.
pub(crate) fn chain(text: &str) -> Result<Vec<CertificateDer<'static>>, Error> {
    let unreadable = |why: &dyn std::fmt::Display| Error::NoCertificate(why.to_string());
    let chain: Vec<_> = CertificateDer::pem_slice_iter(text.as_bytes())
        .collect::<Result<_, _>>()
        .map_err(|error| unreadable(&error))?;
    if chain.is_empty() {
        return Err(unreadable(&"it has no line `-----BEGIN CERTIFICATE-----`"));
    }
    Ok(chain)
}

pub(crate) fn parse<'a>(certificate: &'a CertificateDer<'_>) -> Result<X509Certificate<'a>, Error> {
    let parsed = parse_x509_certificate(certificate);
    let (_, parsed) = parsed.map_err(|error| Error::NoCertificate(error.to_string()))?;
    Ok(parsed)
}
