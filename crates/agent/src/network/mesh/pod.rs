//! Keeps the proxy and the rules in a pod's network namespace in line with the label of its namespace.

use std::{
    net::IpAddr,
    sync::{Arc, OnceLock},
};

use skep_api::{Pod, mtls::SpiffeId};
use skep_dataplane::{Interface, Namespace};
use skep_mesh::{Error, Listeners, Proxy};
use skep_network::mesh::{Capture, Policy};
use skep_proto::Flow;
use tokio::sync::Mutex;

use super::{Context, Slot};
use crate::blocking::blocking;

pub(super) struct PodProxy {
    pub(super) pod: Arc<Pod>,
    /// The process whose network namespace it is.
    pub(super) pid: u32,
    address: IpAddr,
    namespace: Arc<Namespace>,
    /// Once started, a proxy stays for its open connections.
    running: OnceLock<(Proxy, Capture)>,
    rules: Arc<Mutex<Rules>>,
}

#[derive(Default)]
enum Rules {
    /// The previous agent may have left some.
    #[default]
    Unknown,
    Inactive,
    Active {
        _certificate: Arc<Slot>,
    },
}

impl PodProxy {
    pub(super) fn new(pod: &Arc<Pod>, interface: &Interface, namespace: Namespace) -> Self {
        Self {
            pod: Arc::clone(pod),
            pid: interface.pid,
            address: interface.address,
            namespace: Arc::new(namespace),
            running: OnceLock::new(),
            rules: Arc::default(),
        }
    }

    pub(super) async fn reconcile(self: &Arc<Self>, context: &Arc<Context>) -> Result<(), Error> {
        let mut rules = Arc::clone(&self.rules).lock_owned().await;
        let policy = Policy::of(context.planner().facts(), &self.pod.metadata.key());
        if let Some((proxy, _)) = self.running.get() {
            proxy.set_policy(policy.clone());
        }
        let wanted = match (&*rules, policy.mode) {
            (Rules::Inactive, None) | (Rules::Active { .. }, Some(_)) => return Ok(()),
            (_, None) => Rules::Inactive,
            (_, Some(_)) => Rules::Active {
                _certificate: context.certificates.slot(SpiffeId::of(&self.pod)),
            },
        };
        let (this, context) = (Arc::clone(self), Arc::clone(context));
        blocking(move || this.apply(&context, policy).map(|()| *rules = wanted)).await
    }

    pub(super) fn flows(&self, context: &Context) -> Vec<Flow> {
        self.running
            .get()
            .map_or_else(Vec::new, |(proxy, _)| proxy.flows(&context.peer(self.address)))
    }

    fn apply(&self, context: &Arc<Context>, policy: Policy) -> Result<(), Error> {
        let rules = match (policy.mode, self.running.get()) {
            (None, None) => return Ok(self.namespace.remove_rules()?),
            (None, Some(_)) => Capture::released(),
            (Some(_), None) => self.start(context, policy)?.rules(),
            (Some(_), Some((_, capture))) => capture.rules(),
        };
        Ok(self.namespace.replace_rules(&rules)?)
    }

    fn start(&self, context: &Arc<Context>, policy: Policy) -> Result<Capture, Error> {
        let ports = self
            .pod
            .spec
            .lasting_containers()
            .flat_map(|container| &container.ports);
        let declared: Vec<_> = ports.map(|port| port.container_port).collect();
        let (listeners, [inbound_port, outbound_port]) = Listeners::of_pod(&self.namespace, &declared)?;
        let node = context.node()?;
        let settings = context.planner().settings().clone();
        let capture = Capture {
            address: self.address,
            gateway: node.gateway,
            destinations: [settings.pods, settings.services],
            inbound_port,
            outbound_port,
        };
        let view = context.view(SpiffeId::of(&self.pod), Some(Arc::clone(&self.pod)));
        let proxy = Proxy::start(node, view, Arc::clone(&self.namespace), listeners, policy);
        self.running.get_or_init(|| (proxy, capture));
        Ok(capture)
    }
}
