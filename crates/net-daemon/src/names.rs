//! The DNS server of the node's pods, which answers in each pod's own network namespace.

use std::{
    collections::BTreeMap,
    net::{IpAddr, Ipv4Addr},
    os::fd::{AsFd, BorrowedFd},
    sync::{
        Arc, Mutex,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use async_trait::async_trait;
use skep_api::EgressPolicy;
use skep_net_dns::{BindTarget, Client, Cluster, DomainServers, PodServers, Resolver, Settings};
use skep_net_plan::{
    dns_config::DnsConfig,
    names::{self, Answer, NotReady, RecordType, ResolvConf},
};
use skep_sys::{Locked, with_causes};
use tokio::{sync::oneshot, time::timeout};

use crate::{
    DnsClient, Process, Report,
    dns_listener::{Listener, Place},
    node::{Node, blocking},
};

/// How long an answer waits for the agent to allow its addresses; clients give up after 5 s.
const ALLOW_TIMEOUT: Duration = Duration::from_secs(4);

/// The name server in Docker's containers, which configurations of nginx and HAProxy state.
const DOCKER_ADDRESS: IpAddr = IpAddr::V4(Ipv4Addr::new(127, 0, 0, 11));

/// The DNS server, and its clients.
pub(crate) struct Names {
    cluster: Arc<ResolverView>,
    domains: Vec<DomainServers>,
    /// With its address, which the cluster decides.
    resolver: Mutex<Option<(IpAddr, Resolver)>>,
    /// By the pod's uid.
    served: Mutex<BTreeMap<String, Served>>,
    /// Held while sockets are opened: a container's start and an inspection of it may both connect its pod.
    opening: tokio::sync::Mutex<()>,
}

struct Served {
    dns_client: DnsClient,
    /// The name of the sockets, which differs for each place.
    socket_group: String,
    listeners: Vec<Listener>,
}

/// The resolver's view of the cluster.
struct ResolverView {
    node: Arc<Node>,
    number: AtomicU64,
    /// Answers that wait for the agent, by number.
    waiting: Mutex<BTreeMap<u64, oneshot::Sender<()>>>,
}

impl Names {
    pub(crate) fn new(node: Arc<Node>, domains: Vec<DomainServers>) -> Self {
        Self {
            cluster: Arc::new(ResolverView {
                node,
                number: AtomicU64::default(),
                waiting: Mutex::default(),
            }),
            domains,
            resolver: Mutex::default(),
            served: Mutex::default(),
            opening: tokio::sync::Mutex::default(),
        }
    }

    /// Answers a client from now on, unless its process or interface has gone.
    ///
    /// # Errors
    /// In words, if the server cannot listen for it.
    pub(crate) async fn serve(&self, dns_client: DnsClient) -> Result<(), String> {
        let _opening = self.opening.lock().await;
        let (address, resolver) = self.resolver();
        let Some(socket_group) = socket_group(&dns_client, address) else {
            return Ok(());
        };
        let is_served = |served: &Served| {
            served.socket_group == socket_group && served.dns_client.process == dns_client.process
        };
        if self.served.locked().get(&dns_client.uid).is_some_and(is_served) {
            return Ok(());
        }
        let replaced = self.served.locked().remove(&dns_client.uid);
        let node = Arc::clone(&self.cluster.node);
        let opened = blocking(move || {
            drop(replaced);
            open(&node, &resolver, address, dns_client, socket_group).map_err(|error| with_causes(&*error))
        });
        if let Some(served) = opened.await? {
            self.served.locked().insert(served.dns_client.uid.clone(), served);
        }
        Ok(())
    }

    /// Checks that the resolver answers a name of the cluster.
    ///
    /// # Errors
    /// Why it does not, in words.
    pub(crate) async fn check(&self) -> Result<(), String> {
        let name = format!("dns-version.{}", self.cluster.node.known().settings.domain);
        let checked = self.resolver().1.check(&name).await;
        checked.map_err(|error| format!("its resolver does not answer {name}: {error}"))
    }

    /// See [`Resolver::failing_servers`].
    pub(crate) async fn failing_servers(&self) -> Vec<std::net::SocketAddr> {
        self.resolver().1.failing_servers().await
    }

    /// Open sockets would keep the pod's network namespace.
    pub(crate) fn end(&self, uid: &str) {
        self.served.locked().remove(uid).into_iter().for_each(close);
    }

    /// Ends the clients whose process has ended.
    pub(crate) fn prune(&self) {
        let mut served = self.served.locked();
        let ended = served.extract_if(.., |_, served| {
            !served.dns_client.process.is_none_or(Process::is_running)
        });
        ended.for_each(|(_, served)| close(served));
    }

    pub(crate) fn dns_clients(&self) -> Vec<DnsClient> {
        let served = self.served.locked();
        served.values().map(|served| served.dns_client.clone()).collect()
    }

    /// Leaves new queries to a successor; pending ones are still answered.
    pub(crate) fn stop_listening(&self) {
        let served = self.served.locked();
        let listeners = served.values().flat_map(|served| &served.listeners);
        listeners.for_each(|listener| listener.serving.stop_listening());
    }

    pub(crate) fn allowed(&self, number: u64) {
        self.cluster.waiting.locked().remove(&number);
    }

    /// Releases the answers that wait for an agent that has ended.
    pub(crate) fn stop_waiting(&self) {
        self.cluster.waiting.locked().clear();
    }

    fn resolver(&self) -> (IpAddr, Resolver) {
        let address = self.cluster.node.known().resolver();
        let mut known = self.resolver.locked();
        known.take_if(|(at, _)| *at != address);
        let new = || {
            let settings = Settings {
                address,
                machine: Box::new(|| of_machine().servers()),
                domains: self.domains.clone(),
            };
            (address, Resolver::new(self.cluster.clone(), settings))
        };
        known.get_or_insert_with(new).clone()
    }
}

/// Removing a listener's rules blocks, which would delay the answers to other pods.
fn close(served: Served) {
    for rules in served.listeners.into_iter().filter_map(|listener| listener.rules) {
        tokio::task::spawn_blocking(move || drop(rules));
    }
}

/// A socket is bound to the index of an interface, and a recreated interface has another one.
fn socket_group(dns_client: &DnsClient, address: IpAddr) -> Option<String> {
    Some(match &dns_client.interface {
        Some(name) => {
            let index = nix::net::if_::if_nametoindex(name.as_str()).ok()?;
            format!("dns {address} interface {index}")
        }
        None => format!("dns {address} namespace {}", dns_client.process?.namespace),
    })
}

/// `None` if the process has ended. Blocks.
fn open(
    node: &Node,
    resolver: &Resolver,
    address: IpAddr,
    dns_client: DnsClient,
    socket_group: String,
) -> Result<Option<Served>, Box<dyn std::error::Error>> {
    let opened = dns_client.process.map(Process::open).transpose()?.flatten();
    let namespace = opened.as_ref().map(AsFd::as_fd);
    let target = match (&dns_client.interface, namespace) {
        (Some(interface), _) => BindTarget::Interface(interface),
        (None, Some(namespace)) => BindTarget::Namespace(namespace),
        (None, None) => return Ok(None),
    };
    let client = client(&dns_client, address, namespace)?;
    let place = Place {
        sockets: &node.sockets,
        target,
        inside: opened.as_ref().filter(|_| dns_client.interface.is_none()),
    };
    let listen = |address, group| place.listen(resolver, address, client.clone(), group);
    let mut listeners = vec![listen(address, socket_group.clone())?];
    if dns_client.at_docker_address && dns_client.interface.is_none() {
        // A pod that runs already may have a name server of its own there.
        match listen(DOCKER_ADDRESS, format!("{socket_group} docker")) {
            Ok(listener) => listeners.push(listener),
            Err(error) => tracing::warn!(%error, pod = dns_client.name, "cannot answer at {DOCKER_ADDRESS}"),
        }
    }
    Ok(Some(Served {
        dns_client,
        socket_group,
        listeners,
    }))
}

fn client(
    dns_client: &DnsClient,
    resolver: IpAddr,
    namespace: Option<BorrowedFd<'_>>,
) -> std::io::Result<Client> {
    let mut addresses = dns_client.servers.clone();
    addresses.retain(|server| ![resolver, DOCKER_ADDRESS].contains(server));
    let namespace = namespace.filter(|_| !addresses.is_empty());
    let namespace = namespace
        .map(|namespace| namespace.try_clone_to_owned())
        .transpose()?;
    Ok(Client {
        namespace: dns_client.namespace.clone(),
        pod: dns_client.name.clone(),
        uid: dns_client.uid.clone(),
        searches: [dns_client.searches.clone(), of_machine().searches].concat(),
        servers: namespace.map(|namespace| PodServers {
            addresses,
            namespace: Arc::new(namespace),
        }),
    })
}

fn of_machine() -> ResolvConf {
    ResolvConf::of_machine(|path| std::fs::read_to_string(path).ok())
}

impl ResolverView {
    /// Whether connections may depend on the names that pods look up.
    fn has_policies(&self) -> bool {
        self.node
            .known()
            .facts
            .list::<EgressPolicy>(None)
            .next()
            .is_some()
    }
}

#[async_trait]
impl Cluster for ResolverView {
    fn lookup(&self, client: &Client, name: &str, wanted: RecordType) -> Result<Option<Answer>, NotReady> {
        let known = self.node.known();
        names::Names::new(&known.facts, &known.settings)
            .asked_by(&client.namespace, &client.pod)
            .lookup(name, wanted)
    }

    fn lookup_in_stack(&self, client: &Client, name: &str, wanted: RecordType) -> Option<Answer> {
        let known = self.node.known();
        names::Names::new(&known.facts, &known.settings)
            .asked_by(&client.namespace, &client.pod)
            .lookup_in_stack(&client.namespace, name, wanted)
    }

    fn config(&self) -> Option<Arc<DnsConfig>> {
        self.node.known().facts.dns_config().cloned()
    }

    async fn answered(&self, client: &Client, name: &str, addresses: &[IpAddr], keep: Duration) {
        // A pod that chooses its name servers could make an allowed name mean any address.
        if client.servers.is_some() || !self.has_policies() || self.node.state().agent_lost.is_some() {
            return;
        }
        let number = self.number.fetch_add(1, Ordering::Relaxed);
        let (sender, allowed) = oneshot::channel();
        self.waiting.locked().insert(number, sender);
        let resolved = Report::Resolved {
            number,
            uid: client.uid.clone(),
            name: name.to_owned(),
            addresses: addresses.to_vec(),
            keep,
        };
        let permission = async {
            if self.node.limited.send(resolved).await.is_ok() {
                drop(allowed.await);
            }
        };
        // If the rules cannot be changed, the connection is refused, and the node reports why.
        drop(timeout(ALLOW_TIMEOUT, permission).await);
        self.waiting.locked().remove(&number);
    }
}
