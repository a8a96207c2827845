//! [`Membership`]: this server's place in its cluster.

use std::{net::SocketAddr, sync::Arc, time::Instant};

use skep_api::{Exposure, Service, format};
use skep_pki::Tls;
use skep_proto::InfoResponse;
use tokio::sync::watch;

use crate::{identity::ServerIdentity, peers::Channels, replica::Replica, shared_settings::SharedSettings};

/// This server's identity, and its connections to the others.
pub(crate) struct Membership {
    pub replica: Arc<Replica>,
    /// `None` for a single server.
    pub identity: Option<Arc<ServerIdentity>>,
    /// Connections to the other servers; `None` for a single server.
    pub peers: Option<Arc<Channels>>,
    /// This server's certificate, also if it is a single one.
    pub tls: Tls,
    /// The URLs at which it answers.
    pub addresses: Vec<String>,
    pub is_witness: bool,
    pub settings: SharedSettings,
    pub started: Instant,
    pub departure: Departure,
}

impl Membership {
    /// Information about the server and its cluster: the answer to `Cluster.Info`.
    pub(crate) fn info(&self) -> InfoResponse {
        let state = self.replica.state();
        InfoResponse {
            version: env!("CARGO_PKG_VERSION").to_owned(),
            cluster_id: self.replica.store.cluster_id().to_owned(),
            server_id: self.replica.store.server_id(),
            leader_id: self.replica.store.leader().map_or(0, |leader| leader.id),
            revision: state.revision(),
            objects: state.len() as u64,
            uptime_seconds: self.started.elapsed().as_secs(),
            addresses: self.addresses.clone(),
            format: state.format(),
            oldest_format: format::OLDEST,
            newest_format: format::NEWEST,
            witness: self.is_witness,
            settings: self.settings.0.clone().into_iter().collect(),
            certified_api_address: Some(self.certified_api_address().unwrap_or_default()),
        }
    }

    /// The `host:port` that leads to any server: that of the Service `kubernetes`, if it has an address of a pool.
    pub(crate) fn api_address(&self) -> Option<String> {
        self.api_socket().map(|address| address.to_string())
    }

    /// [`Self::api_address`], once this server's certificate has it.
    fn certified_api_address(&self) -> Option<String> {
        let address = self.api_socket()?;
        let names = [address.ip().to_string()];
        let is_covered = self
            .tls
            .with_credentials(|own| own.certificate().covers(&names))?;
        is_covered.then(|| address.to_string())
    }

    pub(crate) fn api_socket(&self) -> Option<SocketAddr> {
        let state = self.replica.view();
        let service = state.get::<Service>(&Service::api_key())?;
        let announced = service.status.load_balancer.ingress.first()?;
        let port = service.spec.ports.first()?.port;
        let address = SocketAddr::new(announced.ip.parse().ok()?, port.try_into().ok()?);
        (service.exposure() == Some(Exposure::Pool)).then_some(address)
    }
}

/// Notifies the server that it has been removed and has to end.
#[derive(Debug, Default)]
pub(crate) struct Departure(watch::Sender<bool>);

impl Departure {
    /// Signals the removal.
    pub(crate) fn depart(&self) {
        self.0.send_replace(true);
    }

    /// Waits for the removal.
    pub(crate) async fn departed(&self) {
        let mut departed = self.0.subscribe();
        // The sender lives as long as this.
        drop(departed.wait_for(|departed| *departed).await);
    }
}
