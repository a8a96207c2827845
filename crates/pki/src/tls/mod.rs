//! TLS configurations that follow changes of the credentials: a renewed certificate or a new CA applies to the next
//! connection.

mod client;
mod server;

use std::{fmt, sync::Arc, time::Duration};

use rustls::{
    CertificateError, ClientConfig, ConfigBuilder, RootCertStore, ServerConfig, WantsVerifier,
    client::{Resumption, danger::ServerCertVerified, verify_server_cert_signed_by_trust_anchor},
    crypto::{CryptoProvider, ring},
    pki_types::{CertificateDer, UnixTime},
    server::{NoServerSessionStorage, ParsedCertificate, WebPkiClientVerifier, danger::ClientCertVerifier},
    sign::CertifiedKey,
    version::TLS13,
};
use skep_api::Time;
use tokio::sync::watch;

use crate::{Certificate, Credentials, Identity, TrustError, certificate::identity_of};

/// Installs ring as the process-wide crypto provider of rustls; to be called first in `main`.
pub fn install_crypto() {
    // A second call fails because the first one has installed the same provider.
    drop(Arc::unwrap_or_clone(provider()).install_default());
}

/// Mutual TLS with credentials that can be replaced at run time.
///
/// Clones share the credentials. There may be none at first: until then, handshakes as a server fail, and clients are not
/// authenticated.
#[derive(Clone, Default)]
pub struct Tls {
    live: Arc<watch::Sender<Option<Arc<Live>>>>,
}

/// A subscription to changes of the credentials.
#[derive(Clone, Debug)]
pub struct TlsChanges(watch::Receiver<Option<Arc<Live>>>);

impl TlsChanges {
    /// Marks the current credentials as seen.
    pub fn mark_seen(&mut self) {
        self.0.mark_unchanged();
    }

    /// Waits until the credentials have been replaced since the last call.
    pub async fn changed(&mut self) {
        if self.0.changed().await.is_err() {
            // Nobody is left who could replace them.
            std::future::pending::<()>().await;
        }
    }
}

/// Credentials prepared for handshakes.
struct Live {
    credentials: Credentials,
    /// The chain that servers send. It includes the CAs, among which a new machine looks for the one that its token pins.
    as_server: Arc<CertifiedKey>,
    as_client: Arc<CertifiedKey>,
    roots: RootCertStore,
    clients: Arc<dyn ClientCertVerifier>,
}

impl Tls {
    /// TLS with these credentials.
    ///
    /// # Errors
    /// If rustls does not accept them.
    pub fn new(credentials: Credentials) -> Result<Self, TrustError> {
        let tls = Self::default();
        tls.replace(credentials)?;
        Ok(tls)
    }

    /// Replaces the credentials from the next handshake on.
    ///
    /// # Errors
    /// If rustls does not accept them; the previous ones stay in use.
    pub fn replace(&self, credentials: Credentials) -> Result<(), TrustError> {
        let live = Arc::new(Live::new(credentials)?);
        self.live.send_replace(Some(live));
        Ok(())
    }

    /// Subscribes to changes of the credentials.
    pub fn changes(&self) -> TlsChanges {
        TlsChanges(self.live.subscribe())
    }

    /// True if one of the currently trusted CAs has signed this certificate.
    pub fn trusts(&self, certificate: &Certificate) -> bool {
        self.current().is_some_and(|live| {
            let cas = live.credentials.bundle().certificates();
            cas.iter().any(|ca| certificate.is_signed_by(ca))
        })
    }

    /// Passes the current credentials to `read`; `None` if there are none yet.
    pub fn with_credentials<T>(&self, read: impl FnOnce(&Credentials) -> T) -> Option<T> {
        self.current().map(|live| read(&live.credentials))
    }

    /// Configuration for servers. Client certificates are optional, but an invalid one ends the handshake. Supports h2 and
    /// http/1.1.
    pub fn server_config(&self) -> Arc<ServerConfig> {
        let mut config = ServerConfig::builder_with_provider(provider())
            .with_protocol_versions(&[&TLS13])
            .expect("the provider knows TLS 1.3")
            .with_client_cert_verifier(Arc::new(server::Clients(self.clone())))
            .with_cert_resolver(Arc::new(server::OwnCertificate(self.clone())));
        // A resumed session would outlive its client's certificate.
        config.session_storage = Arc::new(NoServerSessionStorage {});
        config.send_tls13_tickets = 0;
        config.alpn_protocols = vec![b"h2".to_vec(), b"http/1.1".to_vec()];
        Arc::new(config)
    }

    /// Configuration for clients, including servers that connect to others. Accepts only servers of the cluster, at any
    /// address. An expired client certificate is not sent.
    pub fn client_config(&self) -> Arc<ClientConfig> {
        let mut config = client_builder()
            .dangerous()
            .with_custom_certificate_verifier(Arc::new(client::Servers(self.clone())))
            .with_client_cert_resolver(Arc::new(client::OwnCertificate(self.clone())));
        config.resumption = Resumption::disabled();
        config.alpn_protocols = vec![b"h2".to_vec()];
        Arc::new(config)
    }

    /// As [`Tls::client_config`], but accepts only the node of this name.
    pub fn node_client_config(&self, name: &str) -> Arc<ClientConfig> {
        let mut config = Arc::unwrap_or_clone(self.client_config());
        let node = client::OneNode(
            self.clone(),
            Identity::Node {
                name: name.to_owned(),
            },
        );
        config.dangerous().set_certificate_verifier(Arc::new(node));
        Arc::new(config)
    }

    fn current(&self) -> Option<Arc<Live>> {
        self.live.borrow().clone()
    }
}

impl Live {
    fn new(credentials: Credentials) -> Result<Self, TrustError> {
        let unusable = |error: rustls::Error| TrustError::NotAccepted(error.to_string());
        let provider = provider();
        let key = provider
            .key_provider
            .load_private_key(credentials.key().der())
            .map_err(unusable)?;
        let own = credentials.chain().to_vec();
        let with_cas = own.iter().chain(credentials.bundle().certificates()).cloned();
        let roots = credentials.bundle().roots()?;
        let clients = WebPkiClientVerifier::builder_with_provider(Arc::new(roots.clone()), provider)
            .clear_root_hint_subjects()
            .build()
            .map_err(|error| TrustError::NotAccepted(error.to_string()))?;
        Ok(Self {
            as_server: Arc::new(CertifiedKey::new(with_cas.collect(), key.clone())),
            as_client: Arc::new(CertifiedKey::new(own, key)),
            credentials,
            roots,
            clients,
        })
    }

    fn is_expired(&self, now: UnixTime) -> bool {
        let now = Time::from_secs(i64::try_from(now.as_secs()).unwrap_or(i64::MAX));
        now > self.credentials.certificate().validity.not_after
    }
}

impl fmt::Debug for Live {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Live").field(self.credentials.identity()).finish()
    }
}

impl fmt::Debug for Tls {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let who = self.with_credentials(|credentials| credentials.identity().to_string());
        f.debug_tuple("Tls").field(&who).finish()
    }
}

#[expect(
    deprecated,
    reason = "the provider with post-quantum key exchange needs a second C library"
)]
pub(crate) fn provider() -> Arc<CryptoProvider> {
    Arc::new(ring::default_provider())
}

pub(crate) fn client_builder() -> ConfigBuilder<ClientConfig, WantsVerifier> {
    ClientConfig::builder_with_provider(provider())
        .with_protocol_versions(&[&TLS13])
        .expect("the provider knows TLS 1.3")
}

/// Verifies that a certificate belongs to a server of the cluster. Any server will do: they are equivalent, and their
/// addresses change.
pub(crate) fn verify_server(
    end_entity: &CertificateDer<'_>,
    intermediates: &[CertificateDer<'_>],
    roots: &RootCertStore,
    now: UnixTime,
) -> Result<ServerCertVerified, rustls::Error> {
    let parsed = ParsedCertificate::try_from(end_entity)?;
    let algorithms = provider().signature_verification_algorithms;
    let now = not_before_its_time(end_entity, now);
    verify_server_cert_signed_by_trust_anchor(&parsed, roots, intermediates, now, algorithms.all)?;
    match identity_of(std::slice::from_ref(end_entity)) {
        Some(Identity::Server { .. }) => Ok(ServerCertVerified::assertion()),
        _ => Err(CertificateError::ApplicationVerificationFailure.into()),
    }
}

/// The time at which to verify a certificate. If the issuer's clock was ahead, the certificate is not valid yet; it is
/// accepted nevertheless, as the machine would otherwise be locked out until then.
pub(crate) fn not_before_its_time(certificate: &CertificateDer<'_>, now: UnixTime) -> UnixTime {
    let begins = Certificate::from_der(certificate.clone().into_owned())
        .ok()
        .and_then(|certificate| u64::try_from(certificate.validity.not_before.as_millis()).ok())
        .map(|millis| UnixTime::since_unix_epoch(Duration::from_millis(millis)));
    begins.map_or(now, |begins| begins.max(now))
}

/// Signature verification of a verifier, delegated to ring.
macro_rules! signatures {
    () => {
        fn verify_tls12_signature(
            &self,
            message: &[u8],
            certificate: &rustls::pki_types::CertificateDer<'_>,
            signed: &rustls::DigitallySignedStruct,
        ) -> Result<HandshakeSignatureValid, rustls::Error> {
            let algorithms = $crate::tls::provider().signature_verification_algorithms;
            rustls::crypto::verify_tls12_signature(message, certificate, signed, &algorithms)
        }

        fn verify_tls13_signature(
            &self,
            message: &[u8],
            certificate: &rustls::pki_types::CertificateDer<'_>,
            signed: &rustls::DigitallySignedStruct,
        ) -> Result<HandshakeSignatureValid, rustls::Error> {
            let algorithms = $crate::tls::provider().signature_verification_algorithms;
            rustls::crypto::verify_tls13_signature(message, certificate, signed, &algorithms)
        }

        fn supported_verify_schemes(&self) -> Vec<rustls::SignatureScheme> {
            $crate::tls::provider()
                .signature_verification_algorithms
                .supported_schemes()
        }
    };
}
pub(crate) use signatures;
