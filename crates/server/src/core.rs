//! [`Core`]: state shared by the server's tasks: store, agent sessions, leases, TLS.

use std::{sync::Arc, time::Instant};

use skep_controllers::Settings;
use skep_providers::config::AutoscalingConfig;
use skep_state::{Change, Entry, Outcome, State};
use skep_store::{ProposeError, Store};
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use crate::{
    agents::{Heard, Leases, Reports, Sessions},
    alerts,
    authorize::Access,
    clock::now,
    dashboard::Links,
    failure::Failure,
    history::History,
    identity::Home,
    members::Departure,
    metrics::Metrics,
    network::Network,
    peers::Channels,
    read::{Documents, Pages},
    sessions::{Greeting, Wakes},
    streams::tunnels::Tunnels,
};

/// State shared by the server's tasks.
pub(crate) struct Core {
    pub store: Store,
    pub access: Access,
    pub settings: Settings,
    pub autoscaling: AutoscalingConfig,
    pub secret_sources: skep_secrets::LocalSources,
    pub leases: Leases,
    pub heard: Heard,
    pub sessions: Sessions,
    pub wakes: Wakes,
    pub greeting: Greeting,
    pub network: Network,
    pub reports: Reports,
    pub metrics: Metrics,
    pub tunnels: Tunnels,
    pub blobs: skep_exchange::Tracker,
    pub upgrade: crate::tasks::upgrade::Published,
    pub pages: Pages,
    /// Held during a prediction of `skep what-if`, so that predictions take one core at most.
    pub predicting: Arc<tokio::sync::Mutex<()>>,
    pub history: History,
    pub links: Links,
    pub alert_queues: alerts::Queues,
    pub frames: Arc<skep_rest::FrameCache>,
    pub documents: Arc<Documents>,
    pub addresses: Vec<String>,
    /// This server's identity in its cluster; `None` for a single server.
    pub home: Option<Arc<Home>>,
    /// Connections to the other servers; `None` for a single server.
    pub peers: Option<Arc<Channels>>,
    pub departure: Departure,
    pub started: Instant,
    pub shutdown: CancellationToken,
}

impl Core {
    /// True while this server is the leader.
    pub(crate) fn leads(&self) -> bool {
        *self.store.leadership().borrow()
    }

    /// Records a sign of life of the node, which is reported to the leader in time.
    pub(crate) fn hear(&self, node: &str) {
        self.leases.renew(node);
        if self.peers.is_some() {
            self.heard.note(node);
        }
    }

    /// This server's own state, which may lag behind the leader's.
    pub(crate) fn state(&self) -> State {
        self.store.state()
    }

    /// As [`Core::state`], shared instead of cloned.
    pub(crate) fn view(&self) -> Arc<State> {
        self.store.view()
    }

    /// A linearizable read, with every write acknowledged before the call; this server's own state if `stale_ok`.
    pub(crate) async fn read(&self, stale_ok: bool) -> Result<State, Failure> {
        if stale_ok {
            return Ok(self.store.state());
        }
        self.store
            .read()
            .await
            .map_err(|error| Failure::Unavailable(error.to_string()))
    }

    /// Writes changes as one log entry; returns once they are committed and applied.
    pub(crate) async fn propose(
        &self,
        request_id: &str,
        changes: Vec<Change>,
    ) -> Result<Vec<Outcome>, Failure> {
        let entry = Entry {
            request_id: request_id.to_owned(),
            sent: None,
            now: now(),
            changes,
        };
        self.store.propose(entry).await.map_err(|error| match error {
            ProposeError::TooLarge { .. } => Failure::TooLarge(error.to_string()),
            _ => Failure::Unavailable(error.to_string()),
        })
    }

    /// Watches the revision of this server's own state.
    pub(crate) fn revisions(&self) -> watch::Receiver<u64> {
        self.store.revisions()
    }
}
