//! [`Membership`]: this server's place in its cluster.

use std::{sync::Arc, time::Instant};

use skep_trust::Tls;
use tokio::sync::watch;

use crate::{identity::ServerIdentity, peers::Channels, replica::Replica};

/// Who this server is, and how it reaches the others.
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
    pub started: Instant,
    pub departure: Departure,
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
