//! The cluster's certificate authority.

use std::time::Duration;

use rcgen::{
    BasicConstraints, CertificateParams, CertificateSigningRequestParams, DistinguishedName, DnType,
    ExtendedKeyUsagePurpose, IsCa, Issuer, KeyUsagePurpose, PublicKeyData, SanType, SerialNumber,
};
use rustls::pki_types::{CertificateDer, pem::PemObject};
use skep_api::{Time, mtls::SpiffeId};
use time::OffsetDateTime;
use zeroize::Zeroizing;

use crate::{
    Bundle, CaHash, Identity, KeyPairFile, TrustError, Validity,
    certificate::{parse, validity_of},
    issue_time, pem, random,
};

/// Kubernetes backdates the certificate of a signing request by this much.
const REQUESTED_BACKDATING_MILLIS: i64 = 5 * 60 * 1000;

/// Validity of a CA.
const CA_LIFETIME: Duration = Duration::from_secs(10 * 365 * 24 * 3600);

/// The most cross-certificates to earlier CAs that accompany a certificate.
const LINKS_MAX: usize = 4;

/// The most names and addresses in a certificate.
const NAMES_MAX: usize = 32;

/// The cluster's certificate authority: its certificate, its key, and cross-certificates from earlier CAs.
#[derive(Debug)]
pub struct Ca {
    certificate: CertificateDer<'static>,
    validity: Validity,
    /// Cross-certificates: for this CA's key and its predecessors' keys, each signed by the CA before. They build a path
    /// from every earlier CA to this one.
    links: Vec<CertificateDer<'static>>,
    key: KeyPairFile,
}

impl Ca {
    /// The common name of the front proxy. It is no [`Identity`], so nobody else is issued it, and it opens nothing here.
    pub const FRONT_PROXY: &str = "server:front-proxy";

    /// A new CA, valid for ten years.
    pub fn create(now: Time) -> Self {
        let key = KeyPairFile::generate();
        let params = ca_params(now);
        let made = params
            .self_signed(key.pair())
            .expect("the parameters of a CA are right");
        Self {
            certificate: made.der().clone(),
            validity: Validity::from(now, CA_LIFETIME),
            links: Vec::new(),
            key,
        }
    }

    /// A new CA for rotation: certificates that it issues are also trusted by clients that know only this one.
    ///
    /// # Errors
    /// If this CA's own certificate cannot be parsed.
    pub fn successor(&self, now: Time) -> Result<Self, TrustError> {
        let key = KeyPairFile::generate();
        let params = ca_params(now);
        let broken = |error| TrustError::unreadable("the CA", error);
        let made = params.self_signed(key.pair()).map_err(broken)?;
        let mut linked = params;
        linked.serial_number = Some(serial());
        linked.not_after = instant(
            self.validity
                .not_after
                .min(Validity::from(now, CA_LIFETIME).not_after),
        );
        let link = linked.signed_by(key.pair(), &self.issuer()?).map_err(broken)?;
        let mut links = vec![link.der().clone()];
        links.extend(self.links.iter().take(LINKS_MAX - 1).cloned());
        Ok(Self {
            certificate: made.der().clone(),
            validity: Validity::from(now, CA_LIFETIME),
            links,
            key,
        })
    }

    /// Parses a CA: its certificate, followed by the cross-certificates, and its key.
    ///
    /// # Errors
    /// If a part cannot be parsed, or the key does not match the certificate.
    pub fn from_pem(certificates: &str, key: &str) -> Result<Self, TrustError> {
        let unreadable = |why: &dyn std::fmt::Display| TrustError::unreadable("the CA", why);
        let mut all: Vec<_> = CertificateDer::pem_slice_iter(certificates.as_bytes())
            .collect::<Result<_, _>>()
            .map_err(|error| unreadable(&error))?;
        if all.is_empty() {
            return Err(unreadable(&"there is no certificate"));
        }
        let certificate = all.remove(0);
        let key = KeyPairFile::from_pem(key)?;
        let (validity, public_key) = {
            let parsed = parse(&certificate)?;
            let public_key = parsed.public_key().subject_public_key.data.to_vec();
            (validity_of(&parsed), public_key)
        };
        if public_key != key.pair().der_bytes() {
            return Err(unreadable(&"the key is not this certificate's"));
        }
        Ok(Self {
            certificate,
            validity,
            links: all,
            key,
        })
    }

    /// The certificate and the cross-certificates in PEM, as [`Ca::from_pem`] reads them.
    pub fn certificates_pem(&self) -> String {
        pem::certificate(&self.certificate) + &self.links_pem()
    }

    /// The private key in PEM.
    pub fn key_pem(&self) -> Zeroizing<String> {
        self.key.pem()
    }

    /// The CA's own certificate.
    pub fn certificate(&self) -> &CertificateDer<'static> {
        &self.certificate
    }

    /// The hash that join tokens pin.
    pub fn hash(&self) -> CaHash {
        CaHash::of(&self.certificate)
    }

    /// The CA's validity period.
    pub fn validity(&self) -> Validity {
        self.validity
    }

    /// A bundle that trusts only this CA.
    pub fn bundle(&self) -> Bundle {
        Bundle::new(vec![self.certificate.clone()])
    }

    /// Issues a certificate for the key of a CSR; returns it with the cross-certificates, in PEM.
    ///
    /// Identity and subject alternative names (DNS names and IP addresses, for servers) come from the caller; only the key
    /// is taken from the CSR. The certificate does not outlive the CA.
    ///
    /// # Errors
    /// If the CSR cannot be parsed or its signature is wrong, or a name is not valid in a certificate.
    pub fn issue(
        &self,
        csr_pem: &str,
        identity: &Identity,
        names: &[String],
        validity: Validity,
    ) -> Result<String, TrustError> {
        if let Some(problem) = identity.problem() {
            return Err(TrustError::Refused(problem));
        }
        self.sign(csr_pem, leaf_params(identity, names)?, validity)
    }

    /// As [`Ca::issue`], for a CertificateSigningRequest: backdated by five minutes only. Servers before format 20 would misjudge
    /// when it was issued, and so miss its revocation.
    ///
    /// # Errors
    /// As [`Ca::issue`].
    pub fn issue_requested(
        &self,
        csr_pem: &str,
        user: &Identity,
        validity: Validity,
    ) -> Result<String, TrustError> {
        if let Some(problem) = user.problem() {
            return Err(TrustError::Refused(problem));
        }
        let issued = validity.issued();
        let mut params = leaf_params(user, &[])?;
        params.custom_extensions.push(issue_time::extension(issued));
        let not_before = Time::from_millis(issued.as_millis() - REQUESTED_BACKDATING_MILLIS);
        self.sign(
            csr_pem,
            params,
            Validity {
                not_before,
                ..validity
            },
        )
    }

    /// As [`Ca::issue`], for mutual TLS between workloads. The certificate has neither a common name nor a host name, so it is no
    /// [`Identity`], and no client takes it for a server's.
    ///
    /// # Errors
    /// If the CSR cannot be parsed or its signature is wrong.
    pub fn issue_workload(
        &self,
        csr_pem: &str,
        id: &SpiffeId,
        validity: Validity,
    ) -> Result<String, TrustError> {
        self.sign(csr_pem, workload_params(id)?, validity)
    }

    /// As [`Ca::issue`], for the requests that a server passes on to extension servers in the name of its clients.
    ///
    /// # Errors
    /// If the CSR cannot be parsed or its signature is wrong.
    pub fn issue_front_proxy(&self, csr_pem: &str, validity: Validity) -> Result<String, TrustError> {
        let name = Identity::User {
            name: Self::FRONT_PROXY.to_owned(),
            groups: Vec::new(),
        };
        self.sign(csr_pem, leaf_params(&name, &[])?, validity)
    }

    fn sign(
        &self,
        csr_pem: &str,
        params: CertificateParams,
        validity: Validity,
    ) -> Result<String, TrustError> {
        let mut request = read_csr(csr_pem)?;
        request.params = params;
        request.params.not_before = instant(validity.not_before);
        request.params.not_after = instant(validity.not_after.min(self.validity.not_after));
        let issued = request
            .signed_by(&self.issuer()?)
            .map_err(|error| TrustError::Refused(error.to_string()))?;
        Ok(pem::certificate(issued.der()) + &self.links_pem())
    }

    /// Signs a JSON Web Token (ES256). The input is base64, so the signature can never be that of a certificate.
    pub fn sign_token(&self, input: &[u8]) -> Vec<u8> {
        self.key.sign_fixed(input)
    }

    /// The key that verifies tokens: an uncompressed point of P-256.
    pub fn public_key(&self) -> &[u8] {
        self.key.pair().der_bytes()
    }

    fn links_pem(&self) -> String {
        self.links.iter().map(|link| pem::certificate(link)).collect()
    }

    fn issuer(&self) -> Result<Issuer<'static, &rcgen::KeyPair>, TrustError> {
        Issuer::from_ca_cert_der(&self.certificate, self.key.pair())
            .map_err(|error| TrustError::unreadable("the CA", error))
    }
}

/// The public key of a CSR, whose signature is verified.
///
/// # Errors
/// If the CSR cannot be parsed or its signature is wrong.
pub fn key_of_csr(csr_pem: &str) -> Result<Vec<u8>, TrustError> {
    Ok(read_csr(csr_pem)?.public_key.der_bytes().to_vec())
}

fn read_csr(csr_pem: &str) -> Result<CertificateSigningRequestParams, TrustError> {
    CertificateSigningRequestParams::from_pem(csr_pem)
        .map_err(|error| TrustError::unreadable("the CSR", error))
}

fn ca_params(now: Time) -> CertificateParams {
    let validity = Validity::from(now, CA_LIFETIME);
    let serial = serial();
    let mut params = CertificateParams::default();
    params.distinguished_name = DistinguishedName::new();
    // Each CA has a unique name: chains are built by name.
    let tag: String = serial
        .to_bytes()
        .iter()
        .take(6)
        .map(|byte| format!("{byte:02x}"))
        .collect();
    params.distinguished_name.push(DnType::OrganizationName, "skep");
    params
        .distinguished_name
        .push(DnType::CommonName, format!("skep CA {tag}"));
    params.not_before = instant(validity.not_before);
    params.not_after = instant(validity.not_after);
    params.serial_number = Some(serial);
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
    params
}

fn leaf_params(identity: &Identity, names: &[String]) -> Result<CertificateParams, TrustError> {
    let subject = identity.subject();
    let mut params = CertificateParams::default();
    params.distinguished_name = DistinguishedName::new();
    for organization in subject.organizations.into_iter().filter(|name| !name.is_empty()) {
        params
            .distinguished_name
            .push(DnType::OrganizationName, organization);
    }
    if !subject.unit.is_empty() {
        params
            .distinguished_name
            .push(DnType::OrganizationalUnitName, subject.unit);
    }
    params
        .distinguished_name
        .push(DnType::CommonName, subject.common_name);
    params.serial_number = Some(serial());
    params.use_authority_key_identifier_extension = true;
    params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
    params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ClientAuth];
    if matches!(identity, Identity::Server { .. }) {
        params
            .extended_key_usages
            .push(ExtendedKeyUsagePurpose::ServerAuth);
        params.subject_alt_names = alternative_names(names)?;
    }
    Ok(params)
}

fn workload_params(id: &SpiffeId) -> Result<CertificateParams, TrustError> {
    let uri = id.to_string().try_into();
    let uri = uri.map_err(|error| TrustError::Refused(format!("`{id}` is no URI: {error}")))?;
    let mut params = CertificateParams::default();
    params.distinguished_name = DistinguishedName::new();
    params
        .distinguished_name
        .push(DnType::OrganizationName, "skep:workloads");
    params.subject_alt_names = vec![SanType::URI(uri)];
    params.serial_number = Some(serial());
    params.use_authority_key_identifier_extension = true;
    params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
    params.extended_key_usages = vec![
        ExtendedKeyUsagePurpose::ClientAuth,
        ExtendedKeyUsagePurpose::ServerAuth,
    ];
    Ok(params)
}

fn alternative_names(names: &[String]) -> Result<Vec<SanType>, TrustError> {
    if names.len() > NAMES_MAX {
        return Err(TrustError::Refused(format!(
            "a certificate may have {NAMES_MAX} names"
        )));
    }
    let read = |name: &String| match name.parse() {
        Ok(address) => Ok(SanType::IpAddress(address)),
        Err(_) => name
            .as_str()
            .try_into()
            .map(SanType::DnsName)
            .map_err(|error| TrustError::Refused(format!("`{name}` is no name of a host: {error}"))),
    };
    names.iter().map(read).collect()
}

fn serial() -> SerialNumber {
    let mut bytes = random::bytes::<16>();
    // A positive number without leading zeros, as RFC 5280 requires.
    bytes[0] = (bytes[0] & 0x7f) | 0x40;
    SerialNumber::from_slice(&bytes)
}

fn instant(time: Time) -> OffsetDateTime {
    OffsetDateTime::from_unix_timestamp(time.as_millis().div_euclid(1000))
        .expect("the times of documents are within those of certificates")
}
