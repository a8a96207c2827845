//! Starts the proxy, tells it what has changed, and passes on what it says.

use std::{sync::Arc, time::Duration};

use skep_api::NodeIngress;
use skep_ingress::{Notice, Report};
use skep_proto::{EventReport, NetworkFacts};
use skep_sys::Backoff;
use tokio::time::Instant;

use super::{
    Ingress,
    facts::Wanted,
    process::{Proxy, Said},
    socket,
    standing::Standing,
};
use crate::{
    clock,
    config::{AgentConfig, IngressConfig},
    network::Network,
    node::{Events, NodeHealth, Outbox},
};

/// The wait before a proxy that has ended is started again; it doubles with each.
const WAIT_MIN: Duration = Duration::from_millis(500);
const WAIT_MAX: Duration = Duration::from_secs(30);

/// A proxy that has run for so long has not failed at its start.
const RUNS_AFTER: Duration = Duration::from_secs(60);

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
pub(crate) async fn keep(handles: Arc<Handles>, config: IngressConfig) {
    let mut keeper = Keeper {
        handles,
        config,
        proxy: None,
        standing: Standing::default(),
        sent: 0,
        applied: 0,
        failures: 0,
        backoff: Backoff::new(WAIT_MIN, WAIT_MAX),
        started: Instant::now(),
        pause: None,
    };
    loop {
        if keeper.pause.is_none() {
            keeper.see_to_it().await;
        }
        keeper.tell_applied();
        let pause = keeper.pause;
        tokio::select! {
            () = keeper.handles.ingress.has_changed.notified() => {}
            said = next(&mut keeper.proxy) => keeper.hear(said),
            () = until(pause) => keeper.pause = None,
        }
    }
}

struct Keeper {
    handles: Arc<Handles>,
    config: IngressConfig,
    proxy: Option<Proxy>,
    standing: Standing,
    /// The revision that the proxy was last told.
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

impl Keeper {
    async fn see_to_it(&mut self) {
        let handles = Arc::clone(&self.handles);
        match handles.network.look(|facts| handles.ingress.wanted(facts)) {
            Wanted::AsBefore => {}
            Wanted::NoProxy => self.end(),
            Wanted::Told(news) => {
                for facts in news.messages() {
                    self.tell(&facts).await;
                }
            }
        }
    }

    async fn tell(&mut self, facts: &NetworkFacts) {
        if self.proxy.is_none() && facts.snapshot {
            match Proxy::start(&self.config, &self.handles.config.data_dir) {
                Ok(proxy) => {
                    self.proxy = Some(proxy);
                    self.started = Instant::now();
                    (self.sent, self.applied) = (facts.revision, 0);
                }
                Err(error) => self.failed(&format!("cannot be started: {error}")),
            }
        }
        if let Some(proxy) = &mut self.proxy {
            self.sent = facts.revision;
            if let Err(error) = proxy.tell(facts).await {
                tracing::debug!(%error, "the proxy for Ingresses does not listen");
            }
        }
    }

    fn hear(&mut self, said: Said) {
        match said {
            Said::Ended(how) => {
                self.proxy = None;
                self.failed(&format!("has ended: {how}"));
            }
            Said::Report(Report::Listening { http, https }) => {
                self.standing.listens(http, https);
                self.publish(Some(self.standing.node()));
            }
            Said::Report(Report::Unavailable { address, message }) => {
                let words = self.standing.lacks(address, &message);
                tracing::warn!("Ingresses are not served at {words}");
                let message = format!("Ingresses are not served at {words}");
                self.handles.events.node(true, "IngressPortTaken", message);
                self.publish(Some(self.standing.node()));
            }
            Said::Report(Report::Applied(revision)) => self.applied = revision,
            Said::Report(Report::Notice(notice)) => self.handles.outbox.event(event(notice)),
            Said::Report(Report::Traffic(traffic)) => self.handles.outbox.ingress_traffic(traffic),
            // They go to a file of their own.
            Said::Report(Report::Request(_)) => {}
            Said::Report(Report::Lost(lines)) => {
                tracing::warn!(lines, "the proxy for Ingresses had more to say than was read");
            }
        }
    }

    /// Tries again, ever later.
    fn failed(&mut self, how: &str) {
        if self.started.elapsed() >= RUNS_AFTER {
            self.failures = 0;
            self.backoff.reset();
        }
        let wait = self.backoff.next_delay();
        self.failures += 1;
        self.pause = Some(Instant::now() + wait);
        self.handles.ingress.begin_anew();
        tracing::warn!("the proxy for Ingresses {how}; trying again in {wait:?}");
        if self.failures > 1 {
            self.standing = Standing::default();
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
        self.standing = Standing::default();
        // With it, the proxy of an agent before this one ends as well.
        drop(std::fs::remove_file(socket(&self.handles.config.data_dir)));
        self.publish(None);
    }

    fn publish(&self, standing: Option<NodeIngress>) {
        if self.handles.ingress.set_standing(standing) {
            self.handles.health.changed.notify_one();
        }
    }

    /// Tells servers which revision the node has, once the proxy has it like the rules: endpoints that were taken out get nothing
    /// more then.
    fn tell_applied(&self) {
        let mut changes = self.handles.ingress.changes();
        let is_behind = match self.proxy {
            Some(_) => self.applied != self.sent || changes.has_news(),
            None => self.pause.is_none() && changes.has_news(),
        };
        if !is_behind && let Some(revision) = changes.untold.take() {
            self.handles.outbox.network_applied(revision);
        }
    }
}

fn event(notice: Notice) -> EventReport {
    EventReport {
        kind: "Ingress".to_owned(),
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

/// What a proxy says next; for ever where there is none.
async fn next(proxy: &mut Option<Proxy>) -> Said {
    match proxy {
        Some(proxy) => proxy.next().await,
        None => std::future::pending().await,
    }
}

async fn until(time: Option<Instant>) {
    match time {
        Some(time) => tokio::time::sleep_until(time).await,
        None => std::future::pending().await,
    }
}
