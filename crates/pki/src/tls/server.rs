//! TLS handshake of servers.

use std::sync::Arc;

use rustls::{
    CertificateError, DistinguishedName,
    client::danger::HandshakeSignatureValid,
    pki_types::{CertificateDer, UnixTime},
    server::{
        ClientHello, ResolvesServerCert,
        danger::{ClientCertVerified, ClientCertVerifier},
    },
    sign::CertifiedKey,
};

use super::{Tls, not_before_its_time, signatures};
use crate::certificate::identity_of;

/// Sends the current certificate.
#[derive(Debug)]
pub(super) struct OwnCertificate(pub Tls);

impl ResolvesServerCert for OwnCertificate {
    fn resolve(&self, _: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        self.0.current().map(|live| live.as_server.clone())
    }
}

/// Accepts clients without a certificate, and those whose certificate a trusted CA has signed.
#[derive(Debug)]
pub(super) struct Clients(pub Tls);

impl ClientCertVerifier for Clients {
    fn client_auth_mandatory(&self) -> bool {
        false
    }

    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        &[]
    }

    fn verify_client_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<ClientCertVerified, rustls::Error> {
        let live = self.0.current().ok_or(CertificateError::UnknownIssuer)?;
        let now = not_before_its_time(end_entity, now);
        let verified = live.clients.verify_client_cert(end_entity, intermediates, now)?;
        match identity_of(std::slice::from_ref(end_entity)) {
            Some(_) => Ok(verified),
            None => Err(CertificateError::ApplicationVerificationFailure.into()),
        }
    }

    signatures!();
}
