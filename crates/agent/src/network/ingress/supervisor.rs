//! Starts the proxy, sends it updates, and forwards its reports.

use std::{sync::Arc, time::Duration};

use skep_agent_node::{
    Events, NodeHealth, Outbox, clock,
    config::{AgentConfig, IngressConfig},
};
use skep_api::NodeIngress;
use skep_net_ingress::{Notice, Report};
use skep_observe_evidence::Part;
use skep_proto::{EventReport, NetworkFacts};
use skep_sys::Backoff;
use tokio::time::Instant;

use super::{
    Ingress,
    facts::Wanted,
    process::{Proxy, ProxyEvent},
    socket,
    status::ProxyStatus,
};
use crate::network::{Network, watchdog::Watchdog};

/// The wait before a proxy that has ended is started again; it doubles with each.
const WAIT_MIN: Duration = Duration::from_millis(500);
const WAIT_MAX: Duration = Duration::from_secs(30);

/// A proxy that has run for so long has not failed at its start.
const STABLE_AFTER: Duration = Duration::from_secs(60);

/// The handles used by the proxy's supervisor.
pub(crate) struct Handles {
    pub(crate) config: Arc<AgentConfig>,
    pub(crate) health: Arc<NodeHealth>,
    pub(crate) events: Arc<Events>,
    pub(crate) outbox: Arc<Outbox>,
    pub(crate) network: Arc<Network>,
    pub(crate) ingress: Arc<Ingress>,
}

/// Keeps the node's proxy for Ingresses, for ever.
pub(crate) async fn supervise(handles: Arc<Handles>, config: IngressConfig) {
    let mut supervisor = Supervisor {
        handles,
        config,
        proxy: None,
        watchdog: None,
        has_hung: false,
        has_ipv6: false,
        status: ProxyStatus::default(),
        sent: 0,
        applied: 0,
        failures: 0,
        backoff: Backoff::new(WAIT_MIN, WAIT_MAX),
        started: Instant::now(),
        pause: None,
    };
    let mut ipv6 = supervisor.handles.network.ipv6_changes();
    loop {
        if supervisor.pause.is_none() {
            supervisor.reconcile().await;
        }
        supervisor.report_applied();
        let pause = supervisor.pause;
        tokio::select! {
            () = supervisor.handles.ingress.has_changed.notified() => {}
            Ok(()) = ipv6.changed() => {}
            output = next(&mut supervisor.proxy, &mut supervisor.watchdog) => supervisor.handle(output),
            () = until(pause) => supervisor.pause = None,
        }
    }
}

struct Supervisor {
    handles: Arc<Handles>,
    config: IngressConfig,
    proxy: Option<Proxy>,
    /// While there is something to serve.
    watchdog: Option<Watchdog>,
    /// The watchdog has killed the proxy.
    has_hung: bool,
    /// The proxy listens on IPv6 too.
    has_ipv6: bool,
    status: ProxyStatus,
    /// The revision last sent to the proxy.
    sent: u64,
    /// The last one of those that it follows.
    applied: u64,
    /// How often in a row it has ended soon.
    failures: u32,
    backoff: Backoff,
    started: Instant,
    /// No proxy is started before.
    pause: Option<Instant>,
}

impl Supervisor {
    async fn reconcile(&mut self) {
        let handles = Arc::clone(&self.handles);
        let has_ipv6 = handles.network.has_ipv6();
        if std::mem::replace(&mut self.has_ipv6, has_ipv6) != has_ipv6 && self.proxy.take().is_some() {
            // The dropped proxy keeps serving until the new one takes over its sockets.
            handles.ingress.resync();
        }
        match handles.network.with_facts(|facts| handles.ingress.wanted(facts)) {
            Wanted::Unchanged => {}
            Wanted::NoProxy => self.end(),
            Wanted::Update(update) => {
                for facts in update.messages() {
                    self.send(&facts).await;
                }
            }
        }
    }

    async fn send(&mut self, facts: &NetworkFacts) {
        if self.proxy.is_none() && facts.snapshot {
            match Proxy::start(&self.config, self.has_ipv6, &self.handles.config.data_dir) {
                Ok(proxy) => {
                    self.proxy = Some(proxy);
                    self.has_hung = false;
                    self.watchdog().reset();
                    self.started = Instant::now();
                    (self.sent, self.applied) = (facts.revision, 0);
                }
                Err(error) => self.failed(&format!("cannot be started: {error}")),
            }
        }
        if let Some(proxy) = &mut self.proxy {
            self.sent = facts.revision;
            if let Err(error) = proxy.send(facts).await {
                tracing::debug!(%error, "cannot write to the ingress proxy");
            }
        }
    }

    fn handle(&mut self, output: ProxyEvent) {
        match output {
            ProxyEvent::Hung => {
                self.has_hung = true;
                self.proxy.iter_mut().for_each(Proxy::kill);
                self.watchdog().reset();
                let message = format!("the proxy for Ingresses {}", Watchdog::HUNG);
                self.handles.events.node(true, "IngressProxyHung", message);
            }
            ProxyEvent::Ended(_) if self.has_hung => {
                self.proxy = None;
                self.failed(Watchdog::HUNG);
            }
            ProxyEvent::Ended(how) => {
                self.proxy = None;
                self.failed(&format!("has ended: {how}"));
            }
            ProxyEvent::Report(Report::Checked(result)) => self.watchdog().checked(result),
            ProxyEvent::Report(Report::Listening { http, https }) => {
                self.status.listens(http, https);
                self.publish(Some(self.status.node()));
            }
            ProxyEvent::Report(Report::Unavailable { address, message }) => {
                let words = self.status.lacks(address, &message);
                tracing::warn!("Ingresses are not served at {words}");
                let message = format!("Ingresses are not served at {words}");
                self.handles.events.node(true, "IngressPortTaken", message);
                self.publish(Some(self.status.node()));
            }
            ProxyEvent::Report(Report::Applied(revision)) => {
                self.applied = revision;
                self.handles.ingress.set_outcome(Some(Ok(())));
            }
            ProxyEvent::Report(Report::Notice(notice)) => self.handles.outbox.event(event(notice)),
            ProxyEvent::Report(Report::Traffic(traffic)) => self.handles.outbox.ingress_traffic(traffic),
            // They go to a file of their own.
            ProxyEvent::Report(Report::Request(_)) => {}
            ProxyEvent::Report(Report::Lost(lines)) => {
                tracing::warn!(lines, "ingress proxy reports dropped");
                self.watchdog().reset();
            }
        }
    }

    fn watchdog(&mut self) -> &mut Watchdog {
        self.watchdog
            .get_or_insert_with(|| Watchdog::new(&self.handles.health.evidence, Part::Proxy))
    }

    /// Tries again, ever later.
    fn failed(&mut self, how: &str) {
        self.watchdog().lost(how);
        if self.started.elapsed() >= STABLE_AFTER {
            self.failures = 0;
            self.backoff.reset();
        }
        let wait = self.backoff.next_delay();
        self.failures += 1;
        self.pause = Some(Instant::now() + wait);
        self.handles.ingress.resync();
        tracing::warn!("the proxy for Ingresses {how}; trying again in {wait:?}");
        self.handles.ingress.set_outcome(Some(Err(format!("it {how}"))));
        if self.failures > 1 {
            self.status = ProxyStatus::default();
            self.publish(Some(NodeIngress {
                message: format!("the proxy {how}"),
                ..NodeIngress::default()
            }));
        }
    }

    /// There is nothing to serve.
    fn end(&mut self) {
        if let Some(proxy) = self.proxy.take() {
            proxy.end();
        }
        self.watchdog = None;
        self.status = ProxyStatus::default();
        // With it, the proxy of an agent before this one ends as well.
        drop(std::fs::remove_file(socket(&self.handles.config.data_dir)));
        self.handles.ingress.set_outcome(None);
        self.publish(None);
    }

    fn publish(&self, status: Option<NodeIngress>) {
        if self.handles.ingress.set_status(status) {
            self.handles.health.changed.notify_one();
        }
    }

    /// Reports which revision the node has, once the proxy has it like the rules: endpoints that were taken out get nothing
    /// more then.
    fn report_applied(&self) {
        let mut changes = self.handles.ingress.changes();
        let is_behind = match self.proxy {
            Some(_) => self.applied != self.sent || changes.has_update(),
            None => self.pause.is_none() && changes.has_update(),
        };
        if !is_behind && let Some(revision) = changes.unreported.take() {
            self.handles.outbox.network_applied(revision);
        }
    }
}

fn event(notice: Notice) -> EventReport {
    EventReport {
        kind: notice.kind.unwrap_or_else(|| "Ingress".to_owned()),
        namespace: notice.namespace,
        name: notice.name,
        uid: notice.uid,
        warning: true,
        reason: notice.reason,
        message: notice.message,
        time_millis: clock::now().as_millis(),
        ..EventReport::default()
    }
}

/// The proxy's next event; pending for ever if there is no proxy.
async fn next(proxy: &mut Option<Proxy>, watchdog: &mut Option<Watchdog>) -> ProxyEvent {
    let (Some(proxy), Some(watchdog)) = (proxy, watchdog) else {
        return std::future::pending().await;
    };
    tokio::select! {
        event = proxy.next() => event,
        () = watchdog.hung() => ProxyEvent::Hung,
    }
}

async fn until(time: Option<Instant>) {
    match time {
        Some(time) => tokio::time::sleep_until(time).await,
        None => std::future::pending().await,
    }
}
