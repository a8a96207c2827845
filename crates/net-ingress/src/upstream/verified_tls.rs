//! TLS to endpoints whose certificates are checked, as a BackendTLSPolicy asks.

use std::{
    hash::{Hash, Hasher},
    sync::Arc,
};

use rustls::{
    CertificateError, ClientConfig, DigitallySignedStruct, Error, SignatureScheme,
    client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier},
    pki_types::{CertificateDer, ServerName, UnixTime},
    sign::SingleCertAndKey,
};
use skep_http::Trust;
use skep_net_gateway::{
    plan::{BackendTls, KeyPair},
    spec::AltName,
};
use x509_parser::{extensions::GeneralName, parse_x509_certificate};

use crate::certificates;

/// The settings of a handshake. Only clones are equal, so connections are never shared with another check.
#[derive(Clone, Debug)]
pub(crate) struct VerifiedTls(Arc<Settings>);

#[derive(Debug)]
struct Settings {
    name: ServerName<'static>,
    /// For HTTP/1 and for HTTP/2.
    configs: [Arc<ClientConfig>; 2],
}

/// Accepts a trusted certificate that has one of these names, regardless of the SNI.
#[derive(Debug)]
struct AltNames {
    usual: Arc<dyn ServerCertVerifier>,
    names: Vec<AltName>,
}

impl VerifiedTls {
    /// `client` is the certificate to show.
    ///
    /// # Errors
    /// A setting cannot be parsed; the message names it.
    pub(crate) fn new(plan: &BackendTls, client: Option<&KeyPair>) -> Result<Self, String> {
        let trust = Trust::of_bundle(plan.authorities.as_bytes());
        let mut config = trust.client_config().map_err(|error| error.to_string())?;
        if !plan.names.is_empty() {
            let usual = trust.verifier().map_err(|error| error.to_string())?;
            let names = plan.names.clone();
            config
                .dangerous()
                .set_certificate_verifier(Arc::new(AltNames { usual, names }));
        }
        if let Some(pair) = client {
            config.client_auth_cert_resolver = Arc::new(SingleCertAndKey::from(certificates::of_pair(pair)?));
        }
        let configs = [&b"http/1.1"[..], b"h2"].map(|protocol| {
            let mut config = config.clone();
            config.alpn_protocols = vec![protocol.to_vec()];
            Arc::new(config)
        });
        let name =
            ServerName::try_from(plan.hostname.clone()).map_err(|error| format!("hostname: {error}"))?;
        Ok(Self(Arc::new(Settings { name, configs })))
    }

    pub(super) fn handshake(&self, is_http2: bool) -> (Arc<ClientConfig>, ServerName<'static>) {
        (
            Arc::clone(&self.0.configs[usize::from(is_http2)]),
            self.0.name.clone(),
        )
    }
}

impl PartialEq for VerifiedTls {
    fn eq(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.0, &other.0)
    }
}

impl Eq for VerifiedTls {}

impl Hash for VerifiedTls {
    fn hash<H: Hasher>(&self, state: &mut H) {
        Arc::as_ptr(&self.0).hash(state);
    }
}

impl ServerCertVerifier for AltNames {
    fn verify_server_cert(
        &self,
        leaf: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        use CertificateError::{NotValidForName, NotValidForNameContext};
        // The name is checked last, after the chain has passed.
        match self
            .usual
            .verify_server_cert(leaf, intermediates, name, ocsp, now)
        {
            Ok(_) | Err(Error::InvalidCertificate(NotValidForName | NotValidForNameContext { .. })) => {}
            Err(error) => return Err(error),
        }
        let has = |wanted: &AltName| match (&wanted.hostname, &wanted.uri) {
            (Some(host), _) => certificates::is_for(leaf, host),
            (None, uri) => uri.as_ref().is_some_and(|uri| has_uri(leaf, uri)),
        };
        self.names
            .iter()
            .any(has)
            .then(ServerCertVerified::assertion)
            .ok_or(NotValidForName.into())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        leaf: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.usual.verify_tls12_signature(message, leaf, signed)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        leaf: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.usual.verify_tls13_signature(message, leaf, signed)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.usual.supported_verify_schemes()
    }
}

fn has_uri(leaf: &CertificateDer<'_>, uri: &str) -> bool {
    parse_x509_certificate(leaf).is_ok_and(|(_, certificate)| {
        let names = certificate.subject_alternative_name().ok().flatten();
        names.is_some_and(|names| names.value.general_names.contains(&GeneralName::URI(uri)))
    })
}
