//! The three sources of findings: periodic scans of `/proc`, the engine's events, and Falco.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use futures::StreamExt;
use skep_agent_node::{Roster, spec::ContainerLabels};
use skep_agent_runtime::{Activity, ActivityKind, blocking::blocking};
use skep_api::{AlertRule, Cidr, Pod};
use skep_observe_alerts::{
    falco::FalcoAlert,
    rules::{self, Scan},
    watches,
};
use tokio::time::{sleep, timeout};
use tonic::Status;

use super::{AlertMonitor, Subject, procfs::ProcessTable, raise};

const ENGINE_TIMEOUT: Duration = Duration::from_secs(4);
const RECONNECT_AFTER: Duration = Duration::from_secs(2);

/// Runs for ever; sleeps while there is no policy.
pub(crate) async fn watch(monitor: Arc<AlertMonitor>) {
    let mut settings = monitor.alerts.settings.subscribe();
    while settings.wait_for(|now| !now.policies.is_empty()).await.is_ok() {
        tokio::select! {
            () = follow_engine(&monitor) => {}
            () = scan_regularly(&monitor) => {}
            _ = settings.wait_for(|now| now.policies.is_empty()) => {}
        }
    }
}

/// Raises an alert for a line of Falco's output. One about a container of no pod is about the node.
pub(crate) async fn take_falco(monitor: &AlertMonitor, line: &str) -> Result<(), Status> {
    let alert: FalcoAlert = line.parse().map_err(Status::invalid_argument)?;
    if !monitor
        .alerts
        .settings()
        .policies
        .iter()
        .any(|one| one.spec.active_rules().contains(&AlertRule::Falco))
    {
        return Err(Status::failed_precondition(
            "the agent knows no AlertPolicy with the rule Falco: create one",
        ));
    }
    let lookup = async { monitor.runtime.container(alert.container_id()?).await.ok()? };
    let found = timeout(ENGINE_TIMEOUT, lookup).await.ok().flatten();
    let found = found.and_then(|container| identify(&monitor.roster, &container.labels));
    let subject = found
        .as_ref()
        .and_then(|(pod, name)| Some(Subject::Container(pod, pod.spec.container(name)?)));
    raise(monitor, subject.unwrap_or(Subject::Node), alert.finding());
    Ok(())
}

async fn follow_engine(monitor: &AlertMonitor) {
    let labels = monitor.identity.labels();
    loop {
        // The node's condition already reports an engine that does not answer.
        if let Ok(mut stream) = monitor.runtime.activity(&labels).await {
            while let Some(activity) = stream.next().await {
                evaluate(monitor, &activity);
            }
        }
        sleep(RECONNECT_AFTER).await;
    }
}

fn evaluate(monitor: &AlertMonitor, activity: &Activity) {
    let Some((pod, name)) = identify(&monitor.roster, &activity.labels) else {
        return;
    };
    let Some(container) = pod.spec.container(&name) else {
        return;
    };
    let finding = match &activity.kind {
        ActivityKind::Exec(command) => rules::exec(container, command),
        ActivityKind::OutOfMemory => Some(rules::out_of_memory()),
    };
    if let Some(finding) = finding {
        raise(monitor, Subject::Container(&pod, container), finding);
    }
}

/// The pod and the name of the container with these labels.
fn identify(roster: &Roster, labels: &BTreeMap<String, String>) -> Option<(Arc<Pod>, String)> {
    let labels = ContainerLabels::parse(labels)?;
    let pod = roster.by_uid(&labels.pod_uid)?;
    Some((pod, labels.container_name))
}

async fn scan_regularly(monitor: &Arc<AlertMonitor>) {
    loop {
        // A simulated engine has no processes on this machine.
        if monitor.runtime.stats().is_some() {
            timeout(ENGINE_TIMEOUT, monitor.inventory.refresh(&*monitor.runtime))
                .await
                .ok();
            let monitor = Arc::clone(monitor);
            blocking(move || scan(&monitor)).await;
        }
        monitor.alerts.limiter().expire(monitor.alerts.started.elapsed());
        sleep(monitor.config.metrics_interval).await;
    }
}

fn scan(monitor: &AlertMonitor) {
    let settings = monitor.alerts.settings();
    let mut pods = monitor.roster.all();
    pods.retain(|pod| {
        settings
            .policies
            .iter()
            .any(|one| watches(&one.spec, &pod.metadata.namespace))
    });
    if pods.is_empty() {
        return;
    }
    let mut cluster = settings.cluster.clone();
    let own = monitor.addresses.host_ip().parse::<std::net::IpAddr>().ok();
    cluster.extend(own.and_then(|own| Cidr::new(own, if own.is_ipv4() { 32 } else { 128 })));
    let table = ProcessTable::read(&monitor.config.system_root.join("proc"));
    let pods = BTreeMap::from_iter(pods.iter().map(|pod| (&pod.metadata.uid, pod)));
    for run in monitor.inventory.runs() {
        if let Some(pod) = pods.get(&run.pod_uid).copied()
            && let Some(container) = run.name.as_ref().and_then(|name| pod.spec.container(name))
            && let Some((processes, sockets)) = table.observe(&run.id, run.pid, container)
        {
            let scan = Scan {
                pod: &pod.spec,
                container,
                processes: &processes,
                sockets: &sockets,
                cluster: &cluster,
            };
            for finding in scan.findings() {
                raise(monitor, Subject::Container(pod, container), finding);
            }
        }
    }
}
