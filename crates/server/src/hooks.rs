//! `POST /hooks/applications/NAMESPACE/NAME`: a Git host or a registry reports that an application's source has changed.
//!
//! The body only serves the signature: the cluster polls the source itself, so a forged call can choose no revision.

use std::sync::Arc;

use hmac::{Hmac, KeyInit, Mac};
use http::{Method, Request, StatusCode, request::Parts};
use http_body_util::{BodyExt, Limited};
use hyper::body::Incoming;
use sha2::Sha256;
use skep_api::{Application, ApplicationSource, ObjectKey, Secret, image::Digest};
use skep_server_rest::ApiError;
use skep_state::{Change, State};
use tonic::body::Body;

use crate::{clock::now, replica::Replica};

/// GitHub's limit.
const BODY_BYTES_MAX: usize = 25 << 20;

/// Attempts to annotate the application while others write it.
const WRITES_MAX: usize = 10;

/// Answers a request for a path that begins with `/hooks`.
pub(crate) async fn serve(replica: Arc<Replica>, request: Request<Incoming>) -> http::Response<Body> {
    let accepted = accept(&replica, request).await.map(|()| {
        let mut response = http::Response::new(Body::empty());
        *response.status_mut() = StatusCode::ACCEPTED;
        response
    });
    accepted.unwrap_or_else(ApiError::into_response)
}

async fn accept(replica: &Replica, request: Request<Incoming>) -> Result<(), ApiError> {
    let (head, body) = request.into_parts();
    let path = head
        .uri
        .path()
        .strip_prefix("/hooks/applications/")
        .filter(|_| head.method == Method::POST);
    let Some((namespace, name)) = path.and_then(|path| path.split_once('/')) else {
        return Err(ApiError::not_found(
            "a webhook is POST /hooks/applications/NAMESPACE/NAME",
        ));
    };
    let key = ObjectKey::new(namespace, name);
    let token = token(&replica.view(), &key);
    // The same answer for an unknown application: the caller has no credentials.
    if !is_signed(token.as_deref(), &head, body).await {
        let why = "the application's Secret has no key `webhook` that fits X-Hub-Signature-256, X-Hub-Signature or X-Gitlab-Token";
        return Err(ApiError::new(StatusCode::FORBIDDEN, why));
    }
    for _ in 0..WRITES_MAX {
        let Some(mut app) = replica.view().get::<Application>(&key).cloned() else {
            break;
        };
        app.metadata
            .annotations
            .insert(ApplicationSource::CHECK.to_owned(), now().as_millis().to_string());
        let outcomes = replica
            .propose("", vec![Change::update(app)])
            .await
            .map_err(tonic::Status::from)?;
        if outcomes.iter().all(Result::is_ok) {
            return Ok(());
        }
    }
    Err(ApiError::new(
        StatusCode::SERVICE_UNAVAILABLE,
        "the application keeps changing: send the call again",
    ))
}

/// Without the line break with which files end.
fn token(state: &State, key: &ObjectKey) -> Option<Vec<u8>> {
    let source = state.get::<Application>(key)?.spec.source.as_ref()?;
    let of_chart = source.chart.iter().map(|chart| &chart.secret_name);
    let mut names = std::iter::once(&source.secret_name).chain(of_chart);
    let token = names.find_map(|name| {
        state
            .get::<Secret>(&ObjectKey::new(&key.namespace, name))?
            .bytes("webhook")
    })?;
    Some(token.trim_ascii().to_vec()).filter(|token| !token.is_empty())
}

/// GitHub, Gitea, Forgejo and Bitbucket sign the body; GitLab sends the token itself. Both are compared in constant time.
async fn is_signed(token: Option<&[u8]>, head: &Parts, body: Incoming) -> bool {
    let mac =
        Hmac::<Sha256>::new_from_slice(token.unwrap_or_default()).expect("HMAC takes keys of any length");
    // Read in any case: a client that is answered while it still sends may report a reset stream instead of the answer.
    let of_body = digest(mac.clone(), body).await;
    let Some(token) = token else { return false };
    if let Some(sent) = head.headers.get("x-gitlab-token") {
        let expected = mac.clone().chain_update(token).finalize().into_bytes();
        return mac.chain_update(sent.as_bytes()).verify(&expected).is_ok();
    }
    let stated = head
        .headers
        .get("x-hub-signature-256")
        .or_else(|| head.headers.get("x-hub-signature"))
        .and_then(|value| Digest::from_hex(value.to_str().ok()?.strip_prefix("sha256=")?).ok());
    of_body
        .zip(stated)
        .is_some_and(|(mac, signature)| mac.verify_slice(&signature.0).is_ok())
}

/// `None` if the body is cut short or too long.
async fn digest(mut mac: Hmac<Sha256>, body: Incoming) -> Option<Hmac<Sha256>> {
    let mut body = Limited::new(body, BODY_BYTES_MAX);
    while let Some(frame) = body.frame().await {
        mac.update(&frame.ok()?.into_data().unwrap_or_default());
    }
    Some(mac)
}
