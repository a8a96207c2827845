//! The task that serializes all changes of the node's rules and routes.

mod compare;
mod ipv6;
mod keys;
mod node;
mod wireguard;

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use skep_agent_node::{Bridge, PodEvent};
use skep_agent_runtime::RuntimeError;
use skep_api::{Cidr, IpFamily};
use skep_net_kernel::{Error, Notice};
use skep_net_plan::links::interface_of;
use skep_proto::NetworkSettings;
use tokio::{
    sync::mpsc,
    task::{JoinError, JoinSet},
    time::Instant,
};

use self::{compare::Comparisons, node::explain, wireguard::Wireguard};
use super::{
    Command, Commands, Member, Reply,
    api_proxy::ApiProxy,
    handles::Handles,
    listeners::Listeners,
    refusals::Refusals,
    timer::{Retry, Timer},
};
use crate::engine::leftovers::AddressUsers;

/// How often a pod that cannot be connected is tried again.
const REPAIR_EVERY: Duration = Duration::from_secs(5);

/// How long the checkpoint of the network facts may lag.
const CHECKPOINT_DELAY: Duration = Duration::from_secs(5);

/// Applies orders and the kernel's notices to the planner, and its plans to the dataplane.
pub(crate) struct NetworkManager {
    pub(super) handles: Arc<Handles>,
    commands: mpsc::Receiver<Command>,
    notices: Option<mpsc::Receiver<Notice>>,
    /// The cluster's network settings, as received from a server.
    pub(super) settings: Option<NetworkSettings>,
    /// The node's addresses for pods; nothing is done before they are known.
    pub(super) block: Option<String>,
    /// The node's additional blocks, as of the last plan.
    additional: Vec<Cidr>,
    pub(super) members: BTreeMap<String, Member>,
    /// Replies to the workers that wait for a pod's admission.
    waiting: Vec<Reply>,
    /// Pods whose interface is to be made again.
    cut_off: Vec<Member>,
    /// Interfaces of pods that have gone.
    leaving: Vec<String>,
    /// Interfaces that the agent before has left, until their pods are admitted again. Its rules stay in force until then: new ones
    /// would lack these pods.
    unclaimed: BTreeSet<String>,
    /// A server is telling all that there is.
    pub(super) is_in_snapshot: bool,
    pub(super) is_prepared: bool,
    /// The kernel has the rules on which the planner's next difference builds.
    pub(super) has_rules: bool,
    /// True once the other users of the block's addresses are known.
    has_checked_leftovers: bool,
    /// At most one task, so that rules and routes never wait for the engine.
    leftovers_check: JoinSet<Result<AddressUsers, RuntimeError>>,
    leftovers_result: Option<Result<AddressUsers, RuntimeError>>,
    /// The revision of the facts, until it is reported as applied.
    unreported: Option<u64>,
    refusals: Refusals,
    listeners: Listeners,
    wireguard: Wireguard,
    ipv6: ipv6::Check,
    comparisons: Comparisons,
    api_proxy: Option<ApiProxy>,
    retry: Retry,
    repair: Timer,
    bridges: Timer,
    keep: Timer,
    claims: Timer,
}

impl NetworkManager {
    pub(crate) fn new(handles: Arc<Handles>, commands: Commands) -> Self {
        Self {
            handles,
            commands: commands.0,
            notices: None,
            settings: None,
            block: None,
            additional: Vec::new(),
            members: BTreeMap::new(),
            waiting: Vec::new(),
            cut_off: Vec::new(),
            leaving: Vec::new(),
            unclaimed: BTreeSet::new(),
            is_in_snapshot: false,
            is_prepared: false,
            has_rules: false,
            has_checked_leftovers: false,
            leftovers_check: JoinSet::new(),
            leftovers_result: None,
            unreported: None,
            refusals: Refusals::default(),
            listeners: Listeners::default(),
            wireguard: Wireguard::default(),
            ipv6: ipv6::Check::default(),
            comparisons: Comparisons::default(),
            api_proxy: None,
            retry: Retry::default(),
            repair: Timer::default(),
            bridges: Timer::default(),
            keep: Timer::default(),
            claims: Timer::default(),
        }
    }

    /// Runs as long as somebody may have an order.
    pub(crate) async fn run(mut self) {
        loop {
            tokio::select! {
                command = self.commands.recv() => match command {
                    Some(command) => self.take(command),
                    None => return,
                },
                Some(notice) = next(&mut self.notices) => self.handle_notice(notice),
                () = self.handles.network.is_gone.notified() => self.forget_gone(),
                () = self.handles.network.is_touched.notified() => self.handle_notice(Notice::NodeTouched),
                () = self.retry.timer.expired() => {}
                () = self.repair.expired() => {}
                () = self.listeners.timer.expired() => {}
                () = self.wireguard.due() => {}
                () = self.ipv6.due() => {}
                () = self.comparisons.timer.expired() => self.compare().await,
                () = self.bridges.expired() => self.has_checked_leftovers = false,
                Some(joined) = self.leftovers_check.join_next() => {
                    let failed = |error: JoinError| Err(RuntimeError::Engine(error.to_string()));
                    self.leftovers_result = Some(joined.unwrap_or_else(failed));
                }
                () = self.keep.expired() => self.handles.checkpoint.keep_facts(),
                () = self.claims.expired() => self.unclaimed.clear(),
            }
            while let Ok(command) = self.commands.try_recv() {
                self.take(command);
            }
            self.reconcile().await;
            self.disconnect().await;
        }
    }

    fn take(&mut self, command: Command) {
        // A pod that is let in may have the address of one that has gone.
        self.forget_gone();
        match command {
            Command::Learn(message) => self.learn(message),
            Command::Remember(facts, settings) => self.remember(&facts, settings),
            Command::Begin(block) => {
                self.block = Some(block);
                if self.settings.is_none() {
                    self.use_default_settings();
                }
            }
            Command::Admit(member, reply) => {
                let mut planner = self.handles.network.change();
                self.handles.network.netd.put_adopted(&planner, &member.pod);
                planner.add_pod(&member.pod, member.interface.address);
                drop(planner);
                self.members.insert(member.pod.metadata.uid.clone(), member);
                self.waiting.push(reply);
            }
            Command::Avoid(nodes) => {
                let mut planner = self.handles.network.change();
                self.handles.network.netd.set_unreachable(&nodes);
                planner.avoid(nodes);
            }
            Command::Repair(member) => self.cut_off.push(member),
            Command::Resolved {
                uid,
                name,
                addresses,
                keep,
                reply,
            } => {
                let mut planner = self.handles.network.change();
                planner.learned(&uid, &name, &addresses, keep, Instant::now().into_std());
                drop(planner);
                self.waiting.push(reply);
            }
        }
    }

    /// The facts are complete up to this revision.
    pub(super) fn know(&mut self, revision: u64) {
        self.unreported = Some(revision);
        self.handles.network.revisions.known.send_replace(revision);
        self.keep.set(CHECKPOINT_DELAY);
    }

    fn handle_notice(&mut self, notice: Notice) {
        match notice {
            Notice::RulesTouched => self.has_rules = false,
            Notice::NodeTouched => {
                self.ipv6.repeat();
                (self.is_prepared, self.has_rules) = (false, false);
            }
            Notice::InterfaceGone(name) => {
                let mut members = self.members.values();
                self.cut_off
                    .extend(members.find(|member| member.interface.name == name).cloned());
            }
            Notice::Logged {
                prefix,
                protocol,
                from,
                to,
            } => {
                let refusal = self
                    .handles
                    .network
                    .planner()
                    .refused(&prefix, from, to, protocol);
                // The interface is that of the pod whose policies refuse.
                self.report_refusal(refusal, prefix.rsplit(' ').next().unwrap_or_default());
            }
        }
    }

    /// Reports a connection that a pod's policies have refused, as an event of that pod.
    fn report_refusal(&mut self, refusal: Option<String>, interface: &str) {
        let Some(words) = refusal.filter(|words| self.refusals.should_report(words)) else {
            return;
        };
        let mut members = self.members.values();
        let Some(member) = members.find(|member| member.interface.name == interface) else {
            return;
        };
        let event = PodEvent {
            warning: true,
            reason: "ConnectionRefused",
            message: words,
            ..PodEvent::default()
        };
        self.handles.events.pod(&member.pod, event);
    }

    fn forget_gone(&mut self) {
        for uid in self.handles.network.take_gone() {
            self.handles.network.change().remove_pod(&uid);
            self.unclaimed.remove(&*interface_of(&uid));
            let member = self.members.remove(&uid);
            self.leaving.extend(member.map(|member| member.interface.name));
        }
    }

    /// Removes the interfaces of pods that have gone. Most have gone with their containers.
    async fn disconnect(&mut self) {
        for name in std::mem::take(&mut self.leaving) {
            if let Err(error) = self.handles.network.dataplane.detach(&name).await {
                tracing::debug!(%error, name, "cannot remove a deleted pod's interface");
            }
        }
    }

    /// Brings the network to what it should be, and answers those who wait for it.
    async fn reconcile(&mut self) {
        let Some(block) = self.block.clone().filter(|_| self.is_complete()) else {
            // The server may fall silent in the middle of a snapshot.
            return self.repair.set(REPAIR_EVERY);
        };
        self.follow_blocks();
        self.choose_ipv6(&block).await;
        let prepared = self.prepare(&block).await;
        if prepared.is_ok() && self.awaits_pods() {
            return;
        }
        let done = match prepared {
            Ok(()) => self.bring_up(&block).await,
            Err(error) => Err(error),
        };
        let done = done
            .map_err(|error| explain(&error))
            .and_then(|()| self.has_primary_family());
        self.comparisons.failure = done.clone().err();
        for reply in self.waiting.drain(..) {
            // A caller that has stopped waiting needs no reply.
            drop(reply.send(done.clone()));
        }
        let state = match done {
            Ok(()) => {
                self.reconnect().await;
                self.check_leftovers(&block)
            }
            Err(words) => Some(Bridge::ReplacementFailed(words)),
        };
        match &state {
            Some(Bridge::Replaced) => self.retry.succeeded(),
            Some(_) => self.retry.failed(),
            None => {}
        }
        if let Some(state) = state.filter(|state| self.handles.addresses.set_bridge(state)) {
            match state {
                Bridge::ReplacementFailed(why) => tracing::warn!("pods have no network, trying again: {why}"),
                _ => tracing::info!(block, "pods have their network"),
            }
        }
    }

    /// Nothing is planned from a part of the facts.
    fn is_complete(&self) -> bool {
        let is_receiving = self.is_in_snapshot && self.handles.link.is_up();
        !is_receiving && self.handles.network.planner().facts().is_complete()
    }

    /// True while pods that the agent before connected are to be admitted again, before the first rules are set.
    fn awaits_pods(&mut self) -> bool {
        if self.unclaimed.is_empty() {
            return false;
        }
        for member in self.members.values() {
            self.unclaimed.remove(&member.interface.name);
        }
        !self.has_rules && !self.unclaimed.is_empty()
    }

    async fn bring_up(&mut self, block: &str) -> Result<(), Error> {
        self.follow_mesh(block).await?;
        self.listeners.follow(&self.handles).await;
        let dataplane = Arc::clone(&self.handles.network.dataplane);
        let builds = std::mem::take(&mut self.has_rules);
        self.wireguard.follow(&self.handles, &self.members, !builds).await;
        let plan = {
            let mut planner = self.handles.network.change();
            if builds { planner.plan() } else { planner.whole() }
        };
        let has_ipv6 = self.handles.network.planner().has_ipv6_rules();
        let ipv6 = has_ipv6.then_some((IpFamily::IPv6, plan.ipv6));
        for (family, changes) in [(IpFamily::IPv4, plan.changes)].into_iter().chain(ipv6) {
            if !builds {
                dataplane.replace_rules(family, changes).await?;
            } else if !changes.is_empty() {
                dataplane.change_rules(family, changes).await?;
                self.handles.network.rules_changed.notify_one();
            }
        }
        if let Some(peers) = &plan.peers {
            dataplane.set_peers(peers).await?;
        }
        self.apply_ipv6(!builds).await;
        self.has_rules = true;
        self.comparisons.begin(&self.handles.health.evidence);
        self.wireguard.report(&self.handles);
        if let Some(revision) = self.unreported.take() {
            self.rules_applied(revision);
        }
        Ok(())
    }

    /// Reports that the rules of this revision are applied; with Ingresses, the proxy's supervisor does once the proxy has it too.
    fn rules_applied(&self, revision: u64) {
        match self.handles.config.ingress {
            Some(_) => self.handles.ingress.rules_applied(revision),
            None => self.handles.outbox.network_applied(revision),
        }
    }

    /// Connects pods again that have lost their interface.
    async fn reconnect(&mut self) {
        for member in std::mem::take(&mut self.cut_off) {
            match self.handles.network.reconnect(&member).await {
                // Its containers have ended: the next one is connected when it starts.
                Ok(()) | Err(Error::Gone(_)) => {}
                Err(error) => {
                    let error = &error as &dyn std::error::Error;
                    tracing::warn!(error, pod = %member.pod.metadata.key(), "cannot reconnect the pod; retrying");
                    self.cut_off.push(member);
                    self.repair.set(REPAIR_EVERY);
                }
            }
        }
    }
}

/// The next notice; for ever where there is nobody to give one.
async fn next(notices: &mut Option<mpsc::Receiver<Notice>>) -> Option<Notice> {
    match notices {
        Some(notices) => notices.recv().await,
        None => std::future::pending().await,
    }
}
