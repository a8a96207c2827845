//! Starts netd, keeps it informed of the node, and acts on its reports.

use std::{io, net::SocketAddr, sync::Arc, time::Duration};

use skep_agent_node::{
    Bridge, Events, Link, Machine, NodeHealth, Outbox, PodAddresses, checkpoint::Checkpoint, clock,
    config::AgentConfig, link::LinkState,
};
use skep_net_daemon::{Certificate, Config, Event, NetdCommand, NodeReadiness, Report, Subject, line};
use skep_observe_evidence::{Part, Witness};
use skep_pki::Tls;
use skep_proto::EventReport;
use skep_sys::{Backoff, Locked};
use tokio::{
    sync::oneshot,
    task::JoinSet,
    time::{Instant, MissedTickBehavior, interval, sleep},
};

use super::{Netd, process::Running};
use crate::network::{Command, Network, refusals::Refusals, watchdog::Watchdog};

/// The wait before a process that has ended is started again; it doubles with each.
const WAIT_MIN: Duration = Duration::from_millis(50);
const WAIT_MAX: Duration = Duration::from_secs(10);

/// A process that has run for so long has not failed at its start.
const STABLE_AFTER: Duration = Duration::from_secs(60);

/// The interval at which the node's standing is compared with what netd knows.
const STANDING_EVERY: Duration = Duration::from_millis(400);

/// The handles used by the supervisor and by certificate renewal.
pub(crate) struct Handles {
    pub(crate) config: Arc<AgentConfig>,
    pub(crate) machine: Arc<Machine>,
    pub(crate) health: Arc<NodeHealth>,
    pub(crate) addresses: Arc<PodAddresses>,
    pub(crate) events: Arc<Events>,
    pub(crate) outbox: Arc<Outbox>,
    pub(crate) link: Arc<Link>,
    pub(crate) checkpoint: Arc<Checkpoint>,
    pub(crate) network: Arc<Network>,
}

struct Supervisor<'a> {
    handles: &'a Handles,
    netd: &'a Netd,
    /// Empty on a machine without certificates.
    tls: Tls,
    warnings: Refusals,
    /// Resolved names that wait for the rules.
    allowing: JoinSet<u64>,
    /// While name servers outside the cluster fail.
    name_servers: Option<Witness>,
}

/// Keeps a netd running from the time that one is needed, for ever.
pub(crate) async fn supervise(handles: Arc<Handles>, tls: Tls) {
    let netd = &handles.network.netd;
    let mut supervisor = Supervisor {
        handles: &handles,
        netd,
        tls,
        warnings: Refusals::default(),
        allowing: JoinSet::new(),
        name_servers: None,
    };
    let mut backoff = Backoff::new(WAIT_MIN, WAIT_MAX);
    // A node that has never needed a netd has no such part.
    let mut watchdog = None;
    loop {
        let started = Instant::now();
        let Some(running) = supervisor.start().transpose() else {
            netd.wake.notified().await;
            continue;
        };
        let watchdog = watchdog.get_or_insert_with(|| Watchdog::new(&handles.health.evidence, Part::Netd));
        let how = match running {
            Ok(running) => supervisor.follow(running, watchdog).await,
            Err(error) => format!("cannot be started: {error}"),
        };
        watchdog.lost(&how);
        netd.lose(&how);
        handles.addresses.set_announced(Vec::new());
        if started.elapsed() >= STABLE_AFTER {
            backoff.reset();
        }
        let message = format!("skep netd, which serves names, mutual TLS and announced addresses, {how}");
        tracing::warn!("{message}; starting it again");
        handles.events.node(true, "NetdFailed", message);
        sleep(backoff.next_delay()).await;
    }
}

impl Supervisor<'_> {
    /// `None` if no process is needed yet, or the facts for it are incomplete.
    fn start(&self) -> io::Result<Option<Running>> {
        let config = &self.handles.config;
        if !self.netd.state.locked().is_needed || !self.handles.network.planner().facts().is_complete() {
            return Ok(None);
        }
        let (running, orders) = Running::start(config.netd_program.as_deref(), &config.data_dir)?;
        let readiness = NetdCommand::NodeReadiness(self.readiness());
        let planner = self.handles.network.planner();
        drop(orders.send(line(&Config {
            node: config.node_name.clone(),
            domains: config.domain_servers.clone(),
            flows_every: config.metrics_interval / 2,
            settings: planner.settings().clone(),
        })));
        let mut state = self.netd.state.locked();
        state.orders = Some(orders);
        let certificates = NetdCommand::Certificates(self.netd.certificates.stored());
        for command in [readiness, certificates].into_iter().chain(self.credentials()) {
            state.send(&command);
        }
        state.send_facts(&planner);
        state.send(&NetdCommand::Begin);
        state.send_calls(self.netd.attachments.pods());
        Ok(Some(running))
    }

    /// Returns how the process has failed.
    async fn follow(&mut self, mut running: Running, watchdog: &mut Watchdog) -> String {
        watchdog.reset();
        let mut renewed = self.tls.changes();
        let mut sent = None;
        let mut tick = interval(STANDING_EVERY);
        tick.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let how = loop {
            tokio::select! {
                report = running.next() => match report {
                    Ok(report) => self.handle(report, watchdog),
                    Err(how) => break how,
                },
                () = watchdog.hung() => break Watchdog::HUNG.to_owned(),
                Some(Ok(number)) = self.allowing.join_next() => self.netd.send(&NetdCommand::Allowed(number)),
                () = renewed.changed() => self.credentials().iter().for_each(|command| self.netd.send(command)),
                _ = tick.tick() => {
                    let readiness = self.readiness();
                    if sent.replace(readiness) != Some(readiness) {
                        self.netd.send(&NetdCommand::NodeReadiness(readiness));
                    }
                }
            }
        };
        self.allowing = JoinSet::new();
        running.kill().await;
        how
    }

    fn readiness(&self) -> NodeReadiness {
        let bridge = self.handles.addresses.bridge();
        NodeReadiness {
            address: self.handles.machine.address(),
            is_ready: (bridge != Bridge::Untried).then_some(bridge == Bridge::Replaced),
            offline_seconds: match self.handles.link.state() {
                LinkState::CutOff { since, .. } => clock::now().since(since).as_secs(),
                _ => 0,
            },
        }
    }

    fn credentials(&self) -> Option<NetdCommand> {
        self.tls.with_credentials(|credentials| {
            NetdCommand::Credentials(Certificate {
                id: String::new(),
                key: credentials.key().pem().to_string(),
                chain: credentials.certificate_pem(),
                bundle: credentials.bundle().to_pem(),
            })
        })
    }

    fn handle(&mut self, report: Report, watchdog: &mut Watchdog) {
        match report {
            Report::Checked(result) => watchdog.checked(result),
            Report::FailingNameServers(servers) => self.testify(&servers),
            Report::Done(number, result) => {
                self.netd.state.locked().has_answered = true;
                match (self.netd.state.locked().waiting.remove(&number), result) {
                    (Some((_, caller)), result) => drop(caller.send(result)),
                    (None, Err(error)) => tracing::warn!(error, "skep netd cannot serve a pod"),
                    (None, Ok(_)) => {}
                }
            }
            Report::Resolved {
                number,
                uid,
                name,
                addresses,
                keep,
            } => {
                let network = Arc::clone(&self.handles.network);
                let (reply, done) = oneshot::channel();
                self.allowing.spawn(async move {
                    network
                        .command(Command::Resolved {
                            uid,
                            name,
                            addresses,
                            keep,
                            reply,
                        })
                        .await;
                    drop(done.await);
                    number
                });
            }
            Report::Attached(uid, process, state, fault) => {
                self.netd.attachments.record(&uid, process, (state, fault));
            }
            Report::Identities(ids) => self.netd.certificates.want(&ids),
            Report::Announced(addresses) => {
                let addresses = addresses.iter().map(ToString::to_string);
                self.handles.addresses.set_announced(addresses.collect());
            }
            Report::Flows(usage) => {
                let mut state = self.netd.state.locked();
                if state.pods.contains_key(&usage.uid) {
                    state.flows.insert(usage.uid, usage.flows);
                }
            }
            Report::Event(event) => self.record(event),
        }
    }

    fn testify(&mut self, failing: &[SocketAddr]) {
        if failing.is_empty() {
            self.name_servers = None;
            return;
        }
        let enter = || {
            self.handles
                .health
                .evidence
                .witness(Part::NameServers, "", Duration::MAX)
        };
        let servers = Vec::from_iter(failing.iter().map(ToString::to_string)).join(", ");
        self.name_servers
            .get_or_insert_with(enter)
            .fails(format_args!("no answer from {servers}"));
    }

    /// Warnings of proxies are rate-limited.
    fn record(&mut self, event: Event) {
        let Event {
            subject,
            is_warning,
            reason,
            message,
        } = event;
        let (kind, namespace, name, uid) = match subject {
            Subject::Service(namespace, name) => {
                tracing::info!(service = %format_args!("{namespace}/{name}"), reason, "{message}");
                ("Service", namespace, name, String::new())
            }
            Subject::Node => (
                "Node",
                String::new(),
                self.handles.config.node_name.clone(),
                String::new(),
            ),
            Subject::Pod(uid) => match self.netd.state.locked().pods.get(&uid) {
                Some(pod) => ("Pod", pod.namespace.clone(), pod.name.clone(), uid),
                None => return,
            },
        };
        if kind == "Service" || self.warnings.should_report(&format!("{uid} {message}")) {
            self.handles.outbox.event(EventReport {
                kind: kind.to_owned(),
                namespace,
                name,
                uid,
                warning: is_warning,
                reason,
                message,
                time_millis: clock::now().as_millis(),
                ..EventReport::default()
            });
        }
    }
}
