//! [`Trust`]: which certificates a client accepts; [`ServerTls`]: the certificate of a small server.

use std::{
    io,
    sync::{Arc, LazyLock},
};

use http::Version;
use tokio_rustls::{
    TlsAcceptor, TlsConnector,
    rustls::{
        CertificateError, ClientConfig, ConfigBuilder, DigitallySignedStruct, Error, OtherError,
        RootCertStore, ServerConfig, SignatureScheme,
        client::{
            WantsClientCert, WebPkiServerVerifier,
            danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier},
            verify_server_name,
        },
        crypto::{WebPkiSupportedAlgorithms, verify_tls12_signature, verify_tls13_signature},
        pki_types::{CertificateDer, PrivateKeyDer, ServerName, UnixTime, pem::PemObject},
        server::ParsedCertificate,
    },
};

use crate::{Connection, crypto_provider};

const UNSUPPORTED_SIGNATURE: &str = "a certificate of the server is signed with an unsupported algorithm: have it issued with \
                                     Ed25519, or with RSA, P-256, P-384 or P-521 and SHA-256, SHA-384 or SHA-512";

const MARKED_AS_CA: &str = "the server's certificate is marked as a CA and is not in the CA bundle: add it there, or have it \
                            issued with basicConstraints=CA:FALSE";

/// Which certificates a server may present.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Trust {
    /// Certificates of the machine's CAs.
    #[default]
    Machine,
    /// Certificates of the CAs in this PEM text alone.
    Bundle(Vec<u8>),
    /// Certificates of the machine's CAs, and of the CAs in these PEM texts.
    MachineAnd(Vec<Vec<u8>>),
    /// Any: the connection is encrypted, but the server is not authenticated.
    Any,
}

/// A server's certificate with its key.
#[derive(Clone)]
pub struct ServerTls(pub(crate) TlsAcceptor);

/// Why no certificate could ever be accepted.
#[derive(Debug, thiserror::Error)]
pub enum TrustError {
    /// The machine has no CA.
    #[error("this machine trusts no CA: install the package ca-certificates")]
    NoMachineCa,
    /// The bundle has none.
    #[error("the CA bundle has no certificate in PEM")]
    EmptyBundle,
}

impl Trust {
    /// The CAs of a field such as `caBundle`; the machine's if it is empty.
    pub fn of_bundle(pem: impl Into<Vec<u8>>) -> Self {
        let pem = pem.into();
        if pem.is_empty() {
            Self::Machine
        } else {
            Self::Bundle(pem)
        }
    }

    /// The configuration of a client without a certificate of its own.
    ///
    /// # Errors
    /// If there is no CA to trust.
    pub fn client_config(&self) -> Result<ClientConfig, TrustError> {
        Ok(self.builder()?.with_no_client_auth())
    }

    /// The check of a server's certificate that [`Trust::client_config`] has.
    ///
    /// # Errors
    /// If there is no CA to trust.
    pub fn verifier(&self) -> Result<Arc<dyn ServerCertVerifier>, TrustError> {
        let algorithms = crypto_provider().signature_verification_algorithms;
        Ok(Arc::new(Verifier::new(self, algorithms)?))
    }

    fn builder(&self) -> Result<ConfigBuilder<ClientConfig, WantsClientCert>, TrustError> {
        Ok(ClientConfig::builder_with_provider(crypto_provider())
            .with_safe_default_protocol_versions()
            .expect("the provider has suites for TLS 1.2 and 1.3")
            .dangerous()
            .with_custom_certificate_verifier(self.verifier()?))
    }

    /// Runs the handshake, and verifies the other end as `host`.
    ///
    /// # Errors
    /// If the handshake fails, or the certificate is not trusted.
    pub async fn handshake(&self, connection: Connection, host: &str) -> io::Result<Connection> {
        self.handshake_for(Version::HTTP_11, connection, host).await
    }

    pub(crate) async fn handshake_for(
        &self,
        version: Version,
        connection: Connection,
        host: &str,
    ) -> io::Result<Connection> {
        let mut config = self.client_config().map_err(io::Error::other)?;
        config
            .alpn_protocols
            .extend((version == Version::HTTP_2).then(|| b"h2".to_vec()));
        handshake(config, connection, host).await
    }

    /// As [`Trust::handshake`], with a client certificate: its chain and its key in PEM.
    ///
    /// # Errors
    /// Also if these cannot be read.
    pub async fn handshake_as(
        &self,
        connection: Connection,
        host: &str,
        chain: &str,
        key: &str,
    ) -> io::Result<Connection> {
        let chain = CertificateDer::pem_slice_iter(chain.as_bytes())
            .map_while(Result::ok)
            .collect();
        let key = PrivateKeyDer::from_pem_slice(key.as_bytes()).map_err(io::Error::other)?;
        let config = self
            .builder()
            .map_err(io::Error::other)?
            .with_client_auth_cert(chain, key);
        handshake(config.map_err(io::Error::other)?, connection, host).await
    }
}

impl ServerTls {
    /// From a chain and a key in PEM.
    ///
    /// # Errors
    /// If these cannot be read, or do not belong together.
    pub fn new(chain: &str, key: &str) -> io::Result<Self> {
        let chain = CertificateDer::pem_slice_iter(chain.as_bytes()).collect::<Result<_, _>>();
        let key = PrivateKeyDer::from_pem_slice(key.as_bytes()).map_err(io::Error::other)?;
        let config = ServerConfig::builder_with_provider(crate::crypto_provider())
            .with_safe_default_protocol_versions()
            .expect("the provider has suites for TLS 1.2 and 1.3")
            .with_no_client_auth()
            .with_single_cert(chain.map_err(io::Error::other)?, key);
        Ok(Self(Arc::new(config.map_err(io::Error::other)?).into()))
    }
}

async fn handshake(config: ClientConfig, connection: Connection, host: &str) -> io::Result<Connection> {
    let name = ServerName::try_from(host.to_owned()).map_err(io::Error::other)?;
    Ok(Box::new(
        TlsConnector::from(Arc::new(config))
            .connect(name, connection)
            .await?,
    ))
}

/// The usual verification, except that a certificate of the bundle is trusted by itself, as in Go: whoever has issued it, and
/// also if it is marked as a CA. Any purpose includes that of a server.
#[derive(Debug)]
struct Verifier {
    /// `None` accepts any certificate, also one whose signatures webpki cannot check: X.509 v1, or a short RSA key.
    usual: Option<(Arc<WebPkiServerVerifier>, Arc<RootCertStore>)>,
    bundle: Vec<CertificateDer<'static>>,
    algorithms: WebPkiSupportedAlgorithms,
}

impl Verifier {
    fn new(trust: &Trust, algorithms: WebPkiSupportedAlgorithms) -> Result<Self, TrustError> {
        static OF_MACHINE: LazyLock<Arc<RootCertStore>> = LazyLock::new(|| {
            with(
                RootCertStore::empty(),
                rustls_native_certs::load_native_certs().certs,
            )
        });
        let texts = match trust {
            Trust::Machine | Trust::Any => &[],
            Trust::Bundle(pem) => std::slice::from_ref(pem),
            Trust::MachineAnd(texts) => texts.as_slice(),
        };
        let bundle = Vec::from_iter(texts.iter().flat_map(|pem| certificates_in(pem)));
        let by = |roots: Arc<RootCertStore>, if_empty| {
            let builder = WebPkiServerVerifier::builder_with_provider(roots.clone(), crypto_provider());
            builder
                .build()
                .map(|usual| Some((usual, roots)))
                .map_err(|_| if_empty)
        };
        let usual = match trust {
            Trust::Any => None,
            Trust::Machine => by(OF_MACHINE.clone(), TrustError::NoMachineCa)?,
            Trust::Bundle(_) => by(
                with(RootCertStore::empty(), bundle.clone()),
                TrustError::EmptyBundle,
            )?,
            Trust::MachineAnd(_) => by(
                with(RootCertStore::clone(&OF_MACHINE), bundle.clone()),
                TrustError::NoMachineCa,
            )?,
        };
        Ok(Self {
            usual,
            bundle,
            algorithms,
        })
    }
}

/// The purposes that Go accepts of a server's chain: none, `serverAuth`, or `anyExtendedKeyUsage`.
struct ServerOrAny;

impl webpki::ExtendedKeyUsageValidator for ServerOrAny {
    fn validate(&self, purposes: webpki::KeyPurposeIdIter<'_, '_>) -> Result<(), webpki::Error> {
        const SERVER: &[u8] = &[0x2b, 6, 1, 5, 5, 7, 3, 1];
        const ANY: &[u8] = &[0x55, 0x1d, 0x25, 0];
        let purposes = purposes.collect::<Result<Vec<_>, _>>()?;
        let fits = |id| purposes.contains(&webpki::KeyPurposeId::new(id));
        if purposes.is_empty() || fits(SERVER) || fits(ANY) {
            Ok(())
        } else {
            Err(webpki::Error::ExtensionValueInvalid)
        }
    }
}

/// As Go does, skips a block that cannot be read.
fn certificates_in(pem: &[u8]) -> Vec<CertificateDer<'static>> {
    const BEGIN: &str = "-----BEGIN CERTIFICATE-----";
    let text = String::from_utf8_lossy(pem);
    let blocks = text.split(BEGIN).skip(1);
    Vec::from_iter(
        blocks.filter_map(|block| CertificateDer::from_pem_slice(format!("{BEGIN}{block}").as_bytes()).ok()),
    )
}

fn with(mut roots: RootCertStore, certificates: Vec<CertificateDer<'_>>) -> Arc<RootCertStore> {
    roots.add_parsable_certificates(certificates);
    Arc::new(roots)
}

fn explained(message: &str) -> Error {
    Error::Other(OtherError(Arc::new(io::Error::other(message))))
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
        let Some((usual, roots)) = &self.usual else {
            return Ok(ServerCertVerified::assertion());
        };
        let mut verdict = usual.verify_server_cert(leaf, intermediates, name, ocsp, now);
        if let Err(Error::InvalidCertificate(CertificateError::InvalidPurposeContext { .. })) = verdict
            && let Ok(parsed) = webpki::EndEntityCert::try_from(leaf)
        {
            let all = self.algorithms.all;
            match parsed.verify_for_usage(all, &roots.roots, intermediates, now, ServerOrAny, None, None) {
                Ok(_) => {
                    verify_server_name(&ParsedCertificate::try_from(leaf)?, name)?;
                    return Ok(ServerCertVerified::assertion());
                }
                Err(webpki::Error::UnknownIssuer | webpki::Error::InvalidSignatureForPublicKey) => {
                    verdict = Err(CertificateError::UnknownIssuer.into());
                }
                Err(_) => {}
            }
        }
        match verdict {
            // The validity period is checked before the CA flag and the issuer, and has errors of its own.
            Err(Error::InvalidCertificate(
                CertificateError::Other(_) | CertificateError::UnknownIssuer | CertificateError::BadSignature,
            )) if self.bundle.iter().any(|trusted| trusted[..] == leaf[..]) => {
                verify_server_name(&ParsedCertificate::try_from(leaf)?, name)?;
                Ok(ServerCertVerified::assertion())
            }
            Err(Error::InvalidCertificate(
                CertificateError::UnsupportedSignatureAlgorithmContext { .. }
                | CertificateError::UnsupportedSignatureAlgorithmForPublicKeyContext { .. },
            )) => Err(explained(UNSUPPORTED_SIGNATURE)),
            // rustls has no variant for this error of webpki.
            Err(Error::InvalidCertificate(CertificateError::Other(error)))
                if error.0.downcast_ref() == Some(&webpki::Error::CaUsedAsEndEntity) =>
            {
                Err(explained(MARKED_AS_CA))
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
        if self.usual.is_none() {
            return Ok(HandshakeSignatureValid::assertion());
        }
        verify_tls12_signature(message, leaf, signed, &self.algorithms)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        leaf: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        if self.usual.is_none() {
            return Ok(HandshakeSignatureValid::assertion());
        }
        verify_tls13_signature(message, leaf, signed, &self.algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.algorithms.supported_schemes()
    }
}
