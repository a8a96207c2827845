//! Watches running containers while the cluster has an AlertPolicy, and reports alerts as events. The rules are in
//! `skep_observe_alerts`.

mod procfs;
mod sources;

use std::sync::{Arc, Mutex, MutexGuard};

use skep_agent_node::{Inventory, NodeIdentity, Outbox, PodAddresses, Roster, clock, config::AgentConfig};
use skep_agent_runtime::Runtime;
use skep_api::{AlertPolicy, Cidr, Container, FromValue, Pod, convert};
use skep_observe_alerts::{EVENT_REASON, Finding, Limiter, selects};
use skep_proto::{AlertReport, AlertSettings, EventReport};
use skep_sys::Locked;
use tokio::{sync::watch, time::Instant};

pub(crate) use self::sources::{take_falco, watch};

/// Checks containers against the alert policies.
pub(crate) struct AlertMonitor {
    pub(crate) config: Arc<AgentConfig>,
    pub(crate) identity: Arc<NodeIdentity>,
    pub(crate) addresses: Arc<PodAddresses>,
    pub(crate) outbox: Arc<Outbox>,
    pub(crate) roster: Arc<Roster>,
    pub(crate) runtime: Arc<dyn Runtime>,
    pub(crate) inventory: Arc<Inventory>,
    pub(crate) alerts: Arc<Alerts>,
}

/// The alert policies, and the recent alerts.
pub(crate) struct Alerts {
    settings: watch::Sender<Arc<Settings>>,
    limiter: Mutex<Limiter>,
    started: Instant,
}

#[derive(Default, PartialEq)]
struct Settings {
    policies: Vec<AlertPolicy>,
    cluster: Vec<Cidr>,
}

/// The place of a finding.
#[derive(Clone, Copy)]
enum Subject<'a> {
    Container(&'a Pod, &'a Container),
    Node,
}

impl Default for Alerts {
    fn default() -> Self {
        Self {
            settings: watch::Sender::default(),
            limiter: Mutex::default(),
            started: Instant::now(),
        }
    }
}

impl Alerts {
    /// Takes the server's settings. After a change, lasting conditions are reported again.
    pub(crate) fn configure(&self, settings: Option<&AlertSettings>) {
        let settings = settings.map_or_default(Settings::from);
        if settings != *self.settings() {
            self.settings.send_replace(Arc::new(settings));
            *self.limiter() = Limiter::default();
        }
    }

    fn settings(&self) -> Arc<Settings> {
        self.settings.borrow().clone()
    }

    fn limiter(&self) -> MutexGuard<'_, Limiter> {
        self.limiter.locked()
    }
}

impl From<&AlertSettings> for Settings {
    fn from(settings: &AlertSettings) -> Self {
        let policies = settings.policies.iter().filter_map(|document| {
            AlertPolicy::from_value(convert::value_from_struct(document.clone()))
                .inspect_err(|error| tracing::warn!(%error, "an AlertPolicy needs a newer agent"))
                .ok()
        });
        Self {
            policies: policies.collect(),
            cluster: settings
                .cluster_cidrs
                .iter()
                .filter_map(|block| block.parse().ok())
                .collect(),
        }
    }
}

impl Subject<'_> {
    fn blank_reports(self, node: &str) -> (EventReport, AlertReport) {
        let mut event = EventReport::default();
        let mut alert = AlertReport::default();
        match self {
            Self::Node => (event.kind, event.name) = ("Node".to_owned(), node.to_owned()),
            Self::Container(Pod { metadata, .. }, container) => {
                (event.kind, event.name) = ("Pod".to_owned(), metadata.name.clone());
                (event.namespace, event.uid) = (metadata.namespace.clone(), metadata.uid.clone());
                (alert.container, alert.image) = (container.name.clone(), container.image.clone());
            }
        }
        (event, alert)
    }
}

/// Reports the finding if a policy selects it and the limiter admits it.
fn raise(monitor: &AlertMonitor, subject: Subject<'_>, finding: Finding) {
    let alerts = &monitor.alerts;
    let settings = monitor.alerts.settings();
    let (event, alert) = subject.blank_reports(&monitor.config.node_name);
    let policies = settings
        .policies
        .iter()
        .filter(|one| selects(&one.spec, &event.namespace, &alert.image, &finding));
    let policies: Vec<String> = policies.map(|one| one.metadata.name.clone()).collect();
    if policies.is_empty() {
        return;
    }
    let key = format!("{}/{}", event.uid, alert.container);
    let Some(message) = alerts.limiter().admit(&key, &finding, alerts.started.elapsed()) else {
        return;
    };
    monitor.outbox.event(EventReport {
        warning: true,
        reason: EVENT_REASON.to_owned(),
        message: match subject {
            Subject::Node => format!("{}: {message}", finding.rule),
            Subject::Container(_, container) => {
                format!("{} in container {}: {message}", finding.rule, container.name)
            }
        },
        time_millis: clock::now().as_millis(),
        alert: Some(AlertReport {
            rule: finding.rule.to_string(),
            policies,
            program: finding.program,
            ..alert
        }),
        ..event
    });
}
