//! Certificate pinning: how a new machine recognizes the cluster of its join token.

use std::sync::Arc;

use rustls::{
    CertificateError, ClientConfig, RootCertStore,
    client::{
        Resumption,
        danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier},
    },
    pki_types::{CertificateDer, ServerName, UnixTime},
};

use crate::{
    CaHash,
    tls::{self, signatures},
};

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
