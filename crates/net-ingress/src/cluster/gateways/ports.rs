//! Builds the ports of a Gateway, with the TLS of its listeners.

use std::{
    collections::HashMap,
    net::{IpAddr, SocketAddr},
    sync::Arc,
};

use rustls::{
    RootCertStore, ServerConfig,
    crypto::ring,
    pki_types::{CertificateDer, pem::PemObject},
    server::{
        ClientHello, NoClientAuth, ResolvesServerCert, WebPkiClientVerifier, danger::ClientCertVerifier,
    },
    sign::CertifiedKey,
};
use skep_api::ObjectKey;
use skep_net_gateway::{
    GatewayKind,
    plan::{GatewayPlan, ListenerPlan, Protocol},
};

use super::Tables;
use crate::{
    certificates,
    client_certificates::Authorities,
    report::Notice,
    routes::gateway::{Identity, Listener, Port, Ports, SocketId},
};

/// The certificates of a listener; at least one.
#[derive(Debug)]
struct Certificates(Vec<Arc<CertifiedKey>>);

pub(super) fn of(
    key: &ObjectKey,
    plan: &GatewayPlan,
    addresses: &[IpAddr],
    tables: &mut Tables,
    notices: &mut Vec<Notice>,
) -> Ports {
    let mut ports: HashMap<(u16, bool), Port> = HashMap::new();
    for listener in &plan.listeners {
        let mut problems = Vec::new();
        let tls = server_config(listener, &mut problems);
        notices.extend(problems.iter().map(|problem| {
            let message = format!("listener {}: {problem}", listener.name);
            Notice::about(Some(GatewayKind::Gateway), key, &plan.uid, "Certificate", message)
        }));
        let id = (listener.node_port, listener.protocol == Protocol::Udp);
        let port = ports.entry(id).or_insert_with(|| Port {
            gateway: key.clone(),
            gateway_uid: plan.uid.clone(),
            number: listener.port,
            access_log: plan.access_log,
            listeners: Vec::new(),
        });
        port.listeners.push(Listener {
            identity: Arc::new(Identity {
                name: format!("{key}/{}", listener.name),
                protocol: listener.protocol,
                client_authorities: listener.client_authorities.clone(),
            }),
            hostname: listener.hostname.clone(),
            tls,
            rules: tables.of(key, &listener.name),
        });
    }
    let sockets = ports.into_iter().flat_map(|((number, is_udp), port)| {
        let port = Arc::new(port);
        let addresses = addresses
            .iter()
            .map(move |address| SocketAddr::new(*address, number));
        addresses.map(move |address| (SocketId { address, is_udp }, Arc::clone(&port)))
    });
    sockets.collect()
}

/// Each listener has ticket keys of its own, so that no session is resumed past another's check of clients.
fn server_config(listener: &ListenerPlan, problems: &mut Vec<String>) -> Option<Arc<ServerConfig>> {
    let read = listener.certificates.iter().map(certificates::of_pair);
    let usable = Vec::from_iter(read.filter_map(|read| read.map_err(|problem| problems.push(problem)).ok()));
    if usable.is_empty() {
        return None;
    }
    let clients = client_verifier(listener)
        .map_err(|problem| problems.push(problem))
        .ok()?;
    let mut config = certificates::server_config(Arc::new(Certificates(usable)), clients);
    config.ticketer = ring::Ticketer::new().expect("the system gives random bytes");
    if listener.protocol != Protocol::Https {
        config.alpn_protocols.clear();
    }
    Some(Arc::new(config))
}

fn client_verifier(listener: &ListenerPlan) -> Result<Arc<dyn ClientCertVerifier>, String> {
    if let Some(pem) = &listener.suggested_authorities {
        return Ok(Arc::new(Authorities::of_pem(pem.as_bytes(), &[])?));
    }
    let Some(pem) = &listener.client_authorities else {
        return Ok(Arc::new(NoClientAuth));
    };
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(CertificateDer::pem_slice_iter(pem.as_bytes()).flatten());
    let builder = WebPkiClientVerifier::builder_with_provider(Arc::new(roots), skep_http::crypto_provider());
    builder.build().map_err(|_| {
        "no `ca.crt` of the clients' authorities holds a certificate: nobody is let in".to_owned()
    })
}

impl ResolvesServerCert for Certificates {
    /// Of those whose signature the client knows, the first for its host, or else the first.
    fn resolve(&self, client: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        if let [only] = &self.0[..] {
            return Some(Arc::clone(only));
        }
        let usable = || {
            self.0
                .iter()
                .filter(|one| one.key.choose_scheme(client.signature_schemes()).is_some())
        };
        let host = client.server_name().unwrap_or_default();
        usable()
            .find(|one| certificates::covers(one, host))
            .or_else(|| usable().next())
            .cloned()
    }
}
