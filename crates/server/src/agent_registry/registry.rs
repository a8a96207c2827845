//! Which agents are connected; the newest session of a node is the one that counts.

use std::{
    collections::HashMap,
    sync::{Arc, Mutex},
    time::Duration,
};

use skep_proto::{OpenTunnel, ServerMessage, server_message::Message};
use skep_sys::Locked;
use tokio::{sync::mpsc, time::Instant};
use tokio_util::sync::CancellationToken;
use tonic::Status;

/// The sender of messages to an agent.
pub(crate) type Down = mpsc::Sender<Result<ServerMessage, Status>>;

/// The sessions in progress, by node.
#[derive(Clone, Default)]
pub(crate) struct Registry {
    by_node: Arc<Mutex<HashMap<String, Entry>>>,
}

struct Entry {
    number: u64,
    /// Names the machine's boot, and the agent's start.
    run: String,
    last_contact: LastContact,
    /// When another machine first tried to open the node's session.
    contested: Option<Instant>,
    down: Down,
    replaced: CancellationToken,
    redirected: CancellationToken,
    removed: CancellationToken,
}

/// The time of the last message from a session's agent.
#[derive(Clone, Debug)]
pub(crate) struct LastContact(Arc<Mutex<Instant>>);

impl LastContact {
    fn now() -> Self {
        Self(Arc::new(Mutex::new(Instant::now())))
    }

    /// Records a message from the agent.
    pub(crate) fn renew(&self) {
        *self.0.locked() = Instant::now();
    }

    fn at(&self) -> Instant {
        *self.0.locked()
    }
}

/// Why a machine may not open a node's session.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum SessionConflict {
    /// Another machine has the session, and is alive.
    Alive,
    /// Another machine has the session, but has been silent since this one first tried: it may be the same one before a reboot.
    Silent,
}

/// A session's entry in the registry, removed when dropped.
pub(crate) struct Registration {
    sessions: Registry,
    node: String,
    number: u64,
    pub last_contact: LastContact,
    /// Cancelled when a newer session of the node replaces this one.
    pub replaced: CancellationToken,
    /// Cancelled when the agent is to dial another server.
    pub redirected: CancellationToken,
    /// Cancelled when the node is removed from the cluster.
    pub removed: CancellationToken,
}

impl Registry {
    /// True where no agent is connected.
    pub(crate) fn is_empty(&self) -> bool {
        self.by_node.locked().is_empty()
    }

    /// True where the agent of this node is connected.
    pub(crate) fn has(&self, node: &str) -> bool {
        self.by_node.locked().contains_key(node)
    }

    /// Ends every session: the agents are to dial another server.
    pub(crate) fn redirect_all(&self) {
        for entry in self.by_node.locked().values() {
            entry.redirected.cancel();
        }
    }

    /// Ends the session of a node that was removed.
    pub(crate) fn end(&self, node: &str) {
        if let Some(entry) = self.by_node.locked().get(node) {
            entry.removed.cancel();
        }
    }

    /// Checks that a machine may open the node's session. If a machine in another run has it, that one gets `grace` to
    /// send a message; the new machine has to retry meanwhile.
    ///
    /// # Errors
    /// If another machine has the session.
    pub(crate) fn check_takeover(
        &self,
        node: &str,
        run: &str,
        grace: Duration,
    ) -> Result<(), SessionConflict> {
        let mut by_node = self.by_node.locked();
        let other = by_node.get_mut(node).filter(|entry| {
            let known = !entry.run.is_empty() && !run.is_empty();
            known && entry.run != run
        });
        let Some(other) = other else { return Ok(()) };
        let since = *other.contested.get_or_insert_with(Instant::now);
        if other.last_contact.at() > since {
            Err(SessionConflict::Alive)
        } else if since.elapsed() < grace {
            Err(SessionConflict::Silent)
        } else {
            Ok(())
        }
    }

    /// Registers a session, and cancels an older one of the same node.
    pub(crate) fn enter(&self, node: &str, run: &str, down: Down) -> Registration {
        let [replaced, redirected, removed] = std::array::from_fn(|_| CancellationToken::new());
        let last_contact = LastContact::now();
        let mut by_node = self.by_node.locked();
        let number = by_node.get(node).map_or(0, |older| older.number + 1);
        let entry = Entry {
            number,
            run: run.to_owned(),
            last_contact: last_contact.clone(),
            contested: None,
            down,
            replaced: replaced.clone(),
            redirected: redirected.clone(),
            removed: removed.clone(),
        };
        if let Some(older) = by_node.insert(node.to_owned(), entry) {
            older.replaced.cancel();
        }
        Registration {
            sessions: self.clone(),
            node: node.to_owned(),
            number,
            last_contact,
            replaced,
            redirected,
            removed,
        }
    }

    /// Asks the agent of a node to open a tunnel; false where it is not connected.
    pub(crate) async fn request_tunnel(&self, node: &str, open: OpenTunnel) -> bool {
        let down = {
            let by_node = self.by_node.locked();
            by_node.get(node).map(|entry| entry.down.clone())
        };
        let Some(down) = down else { return false };
        let message = ServerMessage {
            message: Some(Message::OpenTunnel(open)),
        };
        down.send(Ok(message)).await.is_ok()
    }
}

impl Drop for Registration {
    fn drop(&mut self) {
        let mut by_node = self.sessions.by_node.locked();
        if by_node
            .get(&self.node)
            .is_some_and(|entry| entry.number == self.number)
        {
            by_node.remove(&self.node);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TIMEOUT: Duration = Duration::from_secs(12);

    async fn passes(seconds: u64) {
        tokio::time::advance(Duration::from_secs(seconds)).await;
    }

    #[tokio::test(start_paused = true)]
    async fn of_two_machines_that_are_one_node_the_running_one_keeps_its_session() {
        let sessions = Registry::default();
        let (down, _receiver) = mpsc::channel(1);
        let original = sessions.enter("a", "boot-1", down);
        assert_eq!(
            sessions.check_takeover("a", "boot-1", TIMEOUT),
            Ok(()),
            "it connects again"
        );
        assert_eq!(
            sessions.check_takeover("a", "", TIMEOUT),
            Ok(()),
            "nobody knows better"
        );
        assert_eq!(
            sessions.check_takeover("a", "boot-2", TIMEOUT),
            Err(SessionConflict::Silent)
        );
        passes(5).await;
        original.last_contact.renew();
        passes(60).await;
        assert_eq!(
            sessions.check_takeover("a", "boot-2", TIMEOUT),
            Err(SessionConflict::Alive)
        );
        drop(original);
        assert_eq!(sessions.check_takeover("a", "boot-2", TIMEOUT), Ok(()));
    }

    #[tokio::test(start_paused = true)]
    async fn a_machine_that_crashed_gets_its_session_back() {
        let sessions = Registry::default();
        let (down, _receiver) = mpsc::channel(1);
        let before = sessions.enter("a", "boot-1", down.clone());
        assert_eq!(
            sessions.check_takeover("a", "boot-2", TIMEOUT),
            Err(SessionConflict::Silent)
        );
        passes(12).await;
        assert_eq!(sessions.check_takeover("a", "boot-2", TIMEOUT), Ok(()));
        let _after = sessions.enter("a", "boot-2", down);
        assert!(before.replaced.is_cancelled());
    }
}
