//! The agent's side of `skep netd`, the process that answers names, runs mutual TLS and announces addresses, also without an agent.
//!
//! [`Netd`] records what that process has to do, so that [`supervise`] can start one when it is first needed, and again after a
//! crash.

mod attachments;
mod certificates;
mod process;
mod supervisor;

use std::{
    collections::{BTreeMap, BTreeSet},
    net::IpAddr,
    sync::Mutex,
    time::Duration,
};

use skep_agent_node::config::AgentConfig;
use skep_api::{
    Kind, Object, ObjectKey, Pod, PrimaryFamily,
    stack::{NetworkOptions, STACK},
};
use skep_net_daemon::{AttachedPod, Call, DnsClient, MeshPod, NetdCommand, Process, line};
use skep_net_plan::{Planner, attachment::Assignment, facts::reduced};
use skep_proto::Flow;
use skep_sys::Locked;
use tokio::{
    sync::{Notify, mpsc, oneshot},
    time::timeout,
};

use self::{attachments::Attachments, certificates::Certificates};
pub(crate) use self::{
    certificates::renew_certificates,
    supervisor::{Handles, supervise},
};
use super::Member;

/// Covers the start of the process and its takeover.
const CALL_TIMEOUT: Duration = Duration::from_secs(45);

/// The interface of programs on the node's own network.
const LOOPBACK: &str = "lo";

/// The orders for the node's netd.
pub(crate) struct Netd {
    state: Mutex<State>,
    /// The process is needed, or the facts for it are complete.
    wake: Notify,
    certificates: Certificates,
    pub(crate) attachments: Attachments,
}

#[derive(Default)]
struct State {
    is_needed: bool,
    /// Lines for the running process.
    orders: Option<mpsc::UnboundedSender<Vec<u8>>>,
    /// True once the running process has answered a call.
    has_answered: bool,
    /// How the last process has failed.
    failure: Option<String>,
    /// The node's address in the pod CIDR.
    gateway: Option<IpAddr>,
    /// By the pod's uid, which is empty for the node's own network.
    dns_clients: BTreeMap<String, DnsClient>,
    pods: BTreeMap<String, MeshPod>,
    node_proxy: Option<Call>,
    flows: BTreeMap<String, Vec<Flow>>,
    number: u64,
    /// Calls without an answer, by number.
    waiting: BTreeMap<u64, (Call, oneshot::Sender<Result<u16, String>>)>,
}

impl Netd {
    pub(super) fn new(config: &AgentConfig) -> Self {
        let state = State {
            // That of the previous agent would go on with old facts.
            is_needed: skep_net_daemon::socket(&config.data_dir).exists(),
            ..State::default()
        };
        Self {
            state: Mutex::new(state),
            wake: Notify::new(),
            certificates: Certificates::default(),
            attachments: Attachments::default(),
        }
    }

    /// Passes on a changed fact. To be called while the planner is locked, as [`Self::remove`] and [`Self::commit`].
    pub(super) fn put(&self, object: Object) {
        let mut state = self.state.locked();
        state.is_needed |= NetdCommand::is_balanced(&object);
        if let Some(command) = NetdCommand::for_change(object) {
            state.send(&command);
        }
    }

    pub(super) fn remove(&self, kind: Kind, key: ObjectKey) {
        if let Some(command) = NetdCommand::for_removal(kind, key) {
            self.state.locked().send(&command);
        }
    }

    /// Passes on the address of a pod that ran before the agent's start. The planner, and so its snapshot, has none until it admits the pod.
    pub(super) fn put_adopted(&self, planner: &Planner, pod: &Pod) {
        let fact = planner.facts().pod(&pod.metadata.key());
        if !pod.status.pod_ip.is_empty()
            && fact.is_some_and(|fact| fact.address.is_none())
            && let Some(pod) = reduced(&pod.clone().into())
        {
            let state = self.state.locked();
            state.send(&NetdCommand::Put(pod));
            state.send(&NetdCommand::Commit);
        }
    }

    /// Ends a batch of changes; after a snapshot, passes on all facts.
    pub(super) fn commit(&self, planner: &Planner, is_snapshot: bool) {
        let mut state = self.state.locked();
        match (&state.orders, is_snapshot) {
            (Some(_), true) => state.send_facts(planner),
            (Some(_), false) => state.send(&NetdCommand::Commit),
            (None, _) => {
                state.is_needed |= is_snapshot && skep_net_daemon::has_balancers(planner.facts());
                self.wake.notify_one();
            }
        }
    }

    /// Passes on the nodes that do not answer probes. To be called while the planner is locked.
    pub(super) fn set_unreachable(&self, nodes: &BTreeSet<String>) {
        self.send(&NetdCommand::Unreachable(nodes.clone()));
    }

    /// Sets the node's address in the pod CIDR; required before any proxy starts.
    pub(super) fn prepare(&self, gateway: IpAddr) {
        self.state.locked().gateway = Some(gateway);
    }

    /// Answers the DNS queries of a pod from now on.
    ///
    /// # Errors
    /// In words, if the server cannot listen for it.
    pub(super) async fn serve(&self, member: &Member) -> Result<(), String> {
        let pod = &member.pod;
        let interface = &member.interface;
        let Some(process) = Process::of(interface.pid) else {
            return Ok(());
        };
        let options = NetworkOptions::of(&pod.metadata).unwrap_or_default();
        self.answer(DnsClient {
            // On its own networks, the engine answers there.
            at_docker_address: pod.metadata.labels.contains_key(STACK) && options.engine_networks.is_empty(),
            servers: options.name_servers,
            uid: pod.metadata.uid.clone(),
            namespace: pod.metadata.namespace.clone(),
            name: pod.metadata.name.clone(),
            searches: pod
                .spec
                .dns_config
                .iter()
                .flat_map(|config| config.searches.clone())
                .collect(),
            process: Some(process),
            interface: interface.resolver.is_none().then(|| interface.name.clone()),
        })
        .await
    }

    /// Answers programs on the node's own network from now on.
    ///
    /// # Errors
    /// As for a pod.
    pub(super) async fn serve_node(&self, node_name: &str) -> Result<(), String> {
        self.answer(DnsClient {
            name: node_name.to_owned(),
            interface: Some(LOOPBACK.to_owned()),
            ..DnsClient::default()
        })
        .await
    }

    async fn answer(&self, dns_client: DnsClient) -> Result<(), String> {
        self.state
            .locked()
            .dns_clients
            .insert(dns_client.uid.clone(), dns_client.clone());
        self.call(Call::Answer(dns_client)).await.map(drop)
    }

    /// Diverts the connections of a pod while its namespace is labelled; has to succeed before the pod is connected.
    pub(super) async fn protect(&self, member: &Member, primary: PrimaryFamily) -> Result<(), String> {
        let Some(process) = Process::of(member.interface.pid) else {
            return Ok(());
        };
        let pod = mesh_pod(
            &member.pod,
            process,
            primary.address(member.interface.address),
            self.gateway()?,
        );
        self.state.locked().pods.insert(pod.uid.clone(), pod.clone());
        self.call(Call::Protect(pod)).await.map(drop)
    }

    /// Has netd keep the second interfaces of a connected pod. [`Attachments::wait`] returns the outcome.
    pub(super) async fn attach(&self, member: &Member) -> Result<(), String> {
        let Some(Assignment::Interfaces(attachments)) = Assignment::of(&member.pod) else {
            return Ok(());
        };
        let Some(process) = Process::of(member.interface.pid) else {
            return Ok(());
        };
        let pod = AttachedPod {
            uid: member.pod.metadata.uid.clone(),
            process,
            attachments,
        };
        self.attachments.enter(&pod);
        self.call(Call::Attach(pod)).await.map(drop)
    }

    /// Starts the proxy of the node's processes, and returns its port on loopback.
    pub(super) async fn start_node_proxy(&self) -> Result<u16, String> {
        let gateway = self.gateway()?;
        let port = self.call(Call::NodeProxy { gateway, port: 0 }).await?;
        self.state.locked().node_proxy = Some(Call::NodeProxy { gateway, port });
        Ok(port)
    }

    pub(super) fn leave(&self, uid: &str) {
        self.attachments.leave(uid);
        let mut state = self.state.locked();
        state.dns_clients.remove(uid);
        state.pods.remove(uid);
        state.flows.remove(uid);
        state.send(&NetdCommand::Leave(uid.to_owned()));
    }

    /// Checks that this agent's netd serves. The answer to a query does not prove that: it may come from that of the previous agent.
    ///
    /// # Errors
    /// Why it does not, in words.
    pub(crate) fn check_serves(&self) -> Result<(), String> {
        let state = self.state.locked();
        if state.has_answered {
            return Ok(());
        }
        let how = state.failure.as_deref().unwrap_or("does not answer");
        Err(format!("skep netd {how}"))
    }

    /// Records how the process has failed.
    fn lose(&self, how: &str) {
        let mut state = self.state.locked();
        state.orders = None;
        state.has_answered = false;
        state.failure = Some(how.to_owned());
    }

    /// The traffic that a pod's proxy had counted at its last report.
    pub(crate) fn flows(&self, uid: &str) -> Vec<Flow> {
        self.state.locked().flows.get(uid).cloned().unwrap_or_default()
    }

    fn gateway(&self) -> Result<IpAddr, String> {
        let gateway = self.state.locked().gateway;
        gateway.ok_or_else(|| skep_net_kernel::Error::Unprepared.to_string())
    }

    fn send(&self, command: &NetdCommand) {
        self.state.locked().send(command);
    }

    async fn call(&self, call: Call) -> Result<u16, String> {
        let (sender, answer) = oneshot::channel();
        let number = {
            let mut state = self.state.locked();
            state.number += 1;
            let number = state.number;
            state.send(&NetdCommand::Call(number, call.clone()));
            state.waiting.insert(number, (call, sender));
            state.is_needed = true;
            number
        };
        self.wake.notify_one();
        let answer = timeout(CALL_TIMEOUT, answer).await;
        self.state.locked().waiting.remove(&number);
        match answer {
            Ok(Ok(answer)) => answer,
            _ => Err("skep netd does not answer; see the agent's log".to_owned()),
        }
    }
}

impl State {
    fn send(&self, command: &NetdCommand) {
        if let Some(orders) = &self.orders {
            // The supervisor notices the process's exit.
            drop(orders.send(line(command)));
        }
    }

    fn send_facts(&self, planner: &Planner) {
        self.send(&NetdCommand::Unreachable(planner.avoided().clone()));
        self.send(&NetdCommand::Snapshot(planner.settings().clone()));
        let commands = planner.facts().objects().filter_map(NetdCommand::for_change);
        commands.for_each(|command| self.send(&command));
        self.send(&NetdCommand::Commit);
    }

    /// Repeats all calls for a new process. Those that nobody waits for have the number 0.
    fn send_calls(&self, attached: Vec<AttachedPod>) {
        let dns_clients = self.dns_clients.values().cloned().map(Call::Answer);
        let pods = self.pods.values().cloned().map(Call::Protect);
        let done = dns_clients
            .chain(pods)
            .chain(attached.into_iter().map(Call::Attach))
            .chain(self.node_proxy.clone())
            .map(|call| (0, call));
        let waiting = self
            .waiting
            .iter()
            .map(|(number, (call, _))| (*number, call.clone()));
        for (number, call) in done.chain(waiting) {
            self.send(&NetdCommand::Call(number, call));
        }
    }
}

fn mesh_pod(pod: &Pod, process: Process, address: IpAddr, gateway: IpAddr) -> MeshPod {
    let ports = pod
        .spec
        .lasting_containers()
        .flat_map(|container| &container.ports);
    MeshPod {
        uid: pod.metadata.uid.clone(),
        namespace: pod.metadata.namespace.clone(),
        name: pod.metadata.name.clone(),
        account: pod.spec.account_name().to_owned(),
        process,
        address,
        gateway,
        ports: ports.map(|port| port.container_port).collect(),
    }
}
