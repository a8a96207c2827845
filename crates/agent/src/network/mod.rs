//! The pods' network: rules that follow the cluster's facts, and an interface for each pod.
//!
//! [`NetworkManager`] makes all changes of rules and routes, one after the other. Workers request a pod's admission, and connect the pod once
//! its rules stand; the gate, a program that containers begin with, holds their commands back until then.

mod api_proxy;
mod begun;
mod drain;
mod feed;
mod handles;
mod host_ports;
pub(crate) mod ingress;
mod listeners;
mod manager;
mod member;
pub(crate) mod netd;
mod overlap;
mod paths;
mod probes;
mod refusals;
mod sweep;
mod timer;
mod watchdog;

use std::{
    collections::BTreeSet,
    net::{IpAddr, Ipv4Addr, Ipv6Addr},
    sync::{Arc, Mutex, RwLock, RwLockReadGuard, RwLockWriteGuard},
    time::Duration,
};

use skep_agent_node::{
    MachineFacts,
    config::AgentConfig,
    spec::{PodIpv6, service_links},
};
use skep_api::{Ipv6Prefix, Object, Pod, PrimaryFamily, Service};
use skep_net_kernel::{Dataplane, Interface};
use skep_net_plan::{Planner, facts::Facts, names::ResolvConf};
use skep_proto::{NetworkFacts, NetworkSettings};
use skep_sys::{Locked, RwLocked};
use tokio::sync::{Notify, mpsc, oneshot, watch};

pub(crate) use self::{
    begun::{has_begun, is_held},
    handles::Handles,
    manager::NetworkManager,
    member::Member,
    probes::probe_nodes,
    sweep::sweep_connections,
};
use self::{drain::Revisions, host_ports::HostPorts, netd::Netd};
use crate::error::with_causes;

/// The capacity of the manager's queue; senders wait while it is full.
const COMMANDS_MAX: usize = 64;

/// The pods' network, for those who use it.
pub(crate) struct Network {
    dataplane: Arc<dyn Dataplane>,
    /// The network facts, and the rules derived from them.
    planner: Arc<RwLock<Planner>>,
    revisions: Revisions,
    ports: HostPorts,
    pub(crate) netd: Netd,
    commands: mpsc::Sender<Command>,
    /// Uids of pods that have gone and whose rules are to go.
    gone: Mutex<BTreeSet<String>>,
    is_gone: Notify,
    /// Somebody may have changed the node's settings.
    is_touched: Notify,
    /// Established connections may have become stale.
    rules_changed: Notify,
    /// `None` until the first rules stand.
    ipv6: watch::Sender<Option<Ipv6>>,
}

/// Which pods of the node have IPv6.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Ipv6 {
    prefix: Option<Ipv6Prefix>,
    primary: PrimaryFamily,
    /// The node's address in the pod CIDR, if that is the only one that pods are sure to reach.
    gateway: Option<Ipv6Addr>,
    /// The namespaces with mutual TLS, if their proxies carry IPv4.
    except: BTreeSet<String>,
}

impl Ipv6 {
    fn prefix_of(&self, pod: &Pod) -> Option<Ipv6Prefix> {
        self.prefix
            .filter(|_| !self.except.contains(&pod.metadata.namespace))
    }
}

/// Whoever waits for the rules to be as they should.
type Reply = oneshot::Sender<Result<(), String>>;

/// A command for the network manager.
enum Command {
    /// Apply the facts from a server.
    Learn(NetworkFacts),
    /// Go on with what was known when the agent ended.
    Remember(Vec<Object>, Option<NetworkSettings>),
    /// Give pods addresses of this block.
    Begin(String),
    /// Avoid the endpoints on these nodes.
    Avoid(BTreeSet<String>),
    /// Let a pod in.
    Admit(Member, Reply),
    /// A pod could not be connected: try again.
    Repair(Member),
    /// A pod is about to receive the addresses of a name, which a policy may let it connect to.
    Resolved {
        uid: String,
        name: String,
        addresses: Vec<IpAddr>,
        keep: Duration,
        reply: Reply,
    },
}

/// The manager's end of the orders.
pub(crate) struct Commands(mpsc::Receiver<Command>);

impl Network {
    /// The network, and the commands for its [`NetworkManager`].
    pub(crate) fn new(config: &AgentConfig, dataplane: Arc<dyn Dataplane>) -> (Self, Commands) {
        let (commands, receiver) = mpsc::channel(COMMANDS_MAX);
        let planner = Planner::new(&config.node_name, feed::settings(None, ""));
        let network = Self {
            netd: Netd::new(config),
            dataplane,
            planner: Arc::new(RwLock::new(planner)),
            revisions: Revisions::default(),
            ports: HostPorts::default(),
            commands,
            gone: Mutex::default(),
            is_gone: Notify::new(),
            is_touched: Notify::new(),
            rules_changed: Notify::new(),
            ipv6: watch::Sender::default(),
        };
        (network, Commands(receiver))
    }

    /// Queues the facts from a server. Waits while the manager's queue is full.
    pub(crate) async fn learn(&self, facts: NetworkFacts) {
        self.command(Command::Learn(facts)).await;
    }

    /// All nodes that answer have the rules of this revision.
    pub(crate) fn settle(&self, revision: u64) {
        self.revisions.settled.send_replace(revision);
    }

    /// Goes on with what was known when the agent ended.
    pub(crate) async fn remember(&self, facts: Vec<Object>, settings: Option<NetworkSettings>) {
        self.command(Command::Remember(facts, settings)).await;
    }

    /// Pods have addresses of this block from now on.
    pub(crate) async fn begin(&self, block: &str) {
        self.command(Command::Begin(block.to_owned())).await;
    }

    /// Lets a pod with this address in, whose network namespace is that of this process: returns once its rules stand.
    ///
    /// # Errors
    /// Why they do not, in words.
    pub(crate) async fn admit(&self, pod: &Arc<Pod>, address: Ipv4Addr, pid: i32) -> Result<Member, String> {
        let member = Member::new(pod, address, pid, self.resolver());
        let (reply, answer) = oneshot::channel();
        self.command(Command::Admit(member.clone(), reply)).await;
        let admitted = answer.await;
        admitted.unwrap_or_else(|_| Err("the agent is ending".to_owned()))?;
        Ok(member)
    }

    /// Connects a pod that was let in. Repeated, it changes nothing.
    ///
    /// # Errors
    /// The kernel's error. The manager tries again while the pod is there.
    pub(crate) async fn connect(&self, member: &Member) -> Result<(), String> {
        let answers_inside = member.interface.resolver.is_some();
        if answers_inside {
            // Its names are there before its processes are.
            self.netd.serve(member).await?;
        }
        match self.attach(member).await {
            Ok(()) => {
                if !answers_inside {
                    self.netd.serve(member).await?;
                }
                self.netd.attach(member).await
            }
            // The engine reports the process's exit to the waiting worker.
            Err(skep_net_kernel::Error::Gone(_)) => Ok(()),
            Err(error) => {
                self.command(Command::Repair(member.clone())).await;
                Err(format!("cannot connect the pod: {}", with_causes(&error)))
            }
        }
    }

    /// A pod gets no interface before its proxy for mutual TLS, if it needs one.
    async fn attach(&self, member: &Member) -> Result<(), skep_net_kernel::Error> {
        self.netd
            .protect(member, self.primary())
            .await
            .map_err(mesh_error)?;
        let interface = self.interface(member);
        self.dataplane.attach(&interface).await?;
        // The manager fits only pods that are connected.
        if self.interface(member) == interface {
            Ok(())
        } else {
            self.fit(member).await
        }
    }

    /// A pod's interface as it should be now.
    fn interface(&self, member: &Member) -> Interface {
        let prefix = self
            .ipv6
            .borrow()
            .as_ref()
            .and_then(|ipv6| ipv6.prefix_of(&member.pod));
        Interface {
            ipv6: prefix.is_some(),
            ..member.interface.clone()
        }
    }

    /// Brings the MTU and the IPv6 address of a connected pod up to date.
    async fn fit(&self, member: &Member) -> Result<(), skep_net_kernel::Error> {
        match self.dataplane.fit(&self.interface(member)).await {
            Err(skep_net_kernel::Error::Gone(_)) => Ok(()),
            fitted => fitted,
        }
    }

    /// A pod's IPv6 configuration; `None` until the first rules are applied, and on an engine's network.
    pub(crate) fn ipv6_of(&self, pod: &Pod, machine: &MachineFacts) -> Option<PodIpv6> {
        self.ipv6.borrow().as_ref().map(|ipv6| PodIpv6 {
            prefix: ipv6.prefix_of(pod),
            host: machine.ipv6.filter(|_| ipv6.prefix.is_some()).or(ipv6.gateway),
            primary: ipv6.primary,
        })
    }

    /// The family of the first addresses of the node's pods; IPv4 on an engine's network.
    pub(crate) fn primary(&self) -> PrimaryFamily {
        let known = self.ipv6.borrow().as_ref().map(|ipv6| ipv6.primary);
        known.unwrap_or_else(|| self.planner().facts().primary())
    }

    fn resolver(&self) -> IpAddr {
        let primary = self.primary();
        self.planner().settings().resolver(primary)
    }

    /// Follows the changes of [`Self::ipv6_of`].
    pub(crate) fn ipv6_changes(&self) -> watch::Receiver<Option<Ipv6>> {
        self.ipv6.subscribe()
    }

    /// True if the node has IPv6; before the first rules, if the cluster has.
    fn has_ipv6(&self) -> bool {
        let known = self.ipv6.borrow().as_ref().map(|ipv6| ipv6.prefix);
        known.unwrap_or_else(|| self.planner().facts().ipv6()).is_some()
    }

    /// Connects a pod again that has lost its interface.
    async fn reconnect(&self, member: &Member) -> Result<(), skep_net_kernel::Error> {
        self.attach(member).await?;
        // Its questions came in by the interface that is gone.
        if member.interface.resolver.is_none()
            && let Err(error) = self.netd.serve(member).await
        {
            tracing::warn!(error, pod = %member.pod.metadata.key(), "cannot serve DNS for the pod");
        }
        Ok(())
    }

    /// Answers the questions for names of pods on the node's own network.
    ///
    /// # Errors
    /// Why it cannot, in words.
    pub(crate) async fn serve_node(&self, node_name: &str) -> Result<(), String> {
        self.netd.serve_node(node_name).await
    }

    /// Opens the node's ports that lead to a pod, on the node itself.
    ///
    /// # Errors
    /// The port that another program has.
    pub(crate) async fn open_ports(&self, pod: &Pod, address: Ipv4Addr) -> Result<(), String> {
        self.ports.open(pod, self.primary().address(address)).await
    }

    /// Sets the node's devices, routes and rules again: the engine has restarted, or the uplink has changed.
    pub(crate) fn prepare_again(&self) {
        self.is_touched.notify_one();
    }

    /// Nothing of a pod runs any more: its address may be another's next.
    pub(crate) fn leave(&self, uid: &str) {
        self.ports.close(uid);
        self.netd.leave(uid);
        self.gone.locked().insert(uid.to_owned());
        self.is_gone.notify_one();
    }

    /// Removes all that the pods of this owner have in the kernel.
    ///
    /// # Errors
    /// The kernel's error.
    pub(crate) async fn tear_down(&self, owner: &str) -> Result<(), String> {
        let gone = self.dataplane.tear_down(owner).await;
        gone.map_err(|error| with_causes(&error))
    }

    /// A pod's resolver configuration, given the machine's; and the cluster domain.
    pub(crate) fn names(&self, pod: &Pod, machine: &ResolvConf) -> (ResolvConf, String) {
        let resolver = self.resolver();
        let domain = self.planner().settings().domain.clone();
        (ResolvConf::for_pod(pod, machine, resolver, &domain), domain)
    }

    /// Follows the revision of the facts.
    pub(crate) fn known(&self) -> watch::Receiver<u64> {
        self.revisions.known.subscribe()
    }

    /// Reads the facts, which do not change meanwhile.
    pub(crate) fn with_facts<T>(&self, read: impl FnOnce(&Facts) -> T) -> T {
        read(self.planner().facts())
    }

    /// Variables with the addresses of the API and, unless the pod opts out, of the services of its namespace.
    pub(crate) fn service_links(&self, pod: &Pod) -> Vec<(String, String)> {
        let planner = self.planner();
        let api = planner.facts().get::<Service>(&Service::api_key());
        let wants_all = pod.spec.enable_service_links != Some(false);
        let others = planner.facts().list::<Service>(Some(&pod.metadata.namespace));
        let others = others
            .take_while(|_| wants_all)
            .map(|(_, service)| service)
            .filter(|service| !service.is_api());
        api.into_iter().chain(others).flat_map(service_links).collect()
    }

    fn planner(&self) -> RwLockReadGuard<'_, Planner> {
        self.planner.read_locked()
    }

    fn change(&self) -> RwLockWriteGuard<'_, Planner> {
        self.planner.write_locked()
    }

    fn take_gone(&self) -> BTreeSet<String> {
        std::mem::take(&mut self.gone.locked())
    }

    /// The manager lives as long as the agent: at its end nobody does anything.
    async fn command(&self, command: Command) {
        drop(self.commands.send(command).await);
    }
}

fn mesh_error(error: String) -> skep_net_kernel::Error {
    skep_net_kernel::Error::Kernel {
        doing: "set up mutual TLS".to_owned(),
        source: std::io::Error::other(error),
    }
}
