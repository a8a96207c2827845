//! Tries DNS and exec in the node's pods, for the trial of an upgrade.

use std::{io, sync::Arc, time::Duration};

use futures::StreamExt;
use skep_agent_runtime::ExecSpec;
use skep_api::{DnsPolicy, Pod, PodPhase, Service};
use skep_upgrade::Finding;
use tokio::time::timeout;

use super::{ping::resolve, port_forward::PodNetwork, tunnel::TunnelHandles};
use crate::streams;

/// One pod may fail by itself, for example with a firewall of its own.
const PODS_MAX: usize = 3;

const DNS_TIMEOUT: Duration = Duration::from_secs(2);
const EXEC_TIMEOUT: Duration = Duration::from_secs(10);

/// No image has it. The engine goes all the way into the container to find that out, and nothing runs there.
const MISSING_PROGRAM: &str = "/skep-upgrade-probe";

/// Resolves the name of the API from within a pod, to an address of either family.
pub(crate) async fn dns(handles: &TunnelHandles) -> Finding {
    let has_cluster_dns = |pod: &Pod| {
        let policy = pod.spec.dns_policy;
        handles.config.connects_pods()
            && matches!(
                policy,
                DnsPolicy::ClusterFirst | DnsPolicy::ClusterFirstWithHostNet
            )
    };
    let mut pods = live_pods(handles).await;
    pods.retain(|pod| has_cluster_dns(pod));
    first_success(pods, |pod| dns_in(handles, pod)).await
}

/// Has the engine start a command in a container.
pub(crate) async fn exec(handles: &TunnelHandles) -> Finding {
    first_success(live_pods(handles).await, |pod| exec_in(handles, pod)).await
}

/// True if a pod is ready by a readiness probe that runs a command.
pub(crate) async fn has_exec_worked(handles: &TunnelHandles) -> bool {
    live_pods(handles).await.iter().any(|pod| {
        let containers = pod.spec.containers.iter();
        let mut probes = containers.filter_map(|container| container.readiness_probe.as_ref());
        pod.is_ready() && probes.any(|probe| probe.exec.is_some())
    })
}

async fn live_pods(handles: &TunnelHandles) -> Vec<Arc<Pod>> {
    handles.roster.assigned().await;
    let mut pods = handles.roster.all();
    pods.retain(|pod| !matches!(pod.status.phase, PodPhase::Succeeded | PodPhase::Failed));
    pods
}

/// The first failure, unless one of the first pods that can be probed succeeds.
async fn first_success<F: Future<Output = Finding>>(
    pods: Vec<Arc<Pod>>,
    probe: impl Fn(Arc<Pod>) -> F,
) -> Finding {
    let mut failures = Vec::new();
    for pod in pods {
        match probe(pod).await {
            Finding::Works => return Finding::Works,
            Finding::Unused => {}
            failure => failures.push(failure),
        }
        if failures.len() == PODS_MAX {
            break;
        }
    }
    failures.into_iter().next().unwrap_or(Finding::Unused)
}

async fn dns_in(handles: &TunnelHandles, pod: Arc<Pod>) -> Finding {
    let found = PodNetwork::find(handles, &pod.metadata.uid).await;
    let Some(network) = found.ok().flatten().filter(PodNetwork::is_own) else {
        return Finding::Unused;
    };
    if let Err(why) = handles.network.netd.check_serves() {
        return Finding::Broken(why);
    }
    let api = Service::api_key();
    let (_, domain) = handles.network.names(&pod, &handles.machine.facts().resolv_conf);
    let name = format!("{}.{}.svc.{domain}", api.name, api.namespace);
    let has_name = handles
        .network
        .with_facts(|facts| facts.get::<Service>(&api).is_some());
    let resolving = async {
        match resolve(handles, &pod, &network, &name, false).await {
            Err(error) if error.kind() == io::ErrorKind::NotFound => {
                resolve(handles, &pod, &network, &name, true).await
            }
            resolved => resolved,
        }
    };
    let failed = |why: &str| format!("{name} in pod {}: {why}", pod.metadata.key());
    match timeout(DNS_TIMEOUT, resolving).await {
        Ok(Ok(_)) => Finding::Works,
        Ok(Err(error)) if error.kind() == io::ErrorKind::NotFound && has_name => {
            Finding::Broken(failed(&error.to_string()))
        }
        Ok(Err(error)) => Finding::Unavailable(failed(&error.to_string())),
        Err(_) => Finding::Unavailable(failed("there is no answer")),
    }
}

async fn exec_in(handles: &TunnelHandles, pod: Arc<Pod>) -> Finding {
    let meta = &pod.metadata;
    let name = pod
        .spec
        .containers
        .first()
        .map_or("", |first| first.name.as_str());
    let Ok(container) = streams::running(&handles.streams, &meta.uid, &meta.name, name).await else {
        return Finding::Unused;
    };
    let why = match timeout(EXEC_TIMEOUT, exit_code(handles, &container.id)).await {
        Ok(Ok(_)) => return Finding::Works,
        Ok(Err(why)) => why,
        Err(_) => "the engine does not answer".to_owned(),
    };
    Finding::Unavailable(format!("pod {}: {why}", meta.key()))
}

async fn exit_code(handles: &TunnelHandles, container: &str) -> Result<i32, String> {
    let spec = ExecSpec {
        command: vec![MISSING_PROGRAM.to_owned()],
        ..ExecSpec::default()
    };
    let exec = handles.runtime.exec(container, &spec).await;
    let exec = exec.map_err(|error| error.to_string())?;
    exec.output.count().await;
    let code = exec
        .exit_code
        .await
        .map_err(|_| "the engine has sent no exit code")?;
    code.map_err(|error| error.to_string())
}
