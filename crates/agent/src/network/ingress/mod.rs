//! The node's proxy for Ingresses: a process of its own, `skep ingress`. As pods do, it goes on when the agent ends; the next
//! agent starts another one, which takes over its listening sockets.
//!
//! [`Ingress`] collects the proxy's updates, from the facts that servers send for the network. [`supervise`] starts the proxy while
//! there is something to serve, and sends it the updates.

mod facts;
mod process;
mod status;
mod supervisor;

use std::{
    path::{Path, PathBuf},
    sync::{Mutex, MutexGuard},
};

use skep_agent_node::config::{AgentConfig, IngressConfig};
use skep_api::{Kind, NodeIngress, Object, ObjectKey};
use skep_sys::Locked;
use skep_upgrade::Finding;
use tokio::sync::Notify;

use self::facts::Changes;
pub(crate) use self::supervisor::{Handles, supervise};

/// The Unix socket by which a proxy takes over from the one before, in an agent's directory.
pub(crate) fn socket(directory: &Path) -> PathBuf {
    directory.join("ingress.sock")
}

/// State shared by the agent's tasks: the proxy's pending updates and its status.
pub(crate) struct Ingress {
    changes: Mutex<Changes>,
    has_changed: Notify,
    status: Mutex<Option<NodeIngress>>,
    /// Whether this agent's own proxy has applied an update, or how it has failed; `None` before either.
    outcome: Mutex<Option<Result<(), String>>>,
    /// True if the previous agent has left a proxy.
    had_predecessor: bool,
}

impl Ingress {
    /// The proxy of the agent before this one goes on until there is a new one: the node's status does not change for it.
    pub(crate) fn new(config: &AgentConfig) -> Self {
        let changes = Mutex::new(Changes::new(&config.node_name));
        let config = config
            .ingress
            .as_ref()
            .filter(|_| socket(&config.data_dir).exists());
        Self {
            changes,
            has_changed: Notify::new(),
            status: Mutex::new(config.map(IngressConfig::status)),
            outcome: Mutex::default(),
            had_predecessor: config.is_some(),
        }
    }

    /// An object is there or has changed. To be called while the network's facts are locked, as [`Self::remove`].
    pub(crate) fn put(&self, object: &Object) {
        self.changes()
            .record(object.kind(), || object.key(), Some(object));
    }

    /// An object is gone.
    pub(crate) fn remove(&self, kind: Kind, key: &ObjectKey) {
        self.changes().record(kind, || key.clone(), None);
    }

    /// The facts are complete up to this revision. After a snapshot, everything may be different.
    pub(crate) fn know(&self, revision: u64, is_snapshot: bool) {
        let mut changes = self.changes();
        changes.revision = revision;
        changes.needs_resync |= is_snapshot;
        drop(changes);
        self.has_changed.notify_one();
    }

    /// The node's rules are those of this revision: it is reported to a server once the proxy has it as well.
    pub(crate) fn rules_applied(&self, revision: u64) {
        self.changes().unreported = Some(revision);
        self.has_changed.notify_one();
    }

    /// The field `status.ingress` of the node.
    pub(crate) fn status(&self) -> Option<NodeIngress> {
        self.status.locked().clone()
    }

    /// For the trial of an upgrade. A request would prove less: the proxy of the previous agent may answer it.
    pub(crate) fn finding(&self) -> Finding {
        let outcome = self.outcome.locked().clone();
        match (outcome, self.status()) {
            (Some(Err(why)), _) if self.had_predecessor => Finding::Broken(why),
            (Some(Err(why)), _) => Finding::Unavailable(why),
            (_, None) => Finding::Unused,
            (None, Some(_)) => Finding::Pending,
            (Some(Ok(())), Some(status)) if status.message.is_empty() => Finding::Works,
            (Some(Ok(())), Some(status)) => Finding::Unavailable(status.message),
        }
    }

    fn set_outcome(&self, outcome: Option<Result<(), String>>) {
        *self.outcome.locked() = outcome;
    }

    /// Returns true if the status has changed.
    fn set_status(&self, status: Option<NodeIngress>) -> bool {
        let mut known = self.status.locked();
        let has_changed = *known != status;
        *known = status;
        has_changed
    }

    fn changes(&self) -> MutexGuard<'_, Changes> {
        self.changes.locked()
    }
}
