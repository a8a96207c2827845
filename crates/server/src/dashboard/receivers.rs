//! The receivers of findings. The page writes their Secrets through the API; only the list and the test are here.

use http::request::Parts;
use serde_json::{Value, json};
use skep_access::{Attributes, Caller};
use skep_api::Kind;
use skep_observe_verdict::notify::Receiver;
use skep_server_rest::ApiError;

use super::Dashboard;
use crate::{authorize::caller, failure::Failure, verdict::send_test};

/// Without their credentials, which need not reach the browser.
pub(super) fn list(dashboard: &Dashboard, caller: &Caller) -> Result<Value, Failure> {
    let secrets = Attributes::collection("list", Kind::Secret, Receiver::NAMESPACE);
    dashboard.authorizer.authorize(caller, &secrets)?;
    let receivers = Receiver::all(&dashboard.replica.view(), "").into_iter();
    let entries = receivers.map(|(name, receiver)| match receiver {
        Ok(one) => json!({ "name": name, "kind": one.channel.to_string(), "origin": one.origin() }),
        Err(error) => json!({ "name": name, "error": error.to_string() }),
    });
    Ok(entries.collect())
}

/// `POST /dashboard/api/receivers/NAME`: sends a test.
pub(super) async fn test(dashboard: &Dashboard, request: &Parts, name: &str) -> Result<Value, ApiError> {
    let rpc = Attributes::path("post", "/skep.v1.Notifications/Test");
    dashboard
        .authorizer
        .authorize(&caller(&request.extensions), &rpc)?;
    send_test(&dashboard.metrics.monitor.judge, name).await?;
    Ok(json!({}))
}
