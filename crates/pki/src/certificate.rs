//! Parsed certificates.

use std::net::IpAddr;

use rustls::pki_types::{CertificateDer, CertificateSigningRequestDer, pem::PemObject};
use skep_api::Time;
use x509_parser::{
    certificate::X509Certificate, certification_request::X509CertificationRequest, extensions::GeneralName,
    parse_x509_certificate, prelude::FromDer, x509::X509Name,
};

use crate::{Identity, TrustError, Validity, identity::Subject, issue_time};

/// A parsed leaf certificate.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Certificate {
    /// The identity in its subject; `None` if it is not an identity of a cluster.
    pub identity: Option<Identity>,
    /// Validity period.
    pub validity: Validity,
    /// When it was issued, by the clock of its issuer.
    pub issued: Time,
    /// Serial number in hexadecimal.
    pub serial: String,
    der: CertificateDer<'static>,
}

impl Certificate {
    /// Parses a certificate in DER.
    ///
    /// # Errors
    /// If it is not an X.509 certificate.
    pub fn from_der(der: CertificateDer<'static>) -> Result<Self, TrustError> {
        let parsed = parse(&der)?;
        let identity = identity_in(&parsed);
        let validity = validity_of(&parsed);
        let issued = issue_time::stated_in(&parsed).unwrap_or_else(|| validity.issued());
        let serial = format!("{:x}", parsed.tbs_certificate.serial);
        drop(parsed);
        Ok(Self {
            identity,
            validity,
            issued,
            serial,
            der,
        })
    }

    /// Parses the first certificate in a PEM text.
    ///
    /// # Errors
    /// If there is none that can be parsed.
    pub fn from_pem(pem: &str) -> Result<Self, TrustError> {
        let der = CertificateDer::from_pem_slice(pem.as_bytes())
            .map_err(|error| TrustError::unreadable("the certificate", error))?;
        Self::from_der(der)
    }

    /// The certificate in DER.
    pub fn der(&self) -> &CertificateDer<'static> {
        &self.der
    }

    /// True if this CA has signed the certificate.
    pub fn is_signed_by(&self, ca: &CertificateDer<'_>) -> bool {
        let (Ok(leaf), Ok(ca)) = (parse(&self.der), parse(ca)) else {
            return false;
        };
        leaf.verify_signature(Some(ca.public_key())).is_ok()
    }

    /// True if the certificate is valid for all of these host names and IP addresses.
    pub fn covers(&self, names: &[String]) -> bool {
        let Ok(parsed) = parse(&self.der) else {
            return false;
        };
        let listed = parsed.subject_alternative_name().ok().flatten();
        let listed = listed.map_or(&[][..], |listed| &listed.value.general_names);
        names.iter().all(|name| {
            let address = name.parse().ok().map(|address| match address {
                IpAddr::V4(address) => address.octets().to_vec(),
                IpAddr::V6(address) => address.octets().to_vec(),
            });
            listed.iter().any(|listed| match listed {
                GeneralName::DNSName(listed) => listed.eq_ignore_ascii_case(name),
                GeneralName::IPAddress(listed) => address.as_deref() == Some(*listed),
                _ => false,
            })
        })
    }

    /// The public key: an uncompressed P-256 point.
    pub fn public_key(&self) -> Vec<u8> {
        parse(&self.der).map_or_else(
            |_| Vec::new(),
            |parsed| parsed.public_key().subject_public_key.data.to_vec(),
        )
    }
}

/// The identity of the first certificate. The chain is not verified.
pub fn identity_of(certificates: &[CertificateDer<'_>]) -> Option<Identity> {
    identity_in(&parse(certificates.first()?).ok()?)
}

/// The identity that a CSR in PEM asks for. Its signature is not verified.
pub fn identity_of_csr(csr_pem: &str) -> Option<Identity> {
    let der = CertificateSigningRequestDer::from_pem_slice(csr_pem.as_bytes()).ok()?;
    let (_, request) = X509CertificationRequest::from_der(&der).ok()?;
    Identity::from_subject(&subject_of(&request.certification_request_info.subject)?)
}

pub(crate) fn parse<'a>(der: &'a CertificateDer<'_>) -> Result<X509Certificate<'a>, TrustError> {
    parse_x509_certificate(der)
        .map(|(_, certificate)| certificate)
        .map_err(|error| TrustError::unreadable("the certificate", error))
}

pub(crate) fn validity_of(certificate: &X509Certificate<'_>) -> Validity {
    let validity = certificate.validity();
    Validity {
        not_before: Time::from_secs(validity.not_before.timestamp()),
        not_after: Time::from_secs(validity.not_after.timestamp()),
    }
}

fn identity_in(certificate: &X509Certificate<'_>) -> Option<Identity> {
    Identity::from_subject(&subject_of(certificate.subject())?)
}

/// The relevant parts of the subject; `None` if one of them is repeated, or is not text.
fn subject_of(name: &X509Name<'_>) -> Option<Subject> {
    let mut names = name.iter_common_name();
    let common_name = names.next()?.as_str().ok()?.to_owned();
    if names.next().is_some() {
        return None;
    }
    let organizations = name
        .iter_organization()
        .map(|value| value.as_str().map(str::to_owned));
    let unit = name.iter_organizational_unit().next();
    Some(Subject {
        organizations: organizations.collect::<Result<_, _>>().ok()?,
        unit: unit.map_or(Some(""), |value| value.as_str().ok())?.to_owned(),
        common_name,
    })
}
