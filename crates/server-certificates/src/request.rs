//! The parameters of a certificate, from the spec of a `Certificate`.

use rcgen::{
    BasicConstraints, CertificateParams, DistinguishedName, DnType, DnValue,
    ExtendedKeyUsagePurpose as Extended, IsCa, KeyUsagePurpose as Usage, SanType,
};
use skep_api::CertificateSpec;

use crate::{Error, PrivateKey};

/// Key usages, by cert-manager's names.
const USAGES: [(&str, Usage); 10] = [
    ("signing", Usage::DigitalSignature),
    ("digital signature", Usage::DigitalSignature),
    ("content commitment", Usage::ContentCommitment),
    ("key encipherment", Usage::KeyEncipherment),
    ("key agreement", Usage::KeyAgreement),
    ("data encipherment", Usage::DataEncipherment),
    ("cert sign", Usage::KeyCertSign),
    ("crl sign", Usage::CrlSign),
    ("encipher only", Usage::EncipherOnly),
    ("decipher only", Usage::DecipherOnly),
];

/// A request (PKCS #10, DER) for a certificate with these names.
///
/// # Errors
/// If a name cannot be written into it.
pub fn csr(hosts: &[String], common_name: &str, key: &PrivateKey) -> Result<Vec<u8>, Error> {
    let mut params = CertificateParams::default();
    params.distinguished_name = DistinguishedName::new();
    if !common_name.is_empty() {
        params.distinguished_name.push(DnType::CommonName, common_name);
    }
    params.subject_alt_names = hosts.iter().map(|name| host(name)).collect::<Result<_, _>>()?;
    Ok(params.serialize_request(key.pair())?.der().to_vec())
}

/// All but validity and serial number.
pub(crate) fn params(spec: &CertificateSpec) -> Result<CertificateParams, Error> {
    let mut params = CertificateParams::default();
    params.distinguished_name = subject(spec)?;
    let mut names = Vec::new();
    for name in spec.dns_names.iter().chain(&spec.ip_addresses) {
        names.push(host(name)?);
    }
    for uri in &spec.uris {
        names.push(SanType::URI(uri.as_str().try_into().map_err(|_| unfit(uri))?));
    }
    for email in &spec.email_addresses {
        names.push(SanType::Rfc822Name(
            email.as_str().try_into().map_err(|_| unfit(email))?,
        ));
    }
    params.subject_alt_names = names;
    (params.key_usages, params.extended_key_usages) = usages(spec);
    if spec.is_ca {
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    }
    params.use_authority_key_identifier_extension = true;
    Ok(params)
}

fn host(name: &str) -> Result<SanType, Error> {
    match name.parse() {
        Ok(address) => Ok(SanType::IpAddress(address)),
        Err(_) => Ok(SanType::DnsName(name.try_into().map_err(|_| unfit(name))?)),
    }
}

fn unfit(name: &str) -> Error {
    Error::Name(name.to_owned())
}

fn subject(spec: &CertificateSpec) -> Result<DistinguishedName, Error> {
    let mut name = DistinguishedName::new();
    let subject = spec.subject.clone().unwrap_or_default();
    // Countries and serial numbers are of letters that everybody can print (RFC 5280).
    for (r#type, values) in [
        (DnType::CountryName, subject.countries),
        (
            DnType::CustomDnType(vec![2, 5, 4, 5]),
            vec![subject.serial_number],
        ),
    ] {
        for value in values.into_iter().filter(|value| !value.is_empty()) {
            let printable = value.as_str().try_into().map_err(|_| unfit(&value))?;
            name.push(r#type.clone(), DnValue::PrintableString(printable));
        }
    }
    for (r#type, values) in [
        (DnType::StateOrProvinceName, subject.provinces),
        (DnType::LocalityName, subject.localities),
        (DnType::CustomDnType(vec![2, 5, 4, 9]), subject.street_addresses),
        (DnType::CustomDnType(vec![2, 5, 4, 17]), subject.postal_codes),
        (DnType::OrganizationName, subject.organizations),
        (DnType::OrganizationalUnitName, subject.organizational_units),
        (DnType::CommonName, vec![spec.common_name.clone()]),
    ] {
        for value in values.into_iter().filter(|value| !value.is_empty()) {
            name.push(r#type.clone(), value);
        }
    }
    Ok(name)
}

/// Without a statement, servers and clients can use the key: macOS takes no server's certificate that does not say so.
fn usages(spec: &CertificateSpec) -> (Vec<Usage>, Vec<Extended>) {
    let mut own: Vec<Usage> = Vec::new();
    let mut extended = Vec::new();
    for text in &spec.usages {
        if let Some((_, usage)) = USAGES.iter().find(|(name, _)| name == text) {
            own.push(*usage);
        }
        extended.extend(extended_usage(text));
    }
    if spec.usages.is_empty() {
        own = vec![Usage::DigitalSignature, Usage::KeyEncipherment];
        if !spec.is_ca {
            extended = vec![Extended::ServerAuth, Extended::ClientAuth];
        }
    }
    if spec.is_ca {
        own.push(Usage::KeyCertSign);
    }
    (own, extended)
}

fn extended_usage(text: &str) -> Option<Extended> {
    let of_pkix = |number| Extended::Other(vec![1, 3, 6, 1, 5, 5, 7, 3, number]);
    Some(match text {
        "any" => Extended::Any,
        "server auth" => Extended::ServerAuth,
        "client auth" => Extended::ClientAuth,
        "code signing" => Extended::CodeSigning,
        "email protection" | "s/mime" => Extended::EmailProtection,
        "timestamping" => Extended::TimeStamping,
        "ocsp signing" => Extended::OcspSigning,
        "ipsec end system" => of_pkix(5),
        "ipsec tunnel" => of_pkix(6),
        "ipsec user" => of_pkix(7),
        "microsoft sgc" => Extended::Other(vec![1, 3, 6, 1, 4, 1, 311, 10, 3, 3]),
        "netscape sgc" => Extended::Other(vec![2, 16, 840, 1, 113_730, 4, 1]),
        _ => return None,
    })
}
