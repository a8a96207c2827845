//! Keeps the facts about the machine current, and notifies the tasks that depend on them.

use std::{
    net::IpAddr,
    sync::{Arc, Mutex},
};

use skep_sys::Locked;
use tokio::sync::watch;

use super::{MachineFacts, address::Hints, interfaces::source_for};
use crate::config::AgentConfig;

/// The latest facts about the machine.
pub struct Machine {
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

/// How the node's address and uplink differ after a refresh.
pub struct MachineChange {
    /// The node's address before the change.
    pub old: Option<IpAddr>,
    /// The node's address after the change.
    pub new: Option<IpAddr>,
    /// The uplink has changed.
    pub has_moved: bool,
    /// The old address was chosen before the first connection to a server.
    pub was_guessed: bool,
}

impl Machine {
    /// `server` is the first one to dial: pods of the checkpoint may start before there is a connection.
    pub fn new(config: &AgentConfig, server: Option<IpAddr>) -> Self {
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

    /// The facts as they were last read.
    pub fn facts(&self) -> Arc<MachineFacts> {
        Arc::clone(&self.facts.borrow())
    }

    /// Follows the changes of the facts.
    pub fn subscribe(&self) -> watch::Receiver<Arc<MachineFacts>> {
        self.facts.subscribe()
    }

    /// The node's address.
    pub fn address(&self) -> Option<IpAddr> {
        self.facts.borrow().address()
    }

    /// Reads the facts again; `None` if they are unchanged. No address in `excluded` becomes the node's.
    pub fn refresh(
        &self,
        config: &AgentConfig,
        connection: Option<(IpAddr, IpAddr)>,
        excluded: Vec<IpAddr>,
    ) -> Option<MachineChange> {
        let mut server = self.server.locked();
        let was_guessed = connection.is_some() && server.source.is_none();
        if let Some((source, address)) = connection.filter(|(source, _)| !source.is_loopback()) {
            (server.source, server.address) = (Some(source), Some(address));
        }
        let mut hints = server.hints();
        hints.excluded = excluded;
        let before = self.facts();
        let facts = MachineFacts::read(config, &hints, &before);
        if facts == *before {
            return None;
        }
        let old = before.address();
        let new = facts.address();
        let has_moved = facts.uplink != before.uplink;
        self.facts.send_replace(Arc::new(facts));
        Some(MachineChange {
            old,
            new,
            has_moved,
            was_guessed,
        })
    }
}

impl Server {
    fn hints(&self) -> Hints {
        Hints {
            connection: self.source.zip(self.address),
            route: self.address.and_then(source_for),
            has_ipv4_server: self.address.is_some_and(|address| address.is_ipv4()),
            excluded: Vec::new(),
        }
    }
}
