//! The three sources of findings: periodic scans of `/proc`, the engine's events, and Falco.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use futures::StreamExt;
use skep_alerts::{
    falco::FalcoAlert,
    rules::{self, Scan},
    watches,
};
use skep_api::{AlertRule, Cidr, Pod};
use tokio::time::{sleep, timeout};
use tonic::Status;

use super::{Subject, procfs::ProcessTable, raise};
use crate::{
    blocking::blocking,
    runtime::{Activity, ActivityKind},
    shared::Shared,
    spec::{ContainerLabels, node_labels},
};

const ENGINE_TIMEOUT: Duration = Duration::from_secs(4);
const RECONNECT_AFTER: Duration = Duration::from_secs(2);

/// Runs for ever; sleeps while there is no policy.
pub(crate) async fn watch(shared: Arc<Shared>) {
    let mut settings = shared.alerts.settings.subscribe();
    while settings.wait_for(|now| !now.policies.is_empty()).await.is_ok() {
        tokio::select! {
            () = follow_engine(&shared) => {}
            () = scan_regularly(&shared) => {}
            _ = settings.wait_for(|now| now.policies.is_empty()) => {}
        }
    }
}

/// Raises an alert for a line of Falco's output. One about a container of no pod is about the node.
pub(crate) async fn take_falco(shared: &Shared, line: &str) -> Result<(), Status> {
    let alert: FalcoAlert = line.parse().map_err(Status::invalid_argument)?;
    if !shared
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
    let lookup = async { shared.runtime.container(alert.container_id()?).await.ok()? };
    let found = timeout(ENGINE_TIMEOUT, lookup).await.ok().flatten();
    let found = found.and_then(|container| identify(shared, &container.labels));
    let subject = found
        .as_ref()
        .and_then(|(pod, name)| Some(Subject::Container(pod, pod.spec.container(name)?)));
    raise(shared, subject.unwrap_or(Subject::Node), alert.finding());
    Ok(())
}

async fn follow_engine(shared: &Shared) {
    let labels = node_labels(shared.cluster(), &shared.config.node_name);
    loop {
        // The node's condition already reports an engine that does not answer.
        if let Ok(mut stream) = shared.runtime.activity(&labels).await {
            while let Some(activity) = stream.next().await {
                judge(shared, &activity);
            }
        }
        sleep(RECONNECT_AFTER).await;
    }
}

fn judge(shared: &Shared, activity: &Activity) {
    let Some((pod, name)) = identify(shared, &activity.labels) else {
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
        raise(shared, Subject::Container(&pod, container), finding);
    }
}

/// The pod and the name of the container with these labels.
fn identify(shared: &Shared, labels: &BTreeMap<String, String>) -> Option<(Arc<Pod>, String)> {
    let labels = ContainerLabels::parse(labels)?;
    let pod = shared
        .roster
        .all()
        .into_iter()
        .find(|pod| pod.metadata.uid == labels.pod_uid)?;
    Some((pod, labels.container_name))
}

async fn scan_regularly(shared: &Arc<Shared>) {
    loop {
        // A simulated engine has no processes on this machine.
        if shared.runtime.stats().is_some() {
            timeout(ENGINE_TIMEOUT, shared.inventory.refresh(&*shared.runtime))
                .await
                .ok();
            let shared = Arc::clone(shared);
            blocking(move || scan(&shared)).await;
        }
        shared.alerts.limiter().expire(shared.alerts.started.elapsed());
        sleep(shared.config.metrics_interval).await;
    }
}

fn scan(shared: &Shared) {
    let settings = shared.alerts.settings();
    let mut pods = shared.roster.all();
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
    cluster.extend(format!("{}/32", shared.host_ip()).parse::<Cidr>());
    let table = ProcessTable::read(&shared.config.system_root.join("proc"));
    for run in shared.inventory.runs() {
        if let Some(pod) = pods.iter().find(|pod| pod.metadata.uid == run.pod_uid)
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
                raise(shared, Subject::Container(pod, container), finding);
            }
        }
    }
}
