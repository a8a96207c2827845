//! Routes a request: finds its resource and verb, authorizes it, and calls the handler.

use std::sync::Arc;

use bytes::Bytes;
use http::{
    HeaderMap, HeaderValue, Method, Request, StatusCode,
    header::{ACCEPT_ENCODING, CONTENT_TYPE},
    request::Parts,
};
use http_body_util::Full;
use serde_json::json;
use skep_access::{Attributes, token::ISSUER};
use tonic::body::Body;

use crate::{
    ApiError, Backend, Response, Result, body,
    call::Call,
    discovery, extension, health, media, openapi,
    path::{self, ResourcePath},
    pretty, protobuf, proxy,
    query::Query,
    resource::{Action, Source},
    response, verbs,
};

const KEY_SET: &str = "/openid/v1/jwks";

/// Labels a request in metrics. Neither field is chosen by the client.
#[derive(Clone, Copy, Debug)]
pub struct Operation {
    /// Such as `list`; `other` for a request that could not be routed.
    pub verb: &'static str,
    /// The plural; empty if the URL names no resource.
    pub resource: &'static str,
}

/// Answers a request of the Kubernetes API.
pub async fn serve(backend: Arc<dyn Backend>, request: Request<Body>) -> (Operation, Response) {
    let encoding = ErrorEncoding::preferred_by(request.headers());
    let (operation, answer) = route(backend, request).await;
    (operation, encoding.apply(answer))
}

/// The encoding in which a client wants a `Status`.
#[derive(Clone, Copy, Debug)]
pub struct ErrorEncoding {
    is_protobuf: bool,
}

impl ErrorEncoding {
    /// By a request's `Accept`.
    pub fn preferred_by(headers: &HeaderMap) -> Self {
        Self {
            is_protobuf: media::prefers_protobuf(headers),
        }
    }

    /// Encodes an answer anew if it is a `Status`.
    pub fn apply(self, mut answer: Response) -> Response {
        if let Some(response::Status(status)) = answer.extensions_mut().remove()
            && self.is_protobuf
            && let Ok(encoded) = protobuf::encode("v1", "Status", &status)
        {
            *answer.body_mut() = Body::new(Full::new(Bytes::from(encoded)));
            answer
                .headers_mut()
                .insert(CONTENT_TYPE, HeaderValue::from_static(protobuf::MEDIA_TYPE));
        }
        answer
    }
}

async fn route(backend: Arc<dyn Backend>, request: Request<Body>) -> (Operation, Response) {
    let (mut head, body) = request.into_parts();
    let unnamed = |verb| Operation { verb, resource: "" };
    if let Some(service) = extension::serving(&backend.view(), head.uri.path()) {
        let answer = extension::forward(&*backend, &service, head, body).await;
        return (unnamed("other"), answer.unwrap_or_else(ApiError::into_response));
    }
    let path = ResourcePath::parse(head.uri.path());
    let is_own = path.as_ref().is_none_or(|path| path.subresource != "proxy");
    let is_pretty = is_own && pretty::is_requested(&head.uri);
    if is_pretty {
        head.headers.remove(ACCEPT_ENCODING);
    }
    let shown = |answer| if is_pretty { pretty::indent(answer) } else { answer };
    let Some(path) = path else {
        let answer = non_resource(&*backend, head).await;
        return (
            unnamed("get"),
            shown(answer.unwrap_or_else(ApiError::into_response)),
        );
    };
    let call = match Call::resolve(backend, path, head).await {
        Ok(call) => call,
        Err(error) => return (unnamed("other"), shown(error.into_response())),
    };
    let operation = Operation {
        verb: call.verb,
        resource: call.resource.plural,
    };
    let warning = call.resource.warning(&call.backend.view());
    let response = dispatch(call, body).await.unwrap_or_else(ApiError::into_response);
    // A watch keeps one event on each line.
    let response = if operation.verb == "watch" {
        response
    } else {
        shown(response)
    };
    (operation, response::warn(response, warning.as_slice()))
}

async fn dispatch(mut call: Call, body: Body) -> Result<Response> {
    let action = call.subresource.map(|subresource| subresource.action);
    if call.is_review() {
        call.backend.screen(&call.attributes())?;
    } else {
        call.backend.authorize(&call.attributes())?;
    }
    if matches!(action, Some(Action::Proxy)) {
        return proxy::serve(call, body).await;
    }
    call.query.check_timeout()?;
    let mut meter = call.backend.meter();
    if !call.head.method.is_safe() && !matches!(action, Some(Action::Stream(_))) {
        call.body = body::read(&call.head.headers, body, &mut *meter).await?;
    }
    match (call.resource.source, action, call.verb) {
        (Source::Review, ..) | (_, Some(Action::Token), _) => verbs::review(&call).await,
        (Source::Metrics(kind), ..) => verbs::usage(&call, kind),
        (Source::Components, ..) => health::components(&call).await,
        (_, Some(Action::Log), _) => verbs::log(call).await,
        (_, Some(Action::Stream(stream)), _) => verbs::connect(call, stream).await,
        (_, Some(Action::Evict), _) => verbs::evict(&call).await,
        (Source::Binding, ..) | (_, Some(Action::Bind), _) => verbs::bind(&call).await,
        (.., "list") => verbs::list(&call).await,
        (.., "watch") => verbs::watch(&mut call).await,
        (Source::Stored(_), _, "create") => verbs::create(&call).await,
        (Source::Stored(kind), _, "update") => verbs::update(&call, kind).await,
        (Source::Stored(kind), _, "patch") => verbs::patch(&call, kind).await,
        (Source::Stored(kind), _, "delete") => verbs::delete(&call, kind).await,
        (Source::Stored(kind), _, "deletecollection") => verbs::delete_collection(&call, kind).await,
        (Source::Stored(_), ..) => verbs::get(&call).await,
    }
}

async fn non_resource(backend: &dyn Backend, head: Parts) -> Result<Response> {
    let path = head.uri.path();
    if !matches!(head.method, Method::GET | Method::HEAD) {
        let message = format!(
            "{} is not supported on {path}, which names no resource",
            head.method
        );
        return Err(ApiError::new(StatusCode::METHOD_NOT_ALLOWED, message));
    }
    let segments = path::segments(path);
    backend.authorize(&Attributes::path("get", &format!("/{}", segments.join("/"))))?;
    Query::parse(head.uri.query().unwrap_or_default()).check_timeout()?;
    let answer = match segments.as_slice() {
        ["version"] => Some(response::json(StatusCode::OK, &discovery::version())),
        [probe @ ("healthz" | "livez" | "readyz"), check @ ..] => {
            health::probe(backend, probe, check, &head.uri).await
        }
        ["metrics", "slis"] => Some(health::indicators(backend).await),
        [".well-known", "openid-configuration"] => Some(issuer()),
        ["openid", "v1", "jwks"] => {
            let keys = json!({ "keys": backend.token_keys()? }).to_string();
            Some(response::bytes(StatusCode::OK, "application/jwk-set+json", keys))
        }
        ["openapi", ..] => return schemas(backend, head).await,
        segments => discovery::serve(backend, segments, &head.headers).await,
    };
    answer.ok_or_else(|| {
        ApiError::not_found(format!(
            "the server could not find the requested resource: nothing is served at {path}"
        ))
    })
}

/// The metadata of OpenID Connect Discovery that a recipient needs to verify the cluster's tokens.
fn issuer() -> Response {
    let metadata = json!({
        "issuer": ISSUER,
        "jwks_uri": format!("{ISSUER}{KEY_SET}"),
        "response_types_supported": ["id_token"],
        "subject_types_supported": ["public"],
        "id_token_signing_alg_values_supported": ["ES256"],
    });
    response::json(StatusCode::OK, &metadata)
}

async fn schemas(backend: &dyn Backend, head: Parts) -> Result<Response> {
    if let Some(document) = extension::schemas(backend, head.uri.path()).await? {
        return Ok(response::json(StatusCode::OK, &document));
    }
    let state = backend.view();
    let gzip = media::accepts_gzip(&head.headers);
    let built = tokio::task::spawn_blocking(move || openapi::serve(&state, &head.uri, &head.headers)).await;
    let built = built.map_err(|error| ApiError::internal(error.to_string()))?;
    Ok(response::whole(built, gzip))
}
