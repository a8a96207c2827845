//! The proxies' access to the agent: facts, certificates and events.

use std::{
    net::IpAddr,
    sync::{Arc, Mutex, OnceLock, RwLock, RwLockReadGuard, Weak},
};

use skep_api::{Pod, mtls::SpiffeId};
use skep_mesh::{Cluster, Error, Node};
use skep_network::{Planner, mesh::Peer};
use skep_sys::{Locked, RwLocked};
use skep_trust::WorkloadTls;
use tokio::sync::watch;

use super::certificates::Certificates;
use crate::{
    error::with_causes,
    network::Refusals,
    node::{Events, Note},
};

/// State shared by the proxies of a node.
pub(super) struct Context {
    pub(super) events: OnceLock<Arc<Events>>,
    pub(super) certificates: Certificates,
    /// Signals new facts and certificates.
    pub(super) changes: watch::Sender<()>,
    planner: Arc<RwLock<Planner>>,
    gateway: Mutex<Option<IpAddr>>,
    /// Created for the first proxy.
    node: Mutex<Weak<Node>>,
    warnings: Mutex<Refusals>,
}

/// The [`Context`] of one proxy.
pub(super) struct View {
    context: Arc<Context>,
    id: SpiffeId,
    pod: Option<Arc<Pod>>,
}

impl Context {
    pub(super) fn new(planner: Arc<RwLock<Planner>>) -> Self {
        Self {
            events: OnceLock::new(),
            certificates: Certificates::default(),
            changes: watch::Sender::default(),
            planner,
            gateway: Mutex::default(),
            node: Mutex::default(),
            warnings: Mutex::default(),
        }
    }

    pub(super) fn set_gateway(&self, gateway: IpAddr) {
        *self.gateway.locked() = Some(gateway);
    }

    pub(super) fn node(&self) -> Result<Arc<Node>, Error> {
        let gateway = self.gateway.locked().ok_or(skep_dataplane::Error::Unprepared)?;
        let mut known = self.node.locked();
        if let Some(node) = known.upgrade().filter(|node| node.gateway == gateway) {
            return Ok(node);
        }
        let node = Arc::new(Node::new(gateway)?);
        *known = Arc::downgrade(&node);
        Ok(node)
    }

    pub(super) fn view(self: &Arc<Self>, id: SpiffeId, pod: Option<Arc<Pod>>) -> View {
        View {
            context: Arc::clone(self),
            id,
            pod,
        }
    }

    pub(super) fn planner(&self) -> RwLockReadGuard<'_, Planner> {
        self.planner.read_locked()
    }

    pub(super) fn peer(&self, address: IpAddr) -> Peer {
        let planner = self.planner();
        Peer::at(planner.facts(), planner.settings(), address)
    }

    /// Records a rate-limited event of a pod, or else of the node.
    pub(super) fn warn(&self, pod: Option<&Pod>, error: &Error) {
        let Some(events) = self.events.get() else {
            return;
        };
        let (uid, message) = (pod.map_or("", |pod| &pod.metadata.uid), with_causes(error));
        if !self.warnings.locked().is_news(&format!("{uid} {message}")) {
            return;
        }
        let reason = match error {
            Error::Plaintext { .. } => "PlaintextRefused",
            _ => "MutualTLSFailed",
        };
        match pod {
            Some(pod) => events.pod(
                pod,
                Note {
                    warning: true,
                    reason,
                    message,
                    ..Note::default()
                },
            ),
            None => events.node(true, reason, message),
        }
    }
}

impl Cluster for View {
    fn id(&self) -> &SpiffeId {
        &self.id
    }

    fn tls(&self) -> Option<WorkloadTls> {
        self.context.certificates.tls(&self.id)
    }

    fn peer(&self, address: IpAddr) -> Peer {
        self.context.peer(address)
    }

    fn changes(&self) -> watch::Receiver<()> {
        self.context.changes.subscribe()
    }

    fn report(&self, error: &Error) {
        self.context.warn(self.pod.as_deref(), error);
    }
}
