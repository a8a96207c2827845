//! The control plane of mutual TLS on a node: starts and stops a proxy for each pod of a labelled namespace, and one for the
//! node's own processes, and supplies their capture rules, policies and certificates.
//!
//! This module handles no connection: the proxy itself is [`crate::mtls`].

mod context;
mod pod;
mod strict;

use std::{
    collections::{BTreeMap, BTreeSet},
    io,
    net::IpAddr,
    os::fd::{AsFd, OwnedFd},
    sync::{Arc, Mutex},
    time::Duration,
};

use skep_api::mtls::SpiffeId;
use skep_net_kernel::{Namespace, tcp_socket};
use skep_net_plan::{
    IpFamily,
    mesh::{Policy, namespaces},
};
use skep_proto::PodUsage;
use skep_sys::Locked;
use tokio::{net::TcpListener, time::timeout};

use self::{context::Context, pod::PodProxy, strict::Strict};
use crate::{
    Certificate, MeshPod, Report,
    handover::HandoverState,
    mtls::{Error, Listeners, Proxy},
    node::{Node, blocking},
    sockets::Group,
};

/// The interval at which rules that could not be set are tried again.
const RETRY_EVERY: Duration = Duration::from_secs(5);

/// By family.
const NODE_SOCKETS: [&str; 2] = ["mesh node", "mesh node IPv6"];
const BACKLOG: u32 = 4096;

/// The proxies of a node.
pub(crate) struct Mesh {
    context: Arc<Context>,
    /// All connected pods by uid.
    pods: Mutex<BTreeMap<String, Arc<PodProxy>>>,
    node_proxy: Mutex<Option<NodeProxy>>,
    /// As last reported to the agent.
    identities: Mutex<BTreeSet<SpiffeId>>,
}

struct NodeProxy {
    proxy: Proxy,
    gateway: IpAddr,
    port: u16,
    _socket: Group,
}

impl Mesh {
    pub(crate) fn new(node: Arc<Node>) -> Self {
        Self {
            context: Arc::new(Context::new(node)),
            pods: Mutex::default(),
            node_proxy: Mutex::default(),
            identities: Mutex::default(),
        }
    }

    /// Diverts the connections of a pod if its namespace is labelled; has to succeed before the pod is connected. Idempotent.
    pub(crate) async fn enter(&self, pod: MeshPod) -> Result<(), Error> {
        let Some(namespace) = pod.process.open()? else {
            return Ok(());
        };
        let proxy = {
            let mut pods = self.pods.locked();
            let uid = pod.uid.clone();
            if pods
                .get(&uid)
                .is_none_or(|known| known.pod.process != pod.process)
            {
                pods.insert(uid.clone(), Arc::new(PodProxy::new(pod, namespace)));
            }
            Arc::clone(&pods[&uid])
        };
        proxy.reconcile(&self.context).await?;
        if proxy.proxy().is_some() {
            self.context.node.changes.send_replace(());
        }
        Ok(())
    }

    pub(crate) fn leave(&self, uid: &str) {
        self.pods.locked().remove(uid);
    }

    /// Removes the pods whose process has ended.
    pub(crate) fn prune(&self) {
        self.pods
            .locked()
            .retain(|_, proxy| proxy.pod.process.is_running());
    }

    /// Applies changed facts to the running pods, for ever.
    pub(crate) async fn follow(&self) {
        let node = &self.context.node;
        let mut changes = node.changes.subscribe();
        let mut written = Strict::read(&node.directory).unwrap_or_default();
        loop {
            let mut is_done = true;
            for proxy in self.meshed_pods() {
                if let Err(error) = proxy.reconcile(&self.context).await {
                    self.context.warn(Some(&proxy.pod.uid), &error);
                    is_done = false;
                }
            }
            self.report_identities();
            let policies = self.meshed_pods().into_iter();
            let strict =
                Strict::of(policies.map(|proxy| (proxy.pod.uid.clone(), proxy.policy(&self.context))));
            if strict != written {
                let directory = node.directory.clone();
                match blocking(move || strict.write(&directory).map(|()| strict)).await {
                    Ok(strict) => written = strict,
                    Err(error) => tracing::warn!(%error, "cannot save which pods refuse plaintext"),
                }
            }
            if is_done {
                drop(changes.changed().await);
            } else {
                drop(timeout(RETRY_EVERY, changes.changed()).await);
            }
        }
    }

    fn report_identities(&self) {
        let meshed = self
            .meshed_pods()
            .into_iter()
            .filter(|proxy| proxy.policy(&self.context).mode.is_some());
        let mut wanted: BTreeSet<_> = meshed.map(|proxy| proxy.id()).collect();
        wanted.extend(self.node_proxy.locked().is_some().then(|| self.node_id()));
        let mut reported = self.identities.locked();
        if *reported != wanted {
            let ids = wanted.iter().map(ToString::to_string).collect();
            self.context.node.report(Report::Identities(ids));
            *reported = wanted;
        }
    }

    /// Replaces the certificates. One that is in use stays: the agent may not have a replacement yet.
    pub(crate) fn set_certificates(&self, certificates: Vec<Certificate>) {
        let mut used: BTreeSet<_> = self.pods().iter().map(|proxy| proxy.id()).collect();
        used.insert(self.node_id());
        let mut known = self.context.certificates.locked();
        for certificate in certificates {
            let Some(id) = SpiffeId::parse(&certificate.id) else {
                continue;
            };
            if known.get(&id).is_none_or(|(known, _)| *known != certificate)
                && let Ok(tls) = certificate.tls()
            {
                known.insert(id.clone(), (certificate, tls));
            }
            used.insert(id);
        }
        known.retain(|id, _| used.contains(id));
        self.context.node.changes.send_replace(());
    }

    /// Starts the proxy of the node's processes unless it runs, and returns its port on loopback.
    pub(crate) fn start_node_proxy(&self, gateway: IpAddr, port: u16) -> Result<u16, Error> {
        let mut running = self.node_proxy.locked();
        let node = &self.context.node;
        if let Some(running) = running.as_ref().filter(|running| running.gateway == gateway) {
            return Ok(running.port);
        }
        let family = IpFamily::of(gateway);
        let name = NODE_SOCKETS[family as usize];
        let outbound = match node.sockets.take(name) {
            Some([socket]) => listener(socket)?,
            None => {
                let socket = tcp_socket(family)?;
                socket.set_reuseaddr(true)?;
                socket.bind((family.localhost(), port).into())?;
                socket.listen(BACKLOG)?
            }
        };
        let port = outbound.local_addr()?.port();
        let socket = node.sockets.keep(name.to_owned(), &[outbound.as_fd()])?;
        let listeners = Listeners {
            inbound: None,
            outbound,
        };
        let shared = self.context.shared(gateway)?;
        let view = self.context.view(self.node_id(), None);
        *running = Some(NodeProxy {
            proxy: Proxy::start(
                shared,
                view,
                Namespace::current()?.into(),
                listeners,
                Policy::default(),
            ),
            gateway,
            port,
            _socket: socket,
        });
        node.changes.send_replace(());
        Ok(port)
    }

    /// Reports the traffic that the proxies of pods have counted.
    pub(crate) fn report_flows(&self) {
        for proxy in self.pods() {
            if let Some(flows) = proxy.flows(&self.context) {
                let usage = PodUsage {
                    uid: proxy.pod.uid.clone(),
                    flows,
                    ..PodUsage::default()
                };
                drop(self.context.node.limited.try_send(Report::Flows(usage.into())));
            }
        }
    }

    /// The state for a successor.
    pub(crate) fn handover_state(&self) -> HandoverState {
        let certificates = self
            .context
            .certificates
            .locked()
            .values()
            .map(|(pem, _)| pem.clone())
            .collect();
        HandoverState {
            pods: self.pods().iter().map(|proxy| proxy.pod.clone()).collect(),
            node_proxy: self.node_proxy.locked().as_ref().map(|running| running.gateway),
            certificates,
            ..HandoverState::default()
        }
    }

    /// Leaves new connections to a successor.
    pub(crate) fn stop_listening(&self) {
        self.pods()
            .iter()
            .filter_map(|pod| pod.proxy())
            .for_each(Proxy::stop_listening);
        if let Some(running) = &*self.node_proxy.locked() {
            running.proxy.stop_listening();
        }
    }

    /// After [`Self::stop_listening`]: follows the successor's policies and drops the proxies without connections; true if none is left.
    pub(crate) fn drain(&self) -> bool {
        let mut pods = self.pods.locked();
        let mut node_proxy = self.node_proxy.locked();
        pods.retain(|_, pod| pod.proxy().is_some_and(|proxy| !proxy.has_ended()));
        node_proxy.take_if(|running| running.proxy.has_ended());
        if let Some(strict) = Strict::read(&self.context.node.directory) {
            for (uid, pod) in pods.iter() {
                pod.proxy().inspect(|proxy| proxy.set_policy(strict.policy(uid)));
            }
        }
        pods.is_empty() && node_proxy.is_none()
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.pod_count() == 0 && self.node_proxy.locked().is_none()
    }

    pub(crate) fn pod_count(&self) -> usize {
        self.pods.locked().len()
    }

    /// The pods that have a proxy or need one. Changed facts mean nothing to the others.
    fn meshed_pods(&self) -> Vec<Arc<PodProxy>> {
        let labelled: BTreeSet<String> = namespaces(&self.context.node.known().facts).cloned().collect();
        let pods = self.pods.locked();
        pods.values()
            .filter(|one| one.proxy().is_some() || labelled.contains(&one.pod.namespace))
            .cloned()
            .collect()
    }

    fn pods(&self) -> Vec<Arc<PodProxy>> {
        self.pods.locked().values().cloned().collect()
    }

    fn node_id(&self) -> SpiffeId {
        SpiffeId::Node(self.context.node.name.clone())
    }
}

fn listener(inherited: OwnedFd) -> io::Result<TcpListener> {
    TcpListener::from_std(inherited.into())
}
