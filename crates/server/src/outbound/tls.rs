//! TLS for outbound connections.

use std::{
    io,
    sync::{Arc, LazyLock},
};

use tokio_rustls::{
    TlsConnector,
    rustls::{
        CertificateError, ClientConfig, DigitallySignedStruct, Error, RootCertStore, SignatureScheme,
        client::{
            WebPkiServerVerifier,
            danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier},
            verify_server_name,
        },
        crypto::ring,
        pki_types::{CertificateDer, ServerName, UnixTime, pem::PemObject},
        server::ParsedCertificate,
    },
};

use super::Connection;

/// Verifies the other end as `host`, by the CAs in `ca_bundle` or else the machine's.
pub(super) async fn connect(connection: Connection, host: &str, ca_bundle: &[u8]) -> io::Result<Connection> {
    let name = ServerName::try_from(host.to_owned()).map_err(io::Error::other)?;
    let config = ClientConfig::builder_with_provider(Arc::new(ring::default_provider()))
        .with_safe_default_protocol_versions()
        .map_err(io::Error::other)?
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(Verifier::new(ca_bundle)?))
        .with_no_client_auth();
    Ok(Box::new(
        TlsConnector::from(Arc::new(config))
            .connect(name, connection)
            .await?,
    ))
}

/// The usual verification, except that a certificate of the bundle itself may be presented although it is marked as a CA:
/// `openssl req -x509` makes such ones, and Kubernetes accepts them.
#[derive(Debug)]
struct Verifier {
    usual: Arc<WebPkiServerVerifier>,
    bundle: Vec<CertificateDer<'static>>,
}

impl Verifier {
    fn new(ca_bundle: &[u8]) -> io::Result<Self> {
        static OF_MACHINE: LazyLock<Arc<RootCertStore>> =
            LazyLock::new(|| roots(rustls_native_certs::load_native_certs().certs));
        let bundle: Vec<_> = CertificateDer::pem_slice_iter(ca_bundle)
            .map_while(Result::ok)
            .collect();
        let (roots, if_empty) = match ca_bundle {
            [] => (
                OF_MACHINE.clone(),
                "this machine trusts no CA: install the package ca-certificates",
            ),
            _ => (roots(bundle.clone()), "the CA bundle has no certificate in PEM"),
        };
        let usual = WebPkiServerVerifier::builder_with_provider(roots, Arc::new(ring::default_provider()))
            .build()
            .map_err(|_| io::Error::other(if_empty))?;
        Ok(Self { usual, bundle })
    }
}

fn roots(certificates: Vec<CertificateDer<'_>>) -> Arc<RootCertStore> {
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(certificates);
    Arc::new(roots)
}

impl ServerCertVerifier for Verifier {
    fn verify_server_cert(
        &self,
        leaf: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        ocsp: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        match self
            .usual
            .verify_server_cert(leaf, intermediates, name, ocsp, now)
        {
            // The validity period is checked before the CA flag, and has errors of its own.
            Err(Error::InvalidCertificate(CertificateError::Other(_)))
                if self.bundle.iter().any(|trusted| trusted[..] == leaf[..]) =>
            {
                verify_server_name(&ParsedCertificate::try_from(leaf)?, name)?;
                Ok(ServerCertVerified::assertion())
            }
            verdict => verdict,
        }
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
