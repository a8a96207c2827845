//! The OpenAPI v3 documents of extension servers.

use std::time::Duration;

use futures::future::join_all;
use http::StatusCode;
use serde_json::Value;
use skep_api::APIService;
use tokio::time::timeout;

use super::{
    in_effect, is_available,
    resources::{AGGREGATOR, get_absolute},
    serving,
};
use crate::{ApiError, Backend, Result, openapi};

const INDEX: &str = "/openapi/v3";
const ANSWER_WITHIN: Duration = Duration::from_secs(10);

/// The index or the document at this path; `None` if no extension server contributes to it.
pub(crate) async fn schemas(backend: &dyn Backend, path: &str) -> Result<Option<Value>> {
    let rest = match path.trim_end_matches('/').strip_prefix(INDEX) {
        None => return Ok(None),
        Some("") => return Ok(index(backend).await),
        Some(rest) => rest,
    };
    let Some(service) = serving(&backend.view(), rest) else {
        return Ok(None);
    };
    if rest != format!("/{}", prefix(&service)) || !has_schemas(backend, &service).await {
        return Ok(None);
    }
    let document = fetch(backend, &service, &format!("{INDEX}{rest}")).await;
    document
        .map(Some)
        .map_err(|why| ApiError::new(StatusCode::SERVICE_UNAVAILABLE, why))
}

async fn index(backend: &dyn Backend) -> Option<Value> {
    let state = backend.view();
    let services = Vec::from_iter(in_effect(&state));
    let answers = join_all(services.iter().map(|service| has_schemas(backend, service))).await;
    let published = services
        .into_iter()
        .zip(answers)
        .filter(|(_, has_schemas)| *has_schemas);
    let prefixes = Vec::from_iter(published.map(|(service, _)| prefix(service)));
    (!prefixes.is_empty()).then(|| openapi::index(&state, prefixes))
}

/// Clients that read every document of the index fail if one is missing.
async fn has_schemas(backend: &dyn Backend, service: &APIService) -> bool {
    let request = async {
        let index = fetch(backend, service, INDEX).await;
        index.is_ok_and(|index| index["paths"].get(prefix(service)).is_some())
    };
    is_available(service)
        && backend
            .extensions()
            .has_schemas
            .get_or_fetch(service, request)
            .await
}

async fn fetch(
    backend: &dyn Backend,
    service: &APIService,
    path: &str,
) -> std::result::Result<Value, String> {
    let request = async {
        let connection = backend.extension(service).await.map_err(|error| error.message)?;
        get_absolute(connection, service, AGGREGATOR, path).await
    };
    let answer = timeout(ANSWER_WITHIN, Box::pin(request)).await;
    answer.map_err(|_| format!("{path}: no answer within {ANSWER_WITHIN:?}"))?
}

fn prefix(service: &APIService) -> String {
    format!("apis/{}/{}", service.spec.group, service.spec.version)
}
