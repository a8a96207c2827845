//! Keeps the facts about the machine current, and notifies the tasks that depend on them.

use std::{
    net::{IpAddr, Ipv4Addr},
    sync::{Arc, Mutex, PoisonError},
};

use tokio::sync::watch;

use super::{MachineFacts, address::Hints, interfaces::source_for};
use crate::{AgentConfig, shared::Shared};

/// The latest facts about the machine.
pub(crate) struct Machine {
    facts: watch::Sender<Arc<MachineFacts>>,
    /// Locked while the facts are read, so that an older reading cannot replace a newer one.
    server: Mutex<Server>,
}

/// The last server that is not on loopback.
#[derive(Default)]
struct Server {
    address: Option<IpAddr>,
    /// The local address of the connection to it.
    source: Option<IpAddr>,
}

impl Machine {
    /// `server` is the first one to dial: pods of the checkpoint may start before there is a connection.
    pub(crate) fn new(config: &AgentConfig, server: Option<IpAddr>) -> Self {
        let server = Server {
            address: server.filter(|address| !address.is_loopback()),
            source: None,
        };
        let facts = MachineFacts::read(config, &server.hints(), &MachineFacts::default());
        Self {
            facts: watch::Sender::new(Arc::new(facts)),
            server: Mutex::new(server),
        }
    }

    pub(crate) fn facts(&self) -> Arc<MachineFacts> {
        Arc::clone(&self.facts.borrow())
    }

    pub(crate) fn subscribe(&self) -> watch::Receiver<Arc<MachineFacts>> {
        self.facts.subscribe()
    }

    /// The node's address.
    pub(crate) fn address(&self) -> Option<Ipv4Addr> {
        self.facts.borrow().address()
    }

    /// Waits until the node's address is another than `known`.
    pub(crate) async fn address_differs(&self, known: Option<Ipv4Addr>) {
        let mut facts = self.subscribe();
        // The sender lives as long as this does.
        drop(facts.wait_for(|facts| facts.address() != known).await);
    }
}

impl Server {
    fn hints(&self) -> Hints {
        Hints {
            connection: self.source.zip(self.address),
            route: self.address.and_then(source_for),
            excluded: Vec::new(),
        }
    }
}

/// Reads the facts again, given the local and the remote address of a new connection to a server, if there is one. True if
/// the node's address has changed.
pub(crate) fn refresh(shared: &Shared, connection: Option<(IpAddr, IpAddr)>) -> bool {
    let machine = &shared.machine;
    let mut server = machine.server.lock().unwrap_or_else(PoisonError::into_inner);
    let was_guessed = connection.is_some() && server.source.is_none();
    if let Some((source, address)) = connection.filter(|(source, _)| !source.is_loopback()) {
        (server.source, server.address) = (Some(source), Some(address));
    }
    let mut hints = server.hints();
    let announced = shared.announced().into_iter();
    hints.excluded = announced.filter_map(|address| address.parse().ok()).collect();
    hints.excluded.extend(shared.block().map(|(_, gateway)| gateway));
    let before = machine.facts();
    let facts = MachineFacts::read(&shared.config, &hints, &before);
    if facts == *before {
        return false;
    }
    let (old, new) = (before.address(), facts.address());
    let has_moved = facts.uplink != before.uplink;
    machine.facts.send_replace(Arc::new(facts));
    shared.node_changed.notify_one();
    if has_moved {
        shared.network.prepare_again();
    }
    if old != new {
        let text =
            |address: Option<Ipv4Addr>| address.map_or("none".to_owned(), |address| address.to_string());
        let message = format!(
            "the node's address has changed from {} to {}",
            text(old),
            text(new)
        );
        tracing::info!("{message}");
        if !was_guessed {
            shared.node_event(new.is_none(), "NodeAddressChanged", message);
        }
    }
    old != new
}
