//! Mutual TLS between the proxies of workloads, whose certificates name a SPIFFE ID.

use std::sync::Arc;

use rustls::{
    CertificateError, ClientConfig, DistinguishedName, RootCertStore, ServerConfig,
    client::{
        Resumption,
        danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier},
        verify_server_cert_signed_by_trust_anchor,
    },
    pki_types::{CertificateDer, ServerName, UnixTime, pem::PemObject},
    server::{
        NoServerSessionStorage, ParsedCertificate,
        danger::{ClientCertVerified, ClientCertVerifier},
    },
    version::TLS13,
};
use skep_api::mtls::SpiffeId;
use x509_parser::extensions::GeneralName;

use crate::{
    Bundle, KeyPairFile, TrustError,
    certificate::parse,
    tls::{client_builder, not_before_its_time, provider, signatures},
};

/// The TLS configurations of one identity. Both accept any workload of the cluster: compare [`spiffe_id_of`] the peer with the
/// expected one before sending data.
#[derive(Clone, Debug)]
pub struct WorkloadTls {
    /// For outbound connections.
    pub client: Arc<ClientConfig>,
    /// For inbound connections; requires a client certificate.
    pub server: Arc<ServerConfig>,
}

impl WorkloadTls {
    /// The ALPN protocol, which distinguishes the handshake of a proxy from an application's own.
    pub const PROTOCOL: &[u8] = b"skep-mtls/1";

    /// Sessions are never resumed: they would outlive their certificates.
    ///
    /// # Errors
    /// If the chain cannot be parsed, or is not that of the key.
    pub fn new(key: &KeyPairFile, chain_pem: &str, bundle: &Bundle) -> Result<Self, TrustError> {
        let unusable = |error: rustls::Error| TrustError::NotAccepted(error.to_string());
        let chain: Vec<_> = CertificateDer::pem_slice_iter(chain_pem.as_bytes())
            .collect::<Result<_, _>>()
            .map_err(|error| TrustError::unreadable("the certificate", error))?;
        let verifier = Arc::new(Workloads(bundle.roots()?));
        let mut client = client_builder()
            .dangerous()
            .with_custom_certificate_verifier(verifier.clone())
            .with_client_auth_cert(chain.clone(), key.der())
            .map_err(unusable)?;
        client.resumption = Resumption::disabled();
        client.alpn_protocols = vec![Self::PROTOCOL.to_vec()];
        let mut server = ServerConfig::builder_with_provider(provider())
            .with_protocol_versions(&[&TLS13])
            .and_then(|builder| {
                builder
                    .with_client_cert_verifier(verifier)
                    .with_single_cert(chain, key.der())
            })
            .map_err(unusable)?;
        server.session_storage = Arc::new(NoServerSessionStorage {});
        server.send_tls13_tickets = 0;
        server.alpn_protocols = vec![Self::PROTOCOL.to_vec()];
        Ok(Self {
            client: client.into(),
            server: server.into(),
        })
    }
}

/// The SPIFFE ID of the first certificate. The chain is not verified.
pub fn spiffe_id_of(chain: &[CertificateDer<'_>]) -> Option<SpiffeId> {
    let parsed = parse(chain.first()?).ok()?;
    match parsed.subject_alternative_name().ok()??.value.general_names[..] {
        [GeneralName::URI(uri)] => SpiffeId::parse(uri),
        _ => None,
    }
}

/// Accepts workloads, but not the users, nodes and servers that the same CAs certify.
#[derive(Debug)]
struct Workloads(RootCertStore);

impl Workloads {
    /// Clients are verified like servers: every workload's certificate has both usages.
    fn verify(
        &self,
        leaf: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<(), rustls::Error> {
        let parsed = ParsedCertificate::try_from(leaf)?;
        let now = not_before_its_time(leaf, now);
        let algorithms = provider().signature_verification_algorithms.all;
        verify_server_cert_signed_by_trust_anchor(&parsed, &self.0, intermediates, now, algorithms)?;
        spiffe_id_of(std::slice::from_ref(leaf)).ok_or(CertificateError::ApplicationVerificationFailure)?;
        Ok(())
    }
}

impl ServerCertVerifier for Workloads {
    fn verify_server_cert(
        &self,
        leaf: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        _server_name: &ServerName<'_>,
        _ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        self.verify(leaf, intermediates, now)
            .map(|()| ServerCertVerified::assertion())
    }

    signatures!();
}

impl ClientCertVerifier for Workloads {
    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        &[]
    }

    fn verify_client_cert(
        &self,
        leaf: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<ClientCertVerified, rustls::Error> {
        self.verify(leaf, intermediates, now)
            .map(|()| ClientCertVerified::assertion())
    }

    signatures!();
}
