//! Certificate pinning: how a new machine recognizes the cluster of its join token.

use std::{fmt, str::FromStr, sync::Arc};

use base64::{Engine as _, engine::general_purpose::URL_SAFE_NO_PAD};
use rustls::{
    CertificateError, ClientConfig, RootCertStore,
    client::{
        Resumption,
        danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier},
    },
    pki_types::{CertificateDer, ServerName, UnixTime},
};
use sha2::{Digest, Sha256};

use crate::{
    TrustError,
    tls::{self, signatures},
};

/// SHA-256 of a CA's certificate (DER); displayed in URL-safe base64 without padding.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub struct CaHash([u8; 32]);

impl CaHash {
    /// The hash of this certificate.
    pub fn of(certificate: &CertificateDer<'_>) -> Self {
        Self(Sha256::digest(certificate).into())
    }
}

impl fmt::Display for CaHash {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&URL_SAFE_NO_PAD.encode(self.0))
    }
}

impl fmt::Debug for CaHash {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "CaHash({self})")
    }
}

impl FromStr for CaHash {
    type Err = TrustError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let bytes = URL_SAFE_NO_PAD.decode(text).ok();
        let hash = bytes.and_then(|bytes| bytes.try_into().ok());
        hash.map(Self)
            .ok_or(TrustError::Token("the hash of the CA is not 32 bytes in base64"))
    }
}

/// A client configuration that accepts only servers of the cluster whose CA has this hash. Sends no client certificate.
pub fn pinned_client_config(pin: CaHash) -> Arc<ClientConfig> {
    config_for(vec![pin])
}

/// As [`pinned_client_config`], for any CA of the bundle: for clients with a bearer token.
pub fn anonymous_client_config(trusted: &crate::Bundle) -> Arc<ClientConfig> {
    config_for(trusted.hashes().collect())
}

fn config_for(pins: Vec<CaHash>) -> Arc<ClientConfig> {
    let mut config = tls::client_builder()
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(Pinned(pins)))
        .with_no_client_auth();
    config.resumption = Resumption::disabled();
    config.alpn_protocols = vec![b"h2".to_vec()];
    Arc::new(config)
}

/// Accepts a server whose chain contains the pinned CA and is signed by it.
#[derive(Debug)]
struct Pinned(Vec<CaHash>);

impl ServerCertVerifier for Pinned {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        _server_name: &ServerName<'_>,
        _ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        let ca = intermediates
            .iter()
            .find(|certificate| self.0.contains(&CaHash::of(certificate)))
            .ok_or(CertificateError::UnknownIssuer)?;
        let mut roots = RootCertStore::empty();
        roots.add(ca.clone().into_owned())?;
        tls::verify_server(end_entity, intermediates, &roots, now)
    }

    signatures!();
}
