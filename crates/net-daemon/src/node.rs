//! The state that the services share: facts, the node's readiness, sockets, and the channel to the agent.

use std::{
    net::IpAddr,
    path::PathBuf,
    sync::{RwLock, RwLockReadGuard},
    time::Duration,
};

use skep_net_plan::{facts::Facts, settings::Settings};
use skep_sys::RwLocked;
use tokio::{
    sync::{mpsc, watch},
    time::Instant,
};

use crate::{Event, NodeReadiness, Report, Subject, routes::Routes, sockets::Sockets};

const ABANDONED_AFTER: Duration = Duration::from_secs(30);

pub(crate) struct Node {
    pub(crate) name: String,
    /// The agent's data directory.
    pub(crate) directory: PathBuf,
    pub(crate) known: RwLock<ClusterView>,
    /// Signals new facts and certificates, and the agent's end.
    pub(crate) changes: watch::Sender<()>,
    pub(crate) state: watch::Sender<State>,
    pub(crate) sockets: Sockets,
    pub(crate) routes: Routes,
    /// For answers and state, whose number the agent's commands bound.
    pub(crate) reports: mpsc::UnboundedSender<Report>,
    /// For reports that traffic causes.
    pub(crate) limited: mpsc::Sender<Report>,
}

pub(crate) struct ClusterView {
    pub(crate) facts: Facts,
    pub(crate) settings: Settings,
}

#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct State {
    pub(crate) readiness: NodeReadiness,
    pub(crate) agent_lost: Option<Instant>,
    /// A successor has taken over.
    pub(crate) is_replaced: bool,
}

impl Node {
    pub(crate) fn known(&self) -> RwLockReadGuard<'_, ClusterView> {
        self.known.read_locked()
    }

    pub(crate) fn state(&self) -> State {
        *self.state.borrow()
    }

    /// Dropped if there is no agent.
    pub(crate) fn report(&self, report: Report) {
        drop(self.reports.send(report));
    }

    /// Dropped if there is no agent, or it does not keep up.
    pub(crate) fn event(&self, subject: Subject, is_warning: bool, reason: &str, message: String) {
        drop(self.limited.try_send(Report::Event(Event {
            subject,
            is_warning,
            reason: reason.to_owned(),
            message,
        })));
    }
}

impl ClusterView {
    pub(crate) fn resolver(&self) -> IpAddr {
        self.settings.resolver(self.facts.primary())
    }
}

impl State {
    pub(crate) fn is_ready(&self) -> bool {
        self.readiness.is_ready == Some(true)
    }

    /// True without an agent for so long that the rules may be wrong, and servers are about to count the node as lost.
    pub(crate) fn is_abandoned(&self) -> bool {
        self.agent_lost
            .is_some_and(|lost| lost.elapsed() >= ABANDONED_AFTER)
    }
}

/// Runs blocking work on a thread for it.
pub(crate) async fn blocking<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> T {
    match tokio::task::spawn_blocking(work).await {
        Ok(done) => done,
        Err(error) if error.is_panic() => std::panic::resume_unwind(error.into_panic()),
        // The runtime is shutting down.
        Err(_) => std::future::pending().await,
    }
}
