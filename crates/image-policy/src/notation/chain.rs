//! [`Chain`]: the certificates of a signature, under the Notary Project's requirements for code signing.

use skep_api::{NotationTrust, Time};
use x509_parser::{certificate::X509Certificate, extensions::KeyUsage, parse_x509_certificate};

use super::{NotationError, algorithm::has_issued};

const CERTIFICATES_MAX: usize = 8;
const SUBJECT_CHARS_MAX: usize = 200;

/// The bits of `digitalSignature` and `nonRepudiation`.
const SIGNING_USAGES: u16 = 0b11;

/// From the signer to a root; never empty.
pub(super) struct Chain<'a>(Vec<X509Certificate<'a>>);

impl<'a> Chain<'a> {
    /// Checks that each certificate is issued by the next, and is fit for its position.
    pub(super) fn verified(ders: &'a [Vec<u8>]) -> Result<Self, NotationError> {
        let certificates = ders
            .iter()
            .map(|der| Some(parse_x509_certificate(der).ok()?.1))
            .collect::<Option<Vec<_>>>()
            .filter(|list| (1..=CERTIFICATES_MAX).contains(&list.len()))
            .ok_or(NotationError::Damaged)?;
        for (position, certificate) in certificates.iter().enumerate() {
            let unfit = |problem| NotationError::Certificate(subject(certificate), problem);
            let issuer = certificates.get(position + 1).unwrap_or(certificate);
            if certificate.issuer().as_raw() != issuer.subject().as_raw() || !has_issued(issuer, certificate)
            {
                return Err(unfit("has no valid signature of its issuer"));
            }
            match position {
                0 => check_signer(certificate),
                _ => check_ca(certificate, position - 1),
            }
            .map_err(unfit)?;
        }
        Ok(Self(certificates))
    }

    pub(super) fn leaf(&self) -> &X509Certificate<'a> {
        &self.0[0]
    }

    /// An identity matches if the signer's subject has each of its attributes, exactly once.
    pub(super) fn check_identity(&self, identities: &[String]) -> Result<(), NotationError> {
        let has = |oid: &str, value: &str| {
            let attributes = self.leaf().subject().iter_attributes();
            let named = attributes.filter(|one| one.attr_type().to_id_string() == oid);
            named.map(|one| one.as_str().ok()).eq([Some(value)])
        };
        let mut required = identities
            .iter()
            .filter_map(|identity| NotationTrust::required_subject(identity).ok());
        if required.any(|attributes| attributes.iter().all(|(oid, value)| has(oid, value))) {
            return Ok(());
        }
        Err(NotationError::OtherIdentity(subject(self.leaf())))
    }

    /// Each certificate has to be valid at some time from `at` to `now`: a pod may be older than the certificate of its image.
    pub(super) fn check_validity(&self, at: Time, now: Time) -> Result<(), NotationError> {
        for certificate in &self.0 {
            let start = Time::from_secs(certificate.validity().not_before.timestamp());
            let end = Time::from_secs(certificate.validity().not_after.timestamp());
            if end < at || at.max(now) < start {
                return Err(NotationError::OutOfDate(subject(certificate), start, end));
            }
        }
        Ok(())
    }
}

/// A CA that also issues certificates for TLS must not make their holders signers.
fn check_signer(certificate: &X509Certificate<'_>) -> Result<(), &'static str> {
    let usage = key_usage(certificate)?;
    let extended = certificate
        .extended_key_usage()
        .map_err(|_| "has a damaged extendedKeyUsage")?;
    let has_other_purpose = extended.map(|extension| extension.value).is_some_and(|usage| {
        usage.server_auth
            || usage.client_auth
            || usage.email_protection
            || usage.time_stamping
            || usage.ocsp_signing
    });
    if certificate.is_ca()
        || has_other_purpose
        || !usage.digital_signature()
        || usage.flags & !SIGNING_USAGES != 0
    {
        return Err("is not for code signing alone");
    }
    Ok(())
}

fn check_ca(certificate: &X509Certificate<'_>, cas_below: usize) -> Result<(), &'static str> {
    if !certificate.is_ca() || !key_usage(certificate)?.key_cert_sign() {
        return Err("may not issue certificates");
    }
    let constraints = certificate.basic_constraints().ok().flatten();
    match constraints.and_then(|extension| extension.value.path_len_constraint) {
        Some(limit) if (limit as usize) < cas_below => Err("allows fewer CAs below it"),
        _ => Ok(()),
    }
}

fn key_usage<'a>(certificate: &'a X509Certificate<'_>) -> Result<&'a KeyUsage, &'static str> {
    match certificate.key_usage() {
        Ok(Some(extension)) if extension.critical => Ok(extension.value),
        _ => Err("has no critical keyUsage"),
    }
}

fn subject(certificate: &X509Certificate<'_>) -> String {
    certificate
        .subject()
        .to_string()
        .chars()
        .take(SUBJECT_CHARS_MAX)
        .collect()
}
