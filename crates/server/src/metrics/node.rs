//! The pages of a node's kubelet, from the state and the usage that this server has of the node.

use std::net::IpAddr;

use bytes::Bytes;
use http::{StatusCode, request::Parts};
use http_body_util::Full;
use serde_json::{Value, json};
use skep_access::Attributes;
use skep_api::{Kind, Node, ObjectKey, Pod};
use skep_observe_metrics::{
    Received,
    prometheus::{self, Exposition, NodeReading},
};
use skep_server_rest::{ApiError, Response};
use skep_state::State;
use tonic::body::Body;

use super::{Monitor, scrape::response};
use crate::{authorize::caller, clock::now, config::CLUSTER_DOMAIN, usage::Usage};

const PATHS: &str = "/metrics, /metrics/cadvisor, /metrics/resource, /stats/summary, /healthz, /pods, /runningpods and /configz";

type Families = fn(&mut Exposition<'_>, &[NodeReading<'_>]);

/// Authorizes and answers a request that was sent to a node's own address, by the subresources that a kubelet asks for.
pub(crate) fn serve_at(monitor: &Monitor, address: IpAddr, request: &Parts) -> Result<Response, ApiError> {
    let state = monitor.replica.view();
    let caller = caller(&request.extensions);
    let path = request.uri.path();
    let has_address = |node: &&Node| {
        node.status
            .addresses
            .iter()
            .any(|one| one.address.parse() == Ok(address))
    };
    let node = state
        .list::<Node>(None)
        .find(has_address)
        .map_or_default(|node| node.metadata.key());
    let needs = |subresource| Attributes::object("get", Kind::Node, &node).subresource(subresource);
    let needed = match path.split('/').nth(1) {
        Some(own @ ("metrics" | "stats")) => needs(own),
        Some(own @ ("configz" | "healthz" | "pods"))
            if skep_access::allows(&state, &caller.user, &needs(own)) =>
        {
            needs(own)
        }
        Some("runningpods") if skep_access::allows(&state, &caller.user, &needs("pods")) => needs("pods"),
        _ => needs("proxy"),
    };
    monitor.authorizer.authorize(&caller, &needed)?;
    if !request.method.is_safe() {
        return Err(ApiError::new(
            StatusCode::METHOD_NOT_ALLOWED,
            "a node's pages are read with GET",
        ));
    }
    serve(&monitor.usage, &node.name, path)
}

/// Answers an authorized GET below `nodes/NAME/proxy`.
pub(crate) fn serve(usage: &Usage, name: &str, path: &str) -> Result<Response, ApiError> {
    let state = usage.replica.view();
    let node = state.get::<Node>(&ObjectKey::cluster(name));
    let node = node.ok_or_else(|| ApiError::not_found(format!("nodes {name:?} not found")))?;
    let unavailable = |why| ApiError::new(StatusCode::SERVICE_UNAVAILABLE, format!("node {name} {why}"));
    let report = || -> Result<Received, ApiError> {
        let report = usage.window().report(name, now()).cloned();
        report.ok_or_else(|| unavailable("has not reported its usage lately"))
    };
    let families: Families = match path.trim_end_matches('/') {
        "/metrics" => prometheus::kubelet,
        "/metrics/cadvisor" => prometheus::cadvisor,
        "/metrics/resource" => prometheus::resource,
        "/stats/summary" => {
            return Ok(document(&skep_observe_metrics::stats::summary(
                name,
                &report()?,
                state.pods_on(name),
            )));
        }
        "/healthz" if node.is_ready() => return Ok(whole("text/plain; charset=utf-8", "ok")),
        "/healthz" => return Err(unavailable("is not ready")),
        "/pods" => return Ok(pod_list(&state, state.pods_on(name))),
        "/runningpods" => {
            return Ok(pod_list(
                &state,
                state.pods_on(name).filter(|pod| has_running_container(pod)),
            ));
        }
        // As a kubelet with `enableSystemLogHandler: false`.
        logs if logs.split('/').nth(1) == Some("logs") => {
            let message = "the API gives no access to a node's /var/log: read it on the node, or use `kubectl logs` for a pod";
            return Err(ApiError::new(StatusCode::METHOD_NOT_ALLOWED, message));
        }
        "/configz" => {
            let pods = node
                .status
                .capacity
                .get("pods")
                .and_then(|pods| pods.to_string().parse::<u32>().ok());
            let config =
                json!({ "clusterDomain": CLUSTER_DOMAIN, "maxPods": pods, "podCIDR": node.spec.pod_cidr });
            return Ok(document(&json!({ "kubeletconfig": config })));
        }
        _ => {
            return Err(ApiError::not_found(format!(
                "a node has no page {path}: its pages are {PATHS}"
            )));
        }
    };
    let mut page = Vec::new();
    let mut out = Exposition::new(&mut page);
    families(
        &mut out,
        &[NodeReading::new(name, &report()?, state.pods_on(name))],
    );
    out.finish()
        .map_err(|error| ApiError::internal(error.to_string()))?;
    Ok(whole(prometheus::CONTENT_TYPE, page))
}

fn has_running_container(pod: &Pod) -> bool {
    let status = &pod.status;
    let mut containers = status
        .init_container_statuses
        .iter()
        .chain(&status.container_statuses);
    containers.any(|container| container.state.running.is_some())
}

fn pod_list<'a>(state: &State, pods: impl Iterator<Item = &'a Pod>) -> Response {
    let pods = pods.filter_map(|pod| state.object(Kind::Pod, &pod.metadata.key()));
    let items: Value = pods.map(|pod| skep_server_rest::document(pod)).collect();
    document(&json!({ "apiVersion": "v1", "kind": "PodList", "metadata": {}, "items": items }))
}

fn document(document: &Value) -> Response {
    whole("application/json", document.to_string())
}

fn whole(media_type: &'static str, body: impl Into<Bytes>) -> Response {
    response(StatusCode::OK, media_type, Body::new(Full::new(body.into())))
}
