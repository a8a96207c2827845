//! TLS handshake of clients.

use std::sync::Arc;

use rustls::{
    CertificateError, SignatureScheme,
    client::{
        ResolvesClientCert,
        danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier},
    },
    pki_types::{CertificateDer, ServerName, UnixTime},
    sign::CertifiedKey,
};

use super::{Tls, not_before_its_time, signatures, verify_server};
use crate::{Identity, identity_of};

/// Accepts servers of the cluster.
#[derive(Debug)]
pub(super) struct Servers(pub Tls);

impl ServerCertVerifier for Servers {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        _server_name: &ServerName<'_>,
        _ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        let live = self.0.current().ok_or(CertificateError::UnknownIssuer)?;
        verify_server(end_entity, intermediates, &live.roots, now)
    }

    signatures!();
}

/// Accepts one node. Certificates of nodes are for client authentication, and are verified as such.
#[derive(Debug)]
pub(super) struct OneNode(pub Tls, pub Identity);

impl ServerCertVerifier for OneNode {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        _server_name: &ServerName<'_>,
        _ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        let live = self.0.current().ok_or(CertificateError::UnknownIssuer)?;
        let now = not_before_its_time(end_entity, now);
        live.clients.verify_client_cert(end_entity, intermediates, now)?;
        match identity_of(std::slice::from_ref(end_entity)) {
            Some(identity) if identity == self.1 => Ok(ServerCertVerified::assertion()),
            _ => Err(CertificateError::ApplicationVerificationFailure.into()),
        }
    }

    signatures!();
}

/// Sends the current certificate while it is valid. An expired one would end the handshake, while without any a machine can
/// still renew it.
#[derive(Debug)]
pub(super) struct OwnCertificate(pub Tls);

impl ResolvesClientCert for OwnCertificate {
    fn resolve(&self, _: &[&[u8]], _: &[SignatureScheme]) -> Option<Arc<CertifiedKey>> {
        let live = self.0.current()?;
        (!live.is_expired(UnixTime::now())).then(|| live.as_client.clone())
    }

    fn has_certs(&self) -> bool {
        true
    }
}
