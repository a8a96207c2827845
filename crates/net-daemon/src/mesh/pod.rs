//! Keeps the proxy and the rules in a pod's network namespace in line with the label of its namespace.

use std::{
    os::fd::AsFd,
    sync::{Arc, OnceLock},
};

use skep_api::{IpFamily, ObjectKey, mtls::SpiffeId};
use skep_net_kernel::Namespace;
use skep_net_plan::mesh::{Capture, Policy};
use skep_proto::Flow;
use tokio::sync::Mutex;

use super::{Context, listener};
use crate::{
    MeshPod,
    mtls::{Error, Listeners, Proxy},
    node::blocking,
    sockets::Group,
};

pub(super) struct PodProxy {
    pub(super) pod: MeshPod,
    namespace: Arc<Namespace>,
    /// Once started, a proxy stays for its open connections.
    running: OnceLock<(Proxy, Capture, Group)>,
    /// Whether the rules divert connections; `None` at first, as a predecessor may have left some.
    is_diverted: Arc<Mutex<Option<bool>>>,
}

impl PodProxy {
    pub(super) fn new(pod: MeshPod, namespace: Namespace) -> Self {
        Self {
            pod,
            namespace: Arc::new(namespace),
            running: OnceLock::new(),
            is_diverted: Arc::default(),
        }
    }

    pub(super) fn id(&self) -> SpiffeId {
        SpiffeId::Account(ObjectKey::new(&self.pod.namespace, &self.pod.account))
    }

    pub(super) fn proxy(&self) -> Option<&Proxy> {
        self.running.get().map(|(proxy, ..)| proxy)
    }

    pub(super) fn policy(&self, context: &Context) -> Policy {
        let key = ObjectKey::new(&self.pod.namespace, &self.pod.name);
        Policy::of(&context.node.known().facts, &key)
    }

    pub(super) async fn reconcile(self: &Arc<Self>, context: &Arc<Context>) -> Result<(), Error> {
        let mut is_diverted = Arc::clone(&self.is_diverted).lock_owned().await;
        let policy = self.policy(context);
        if let Some(proxy) = self.proxy() {
            proxy.set_policy(policy.clone());
        }
        let wanted = Some(policy.mode.is_some());
        if *is_diverted == wanted {
            return Ok(());
        }
        let this = Arc::clone(self);
        let context = Arc::clone(context);
        blocking(move || this.apply(&context, policy).map(|()| *is_diverted = wanted)).await
    }

    pub(super) fn flows(&self, context: &Context) -> Option<Vec<Flow>> {
        Some(self.proxy()?.flows(&context.peer(self.pod.address)))
    }

    fn apply(&self, context: &Arc<Context>, policy: Policy) -> Result<(), Error> {
        let is_meshed = policy.mode.is_some();
        // The connections that a predecessor still carries need the rules of a released proxy.
        if self.proxy().is_none() && (is_meshed || context.node.sockets.is_inherited(&self.socket_group())) {
            self.start(context, policy)?;
        }
        Ok(match self.running.get() {
            None => self.namespace.remove_rules(self.family()),
            Some((_, capture, _)) if is_meshed => {
                self.namespace.replace_rules(self.family(), &capture.rules())
            }
            Some((_, capture, _)) => self.namespace.replace_rules(self.family(), &capture.released()),
        }?)
    }

    fn family(&self) -> IpFamily {
        IpFamily::of(self.pod.address)
    }

    fn socket_group(&self) -> String {
        format!("mesh namespace {}", self.pod.process.namespace)
    }

    fn start(&self, context: &Arc<Context>, policy: Policy) -> Result<(), Error> {
        let sockets = &context.node.sockets;
        let [inbound, outbound] = match sockets.take(&self.socket_group()) {
            Some([inbound, outbound]) => [listener(inbound)?, listener(outbound)?],
            None => Listeners::of_pod(&self.namespace, self.family(), &self.pod.ports)?,
        };
        let group = sockets.keep(self.socket_group(), &[inbound.as_fd(), outbound.as_fd()])?;
        let destinations = {
            let known = context.node.known();
            [known.settings.pods, known.settings.services].map(|block| known.facts.primary().block(block))
        };
        let capture = Capture {
            address: self.pod.address,
            gateway: self.pod.gateway,
            destinations,
            inbound_port: inbound.local_addr()?.port(),
            outbound_port: outbound.local_addr()?.port(),
        };
        let listeners = Listeners {
            inbound: Some(inbound),
            outbound,
        };
        let view = context.view(self.id(), Some(self.pod.uid.clone()));
        let shared = context.shared(self.pod.gateway)?;
        let proxy = Proxy::start(shared, view, Arc::clone(&self.namespace), listeners, policy);
        self.running.get_or_init(|| (proxy, capture, group));
        Ok(())
    }
}
