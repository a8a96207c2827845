//! Discovers the resources of an extension server.

use std::{fmt::Display, sync::Arc};

use bytes::Bytes;
use futures::future::join_all;
use http::{
    Method, Request, StatusCode,
    header::{ACCEPT, HOST},
};
use serde_json::Value;
use skep_api::APIService;
use skep_http::Connection;

use super::{GROUP_HEADER, USER_HEADER, cache::ResourceList, is_available};
use crate::{Backend, mime};

const DOCUMENT_BYTES_MAX: usize = 8 << 20;
const MESSAGE_CHARS_MAX: usize = 200;

/// The user in whose name discovery documents and schemas are read.
pub(super) const AGGREGATOR: &str = "system:kube-aggregator";

/// Why an extension server has given no document.
#[derive(Debug, thiserror::Error)]
#[error("{message}")]
pub struct RequestError {
    /// The code of its answer, if that is an error.
    pub code: Option<StatusCode>,
    /// The failure, with the path of the request.
    pub message: String,
}

/// Asks for the entries of the `APIResourceList` of the APIService's group and version.
///
/// # Errors
/// Why there is no such list.
pub async fn resources(connection: Connection, service: &APIService) -> Result<Vec<Value>, String> {
    let list = get(connection, service, AGGREGATOR, "").await?;
    Ok(list["resources"].as_array().cloned().unwrap_or_default())
}

/// Reads a document below the APIService's group and version, for a part of the control plane and with all its rights.
///
/// # Errors
/// Why there is no document.
pub async fn get(
    connection: Connection,
    service: &APIService,
    user: &str,
    path: &str,
) -> Result<Value, String> {
    let path = format!("/apis/{}/{}{path}", service.spec.group, service.spec.version);
    get_absolute(connection, service, user, &path).await
}

/// As [`get`], for any path of the server.
pub(super) async fn get_absolute(
    connection: Connection,
    service: &APIService,
    user: &str,
    path: &str,
) -> Result<Value, String> {
    let answer = request(connection, service, user, Method::GET, path).await;
    answer.map_err(|error| error.to_string())
}

/// Sends a request without a body, as [`get`] does, for any path of the server.
///
/// # Errors
/// If the answer is no success, or no JSON.
pub async fn request(
    connection: Connection,
    service: &APIService,
    user: &str,
    method: Method,
    path: &str,
) -> Result<Value, RequestError> {
    let failed = |why: &dyn Display| RequestError {
        code: None,
        message: format!("{path}: {why}"),
    };
    let request = Request::builder()
        .method(method)
        .uri(path)
        .header(HOST, &service.metadata.name)
        .header(ACCEPT, mime::JSON)
        .header(USER_HEADER, user.as_bytes())
        .header(GROUP_HEADER, "system:masters");
    let request = request.body(Bytes::new()).map_err(|error| failed(&error))?;
    let response = skep_http::exchange(connection, request, DOCUMENT_BYTES_MAX).await;
    let response = response.map_err(|error| failed(&error))?;
    let document = serde_json::from_slice::<Value>(response.body());
    if !response.status().is_success() {
        let status = document.unwrap_or_default();
        let message = status["message"].as_str().unwrap_or_default().chars();
        let message: String = message
            .filter(|c| !c.is_control())
            .take(MESSAGE_CHARS_MAX)
            .collect();
        let message = format!("{path} answered {} {message}", response.status());
        return Err(RequestError {
            code: Some(response.status()),
            message: message.trim_end().to_owned(),
        });
    }
    document.map_err(|error| failed(&format_args!("the answer is not JSON: {error}")))
}

/// One resource list for each APIService, from the cache where possible.
pub(crate) async fn discover_all(backend: &dyn Backend, services: &[&APIService]) -> Vec<ResourceList> {
    join_all(services.iter().map(|service| discover(backend, service))).await
}

async fn discover(backend: &dyn Backend, service: &APIService) -> ResourceList {
    if !is_available(service) {
        return None;
    }
    let request = async {
        let connection = backend.extension(service).await.ok()?;
        resources(connection, service)
            .await
            .ok()
            .map(Arc::<[Value]>::from)
    };
    backend
        .extensions()
        .resources
        .get_or_fetch(service, request)
        .await
}
