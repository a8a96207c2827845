//! `skep ping`: finds the target's address and name, and has the source pod's agent time them.

use std::{sync::Arc, time::Duration};

use prost::Message;
use skep_api::{Kind, Object, ObjectKey, Pod, Protocol, Service, default};
use skep_proto::{PingRequest, PingResponse, PingTask, open_tunnel::Purpose, tunnel_up::Message as Up};
use skep_state::State;
use tonic::Status;

use super::{
    failed, open_tunnel,
    target::{Named, Target, whole_pod},
};
use crate::{
    config::CLUSTER_DOMAIN,
    failure::Failure,
    streams::{self, Streams},
};

const ANSWER_TIMEOUT: Duration = Duration::from_secs(20);

/// The source pod, and the target.
pub(crate) fn ping_ends(request: &PingRequest) -> Result<(ObjectKey, (Kind, ObjectKey)), Failure> {
    let key = |namespace: &str, name: &str| {
        ObjectKey::new(
            if namespace.is_empty() {
                default::NAMESPACE
            } else {
                namespace
            },
            name,
        )
    };
    let kind = match request.target_kind.as_str() {
        "Pod" => Kind::Pod,
        "Service" => Kind::Service,
        other => {
            return Err(Failure::BadRequest(format!(
                "target_kind: {other:?} is neither Pod nor Service"
            )));
        }
    };
    if u16::try_from(request.port).is_err() {
        return Err(Failure::BadRequest(format!(
            "port: {} is above 65535",
            request.port
        )));
    }
    Ok((
        key(&request.namespace, &request.pod),
        (kind, key(&request.target_namespace, &request.target_name)),
    ))
}

/// Pings through whichever server holds the agent's session.
pub(crate) async fn ping(streams: &Arc<Streams>, request: PingRequest) -> Result<PingResponse, Status> {
    let state = streams.replica.read(false).await?;
    let (source, _) = plan(&state, &request)?;
    match streams::ping_elsewhere(&streams.agents, &state, &source.node, &request).await {
        Some(answer) => answer,
        None => ping_here(streams, &request).await,
    }
}

/// Pings through an agent that is connected to this server.
pub(crate) async fn ping_here(streams: &Arc<Streams>, request: &PingRequest) -> Result<PingResponse, Status> {
    let (source, task) = plan(&streams.replica.read(false).await?, request)?;
    let mut tunnel = open_tunnel(streams, &source, Purpose::Ping(task)).await?;
    let silent = || {
        Status::from(Failure::Unavailable(format!(
            "the agent of node \"{}\" did not answer",
            source.node
        )))
    };
    let answer = tokio::time::timeout(ANSWER_TIMEOUT, tunnel.up.message()).await;
    match answer.map_err(|_| silent())??.and_then(|up| up.message) {
        Some(Up::Stdout(bytes)) => PingResponse::decode(&bytes[..]).map_err(|_| silent()),
        Some(Up::Error(error)) => Err(failed(error)),
        _ => Err(silent()),
    }
}

fn plan(state: &State, request: &PingRequest) -> Result<(Target, PingTask), Failure> {
    let (source, (kind, key)) = ping_ends(request)?;
    let source = whole_pod(
        state,
        &Named {
            namespace: &source.namespace,
            pod: &source.name,
            container: "",
        },
    )?;
    let port = Some(request.port).filter(|port| *port != 0);
    let task = match state.object(kind, &key).map(AsRef::as_ref) {
        Some(Object::Pod(pod)) => to_pod(pod, port),
        Some(Object::Service(service)) => to_service(service, port),
        _ => return Err(Failure::NotFound(kind, key)),
    };
    let refused = |why| Failure::BadRequest(format!("{} \"{}\" {why}", kind.singular(), key.name));
    Ok((source, task.map_err(refused)?))
}

fn to_pod(pod: &Pod, port: Option<u32>) -> Result<PingTask, &'static str> {
    let address = &pod.status.pod_ip;
    if address.is_empty() || pod.is_terminal() {
        return Err("has no address: it is not running");
    }
    let mut declared = pod
        .spec
        .lasting_containers()
        .flat_map(|container| &container.ports);
    let first = declared.find(|port| port.protocol == Protocol::Tcp);
    Ok(PingTask {
        address: address.clone(),
        port: port
            .or(first.map(|port| port.container_port.unsigned_abs()))
            .unwrap_or(0),
        dns_name: format!(
            "{}.{}.pod.{CLUSTER_DOMAIN}",
            address.replace(['.', ':'], "-"),
            pod.metadata.namespace
        ),
    })
}

fn to_service(service: &Service, port: Option<u32>) -> Result<PingTask, &'static str> {
    let Service { metadata, spec, .. } = service;
    if spec.cluster_ip.is_empty() || service.is_headless() {
        return Err("has no cluster IP: ping one of its pods");
    }
    let first = spec.ports.iter().find(|port| port.protocol == Protocol::Tcp);
    Ok(PingTask {
        address: spec.cluster_ip.clone(),
        port: port
            .or(first.map(|port| port.port.unsigned_abs()))
            .ok_or("has no TCP port: ping one of its pods")?,
        dns_name: format!("{}.{}.svc.{CLUSTER_DOMAIN}", metadata.name, metadata.namespace),
    })
}
