//! Client certificates (`auth-tls-*`). As in nginx, the handshake takes any certificate whose key the client has; each request is
//! then checked against the authorities of its host, so that a refusal is a response with a reason.

mod version_1;

use std::sync::Arc;

use base64::{Engine as _, prelude::BASE64_STANDARD};
use rustls::{
    CertificateError, DigitallySignedStruct, DistinguishedName, Error, RootCertStore, SignatureScheme,
    client::danger::HandshakeSignatureValid,
    pki_types::{CertificateDer, CertificateRevocationListDer, UnixTime, pem::PemObject},
    server::{
        WebPkiClientVerifier,
        danger::{ClientCertVerified, ClientCertVerifier},
    },
};
use skep_api::Secret;
use x509_parser::{
    objects::{oid_registry, oid2abbrev},
    x509::{AttributeTypeAndValue, X509Name},
};

/// The authorities of a secret.
#[derive(Debug)]
pub(crate) struct Authorities {
    verifier: Arc<dyn ClientCertVerifier>,
    certificates: Vec<CertificateDer<'static>>,
    revoked: Vec<CertificateRevocationListDer<'static>>,
}

/// The result of verifying a client certificate, with its names for the request headers.
#[derive(Debug)]
pub(crate) struct Verification {
    pub(crate) result: Result<(), Error>,
    /// Names as RFC 2253 writes them.
    pub(crate) subject: String,
    pub(crate) issuer: String,
    pub(crate) pem: String,
}

impl Authorities {
    /// Reads `ca.crt`, and `ca.crl` if there is one.
    ///
    /// # Errors
    /// The authorities are unusable.
    pub(crate) fn read(secret: &Secret) -> Result<Self, String> {
        let [certificates, lists] = Secret::AUTHORITY_KEYS.map(|key| {
            let value = secret
                .data
                .get(key)
                .and_then(|value| BASE64_STANDARD.decode(value).ok());
            value.unwrap_or_default()
        });
        Self::of_pem(&certificates, &lists)
    }

    /// As [`Self::read`], from the two texts.
    pub(crate) fn of_pem(certificates: &[u8], lists: &[u8]) -> Result<Self, String> {
        let mut roots = RootCertStore::empty();
        let certificates = Vec::from_iter(CertificateDer::pem_slice_iter(certificates).flatten());
        roots.add_parsable_certificates(certificates.clone());
        if roots.is_empty() {
            return Err("`ca.crt` holds no certificate in PEM".to_owned());
        }
        let revoked: Result<Vec<_>, _> = CertificateRevocationListDer::pem_slice_iter(lists).collect();
        let revoked = revoked
            .ok()
            .filter(|revoked| revoked.is_empty() == lists.is_empty());
        let builder = WebPkiClientVerifier::builder_with_provider(roots.into(), skep_http::crypto_provider());
        let revoked = revoked.ok_or("`ca.crl` holds no revocation list in PEM")?;
        let verifier = builder.with_crls(revoked.clone()).build();
        let verifier = verifier.map_err(|error| format!("`ca.crl`: {error}"))?;
        Ok(Self {
            verifier,
            certificates,
            revoked,
        })
    }

    /// Checks a chain, of which at most `depth` intermediate certificates count; `None` if it is empty.
    pub(crate) fn check(&self, chain: &[CertificateDer<'_>], depth: usize) -> Option<Verification> {
        let (leaf, others) = chain.split_first()?;
        let result = match version_1::parse(leaf) {
            Some(leaf) => version_1::verify(&leaf, &self.certificates, &self.revoked),
            None => self
                .verifier
                .verify_client_cert(leaf, &others[..depth.min(others.len())], UnixTime::now())
                .map(drop),
        };
        let parsed = x509_parser::parse_x509_certificate(leaf).ok();
        let names = parsed.map(|(_, parsed)| (written(parsed.subject()), written(parsed.issuer())));
        let (subject, issuer) = names.unwrap_or_default();
        let lines: Vec<String> = leaf.chunks(48).map(|line| BASE64_STANDARD.encode(line)).collect();
        let pem = format!(
            "-----BEGIN CERTIFICATE-----\n{}\n-----END CERTIFICATE-----\n",
            lines.join("\n")
        );
        Some(Verification {
            result,
            subject,
            issuer,
            pem,
        })
    }
}

impl Verification {
    /// True if the only fault is that no known authority has signed it.
    pub(crate) fn has_unknown_issuer(&self) -> bool {
        self.result == Err(CertificateError::UnknownIssuer.into())
    }
}

/// The last part first, and with escapes: a value cannot pass for a further attribute.
fn written(name: &X509Name<'_>) -> String {
    let attribute = |attribute: &AttributeTypeAndValue<'_>| {
        let kind = attribute.attr_type();
        let mut text = match oid2abbrev(kind, oid_registry()) {
            Ok("Email") => "emailAddress".to_owned(),
            Ok(short) => short.to_owned(),
            Err(_) => kind.to_id_string(),
        };
        text.push('=');
        let value = attribute.as_slice();
        for (index, byte) in value.iter().copied().enumerate() {
            let is_edge = index == 0 && b" #".contains(&byte) || index + 1 == value.len() && byte == b' ';
            match byte {
                _ if is_edge || br#",+"\<>;"#.contains(&byte) => text.extend(['\\', byte.into()]),
                b' '..=b'~' => text.push(byte.into()),
                _ => text.push_str(&format!("\\{byte:02X}")),
            }
        }
        text
    };
    let mut parts: Vec<String> = name
        .iter()
        .map(|part| Vec::from_iter(part.iter().map(attribute)).join("+"))
        .collect();
    parts.reverse();
    parts.join(",")
}

/// For the handshake: names the authorities to the client, and requires only that it has the key of what it sends.
impl ClientCertVerifier for Authorities {
    fn client_auth_mandatory(&self) -> bool {
        false
    }

    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        self.verifier.root_hint_subjects()
    }

    fn verify_client_cert(
        &self,
        _: &CertificateDer<'_>,
        _: &[CertificateDer<'_>],
        _: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        Ok(ClientCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        leaf: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        match version_1::parse(leaf) {
            Some(leaf) => version_1::verify_handshake(&leaf, message, signed),
            None => self.verifier.verify_tls12_signature(message, leaf, signed),
        }
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        leaf: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        match version_1::parse(leaf) {
            Some(leaf) => version_1::verify_handshake(&leaf, message, signed),
            None => self.verifier.verify_tls13_signature(message, leaf, signed),
        }
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.verifier.supported_verify_schemes()
    }
}
