//! Records in the planner on which of the Services' ports programs of the machine listen, and reports these conflicts as events.
//! Opens those that Services want at 127.0.0.1.

use std::{collections::BTreeSet, time::Duration};

use skep_agent_node::{Outbox, clock, config::AgentConfig};
use skep_api::Protocol;
use skep_net_plan::{
    PortConflict, Ports,
    facts::{number, protocol_name},
};
use skep_proto::EventReport;
use tokio::time::Instant;

use super::{Network, handles::Handles, ingress::Ingress, timer::Timer};

/// How often the listeners are read while a Service wants a port of the node.
const CHECK_EVERY: Duration = Duration::from_secs(5);

/// How often a lasting conflict is reported again, so that its event does not expire.
const REPORT_EVERY: Duration = Duration::from_secs(30 * 60);

/// When the machine's listeners were last polled.
#[derive(Debug, Default)]
pub(super) struct Listeners {
    pub(super) timer: Timer,
    wanted: Ports,
    polled_at: Option<Instant>,
    reported: BTreeSet<PortConflict>,
    repeated: Option<Instant>,
}

impl Listeners {
    /// To be called before each plan, so that a new Service does not have a program's port even for a moment.
    pub(super) async fn follow(&mut self, handles: &Handles) {
        let wanted = handles.network.planner().wanted_ports();
        let is_due = self
            .polled_at
            .is_none_or(|polled_at| polled_at.elapsed() >= CHECK_EVERY);
        if !wanted.is_empty() && (is_due || wanted != self.wanted) {
            self.polled_at = Some(Instant::now());
            let own = handles.network.planner().own_address();
            match handles.network.dataplane.listeners(own).await {
                Ok(listeners) => set(&handles.network, &handles.ingress, listeners),
                Err(error) => tracing::warn!(%error, "cannot read the ports on which the machine listens"),
            }
        }
        if let Some(polled_at) = self.polled_at.filter(|_| !wanted.is_empty()) {
            self.timer.set(CHECK_EVERY.saturating_sub(polled_at.elapsed()));
        }
        self.wanted = wanted;
        let at_localhost = handles.network.planner().at_localhost();
        handles.network.ports.serve(&at_localhost).await;
        self.report(&handles.config, &handles.outbox, &handles.network);
    }

    fn report(&mut self, config: &AgentConfig, outbox: &Outbox, network: &Network) {
        if self
            .repeated
            .is_none_or(|repeated| repeated.elapsed() >= REPORT_EVERY)
        {
            self.repeated = Some(Instant::now());
            self.reported.clear();
        }
        let conflicts = network.planner().port_conflicts();
        for conflict in conflicts.difference(&self.reported) {
            outbox.event(event(&config.node_name, conflict));
        }
        self.reported = conflicts;
    }
}

/// The proxy for Ingresses is left out: servers decide between it and Services.
fn set(network: &Network, ingress: &Ingress, mut listeners: Ports) {
    let proxy = ingress.status().unwrap_or_default();
    for port in [proxy.http_port, proxy.https_port] {
        listeners.remove(&(number(Protocol::Tcp), u16::try_from(port).unwrap_or_default()));
    }
    network.change().set_listeners(listeners);
}

fn event(node: &str, conflict: &PortConflict) -> EventReport {
    let protocol = protocol_name(conflict.frontend.protocol);
    let port = conflict.frontend.port;
    let (reason, effect) = if conflict.is_taken {
        (
            "MachinePortTaken",
            "this Service gets its connections: choose another port to give them back",
        )
    } else {
        (
            "MachinePortInUse",
            "keeps it: choose another port, add an AddressPool, or list the port in the namespace's annotation skep.io/allow-ports",
        )
    };
    let message = format!("a program of node {node} listens on {protocol} port {port}, and {effect}");
    tracing::warn!(service = %conflict.service, "{message}");
    EventReport {
        kind: "Service".to_owned(),
        namespace: conflict.service.namespace.clone(),
        name: conflict.service.name.clone(),
        warning: true,
        reason: reason.to_owned(),
        message,
        time_millis: clock::now().as_millis(),
        ..EventReport::default()
    }
}
