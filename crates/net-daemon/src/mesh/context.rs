//! The proxies' access to facts, certificates and events.

use std::{
    collections::BTreeMap,
    net::IpAddr,
    sync::{Arc, Mutex, Weak},
};

use skep_api::mtls::SpiffeId;
use skep_net_ingress::MeshProxy;
use skep_net_plan::mesh::Peer;
use skep_pki::WorkloadTls;
use skep_sys::{Locked, with_causes};
use tokio::sync::watch;

use crate::{
    Certificate, Subject,
    mtls::{Cluster, Error},
    node::Node,
};

/// State shared by the proxies of a node.
pub(super) struct Context {
    pub(super) node: Arc<Node>,
    pub(super) certificates: Mutex<BTreeMap<SpiffeId, (Certificate, WorkloadTls)>>,
    /// Created for the first proxy.
    shared: Mutex<Weak<crate::mtls::Node>>,
}

/// The [`Context`] of one proxy.
pub(super) struct View {
    context: Arc<Context>,
    id: SpiffeId,
    /// The pod's uid.
    pod: Option<String>,
}

impl Context {
    pub(super) fn new(node: Arc<Node>) -> Self {
        Self {
            node,
            certificates: Mutex::default(),
            shared: Mutex::default(),
        }
    }

    pub(super) fn shared(&self, gateway: IpAddr) -> Result<Arc<crate::mtls::Node>, Error> {
        let mut known = self.shared.locked();
        if let Some(shared) = known.upgrade().filter(|shared| shared.gateway == gateway) {
            return Ok(shared);
        }
        let shared = Arc::new(crate::mtls::Node::new(gateway)?);
        *known = Arc::downgrade(&shared);
        Ok(shared)
    }

    pub(super) fn view(self: &Arc<Self>, id: SpiffeId, pod: Option<String>) -> View {
        View {
            context: Arc::clone(self),
            id,
            pod,
        }
    }

    pub(super) fn peer(&self, address: IpAddr) -> Peer {
        let known = self.node.known();
        Peer::at(&known.facts, &known.settings, address)
    }

    /// Records an event of a pod, or else of the node.
    pub(super) fn warn(&self, pod: Option<&str>, error: &Error) {
        let reason = match error {
            Error::Plaintext { .. } => "PlaintextRefused",
            _ => "MutualTLSFailed",
        };
        let subject = pod.map_or(Subject::Node, |uid| Subject::Pod(uid.to_owned()));
        self.node.event(subject, true, reason, with_causes(error));
    }
}

impl Cluster for View {
    fn id(&self) -> &SpiffeId {
        &self.id
    }

    fn tls(&self) -> Option<WorkloadTls> {
        Some(self.context.certificates.locked().get(&self.id)?.1.clone())
    }

    fn peer(&self, address: IpAddr) -> Peer {
        self.context.peer(address)
    }

    fn routes(&self) -> Option<&Arc<MeshProxy>> {
        self.context.node.routes.proxy()
    }

    fn changes(&self) -> watch::Receiver<()> {
        self.context.node.changes.subscribe()
    }

    fn report(&self, error: &Error) {
        self.context.warn(self.pod.as_deref(), error);
    }
}
