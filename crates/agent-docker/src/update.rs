//! Changes the limits of a container. bollard discards the engine's answer with its warnings, so the request is sent here.

use std::time::Duration;

use bollard::{Docker as Client, models::ContainerUpdateBody};
use bytes::Bytes;
use http::{
    Request,
    header::{CONTENT_TYPE, HOST},
};
use serde::Deserialize;
use skep_agent_runtime::{CgroupSpec, RuntimeError};

use super::{error, hijack, resources};

const TIMEOUT: Duration = Duration::from_secs(120);
const ANSWER_BYTES_MAX: usize = 64 * 1024;

#[derive(Deserialize)]
struct Answer {
    #[serde(rename = "Warnings")]
    warnings: Option<Vec<String>>,
}

pub(super) fn cpus(cpus: &str) -> ContainerUpdateBody {
    ContainerUpdateBody {
        cpuset_cpus: Some(cpus.to_owned()),
        ..ContainerUpdateBody::default()
    }
}

pub(super) fn limits(spec: CgroupSpec) -> ContainerUpdateBody {
    let memory = resources::memory(spec.memory_limit_bytes);
    let quota = resources::quota(spec.cpu_limit_millis);
    ContainerUpdateBody {
        cpu_shares: Some(spec.cpu_shares),
        cpu_period: quota.map(|_| resources::CPU_PERIOD),
        cpu_quota: quota,
        memory,
        memory_swap: memory,
        ..ContainerUpdateBody::default()
    }
}

/// Returns the engine's warnings. Succeeds if the container does not exist.
pub(super) async fn send(
    client: &Client,
    host: &str,
    id: &str,
    update: &ContainerUpdateBody,
) -> Result<Vec<String>, RuntimeError> {
    let away = |failure: &dyn std::error::Error| RuntimeError::Unavailable(error::chain(failure));
    let body = serde_json::to_vec(update).expect("an update is a document");
    let request = Request::post(format!("/v{}/containers/{id}/update", client.client_version()))
        .header(HOST, "docker")
        .header(CONTENT_TYPE, "application/json")
        .body(Bytes::from(body))
        .expect("a container's id makes a path");
    let stream = hijack::connect(host).await.map_err(|failure| away(&failure))?;
    let exchange = skep_http::exchange(Box::new(stream), request, ANSWER_BYTES_MAX);
    let answer = tokio::time::timeout(TIMEOUT, exchange)
        .await
        .map_err(|failure| away(&failure))?
        .map_err(|failure| away(&failure))?;
    match answer.status().as_u16() {
        200..300 => {
            let answer = serde_json::from_slice::<Answer>(answer.body()).ok();
            Ok(answer.and_then(|answer| answer.warnings).unwrap_or_default())
        }
        404 => Ok(Vec::new()),
        status => Err(error::classify(status, hijack::message(answer.body()))),
    }
}
