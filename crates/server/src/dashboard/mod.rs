//! Serves the dashboard under `/dashboard/`: its files, its sign-in, and the few queries that the Kubernetes API lacks.
//!
//! The page sends a bearer token with every request. There are no cookies, so other sites cannot act for the user.

mod account;
mod attempts;
mod body;
mod code_flow;
mod copies;
mod draft;
mod edit;
mod files;
mod known_networks;
mod links;
mod manual;
mod nodes;
mod operations;
mod overview;
mod provider_refusal;
mod queries;
mod receivers;
mod scope;
mod service;
mod sign_in;
mod storage;

use std::sync::Arc;

use bytes::Bytes;
pub(crate) use copies::{SITE_HEADER, relay_to_copy};
use http::{HeaderName, HeaderValue, Method, StatusCode, header, request::Parts};
use http_body_util::Full;
use hyper::body::Incoming;
pub(crate) use links::Links;
pub(crate) use manual::Manual;
pub(crate) use operations::{Operations, probe as operation_probe};
pub(crate) use service::DashboardService;
pub(crate) use sign_in::Peer;
use skep_server_rest::ApiError;
use tonic::body::Body;

use crate::{
    DashboardConfig,
    authorize::Authorizer,
    grpc::{ClusterService, HistoryService, MetricsService},
    membership::Membership,
    replica::Replica,
    usage::Usage,
};

type Response = http::Response<Body>;

const ROOT: &str = "/dashboard/";

/// Trusted Types without a policy: the browser refuses to parse any string as HTML or script.
const CONTENT_SECURITY_POLICY: &str = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; \
    connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'; \
    require-trusted-types-for 'script'; trusted-types 'none'";

/// The dashboard's handles and sign-in links.
pub(crate) struct Dashboard {
    pub replica: Arc<Replica>,
    pub membership: Arc<Membership>,
    pub authorizer: Arc<Authorizer>,
    pub usage: Arc<Usage>,
    pub cluster: ClusterService,
    pub metrics: MetricsService,
    pub history: HistoryService,
    pub links: Links,
    pub manual: Manual,
    pub operations: Operations,
    pub copies: copies::Copies,
    pub attempts: attempts::Attempts,
    pub known_networks: known_networks::KnownNetworks,
    pub config: DashboardConfig,
}

/// Answers a request for a path that begins with `/dashboard`.
pub(crate) async fn serve(dashboard: Arc<Dashboard>, request: http::Request<Incoming>) -> Response {
    let (request, body) = request.into_parts();
    let mut response = route(&dashboard, &request, body)
        .await
        .unwrap_or_else(ApiError::into_response);
    set(
        &mut response,
        header::CONTENT_SECURITY_POLICY,
        CONTENT_SECURITY_POLICY,
    );
    set(&mut response, header::X_CONTENT_TYPE_OPTIONS, "nosniff");
    set(&mut response, header::REFERRER_POLICY, "no-referrer");
    set(&mut response, header::CACHE_CONTROL, "no-store");
    response
}

async fn route(dashboard: &Arc<Dashboard>, request: &Parts, body: Incoming) -> Result<Response, ApiError> {
    let Some(path) = request.uri.path().strip_prefix(ROOT) else {
        return Ok(redirect(ROOT));
    };
    if path == "manual" {
        return Ok(redirect("manual/"));
    }
    let answer = match (&request.method, path.strip_prefix("api/")) {
        _ if request.uri.path().starts_with(operations::PATH) => {
            dashboard.operations.answer(request, body).await?
        }
        (&Method::GET | &Method::HEAD, None) => {
            if let Some(page) = path.strip_prefix("manual/") {
                return dashboard.manual.answer(page).await;
            }
            let (media_type, text) = files::find(path).ok_or_else(not_found)?;
            return Ok(content(media_type, text));
        }
        (&Method::POST, Some("edit")) => edit::answer(&dashboard.authorizer, request, body).await?,
        (&Method::POST, Some(name)) if name.starts_with("receivers/") => {
            receivers::test(dashboard, request, &name["receivers/".len()..], body).await?
        }
        (&Method::POST, Some(name)) => {
            let step = name.strip_prefix("session").ok_or_else(not_found)?;
            sign_in::answer(dashboard, step, request, body).await?
        }
        (&Method::GET, Some(name)) => queries::answer(dashboard, name, request).await?,
        (method, _) => {
            return Err(ApiError::new(
                StatusCode::METHOD_NOT_ALLOWED,
                format!("{method} is not allowed here: use GET"),
            ));
        }
    };
    Ok(content("application/json", answer.to_string()))
}

fn not_found() -> ApiError {
    ApiError::new(
        StatusCode::NOT_FOUND,
        format!("the dashboard has no such page: open {ROOT}"),
    )
}

fn redirect(location: &'static str) -> Response {
    let mut response = Response::default();
    *response.status_mut() = StatusCode::TEMPORARY_REDIRECT;
    set(&mut response, header::LOCATION, location);
    response
}

fn content(media_type: &'static str, bytes: impl Into<Bytes>) -> Response {
    let mut response = Response::new(Body::new(Full::new(bytes.into())));
    set(&mut response, header::CONTENT_TYPE, media_type);
    response
}

/// A header that the response has already stays.
fn set(response: &mut Response, name: HeaderName, value: &'static str) {
    response
        .headers_mut()
        .entry(name)
        .or_insert(HeaderValue::from_static(value));
}
