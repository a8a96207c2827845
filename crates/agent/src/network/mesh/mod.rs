//! Mutual TLS between workloads: runs a proxy for each pod of a labelled namespace, and one for the node's own processes.

mod certificates;
mod context;
mod pod;

use std::{
    collections::BTreeMap,
    net::{IpAddr, Ipv4Addr},
    sync::{Arc, Mutex, RwLock},
};

use skep_api::{Pod, mtls::SpiffeId};
use skep_dataplane::{Dataplane, Interface, Namespace};
use skep_mesh::{Error, Listeners, Proxy};
use skep_network::{Planner, mesh::Policy};
use skep_proto::Flow;
use skep_sys::Locked;

use self::{certificates::Slot, context::Context, pod::PodProxy};
use super::Network;
use crate::{
    checkpoint::Checkpoint,
    config::AgentConfig,
    node::{Events, Link},
};

/// The handles used by certificate renewal.
pub(crate) struct Handles {
    pub(crate) config: Arc<AgentConfig>,
    pub(crate) events: Arc<Events>,
    pub(crate) link: Arc<Link>,
    pub(crate) checkpoint: Arc<Checkpoint>,
    pub(crate) network: Arc<Network>,
}

/// The proxies of a node.
pub(crate) struct Mesh {
    context: Arc<Context>,
    /// All connected pods by uid: their namespaces may be labelled at any time.
    pods: Mutex<BTreeMap<String, Arc<PodProxy>>>,
    node_proxy: Mutex<Option<(Proxy, Arc<Slot>)>>,
}

/// Obtains and renews certificates, and lets the proxies record events.
pub(crate) async fn run(handles: Arc<Handles>) {
    let context = &handles.network.mesh.context;
    context.events.get_or_init(|| Arc::clone(&handles.events));
    certificates::keep(&handles, context).await;
}

impl Mesh {
    pub(crate) fn new(planner: Arc<RwLock<Planner>>) -> Self {
        Self {
            context: Arc::new(Context::new(planner)),
            pods: Mutex::default(),
            node_proxy: Mutex::default(),
        }
    }

    /// Sets the node's address in the pod CIDR; required before any proxy starts.
    pub(crate) fn prepare(&self, gateway: IpAddr) {
        self.context.set_gateway(gateway);
    }

    /// Diverts the connections of a pod if its namespace is labelled; has to succeed before the pod is connected. Idempotent.
    pub(crate) async fn enter(&self, pod: &Arc<Pod>, interface: &Interface) -> Result<(), Error> {
        let namespace = match Namespace::of_process(interface.pid) {
            // It has ended, or is simulated.
            Err(skep_dataplane::Error::Gone(_)) => return Ok(()),
            namespace => namespace?,
        };
        let proxy = {
            let (mut pods, uid) = (self.pods.locked(), &pod.metadata.uid);
            if pods.get(uid).is_none_or(|known| known.pid != interface.pid) {
                pods.insert(uid.clone(), Arc::new(PodProxy::new(pod, interface, namespace)));
            }
            Arc::clone(&pods[uid])
        };
        proxy.reconcile(&self.context).await
    }

    pub(crate) fn leave(&self, uid: &str) {
        self.pods.locked().remove(uid);
    }

    /// Applies changed facts to the running pods; false if that has to be retried.
    pub(crate) async fn reconcile(&self) -> bool {
        self.context.changes.send_replace(());
        let pods: Vec<_> = self.pods.locked().values().cloned().collect();
        let mut is_done = true;
        for proxy in pods {
            if let Err(error) = proxy.reconcile(&self.context).await {
                self.context.warn(Some(&proxy.pod), &error);
                is_done = false;
            }
        }
        is_done
    }

    /// Starts the proxy of the node's processes, and returns its port on loopback; `None` in a simulated network.
    pub(crate) async fn start_node_proxy(
        &self,
        dataplane: &dyn Dataplane,
        node: &str,
    ) -> Result<Option<u16>, Error> {
        let Some(outbound) = dataplane.listen((Ipv4Addr::LOCALHOST, 0).into()).await? else {
            return Ok(None);
        };
        let port = outbound.local_addr()?.port();
        let id = SpiffeId::Node(node.to_owned());
        let view = self.context.view(id.clone(), None);
        let listeners = Listeners {
            inbound: None,
            outbound,
        };
        let proxy = Proxy::start(
            self.context.node()?,
            view,
            Namespace::current()?.into(),
            listeners,
            Policy::default(),
        );
        *self.node_proxy.locked() = Some((proxy, self.context.certificates.slot(id)));
        Ok(Some(port))
    }

    /// The traffic that a pod's proxy has counted.
    pub(crate) fn flows(&self, uid: &str) -> Vec<Flow> {
        let proxy = self.pods.locked().get(uid).cloned();
        proxy.map_or_else(Vec::new, |proxy| proxy.flows(&self.context))
    }
}
