//! The receivers of findings. The page writes their Secrets through the API; only the list and the test are here.

use std::collections::BTreeMap;

use http::request::Parts;
use hyper::body::Incoming;
use serde_json::{Value, json};
use skep_access::{Attributes, Caller};
use skep_api::Kind;
use skep_observe_verdict::notify::Receiver;
use skep_server_rest::ApiError;

use super::{Dashboard, body::read_json};
use crate::{authorize::caller, failure::Failure, verdict::send_test};

const BODY_BYTES_MAX: usize = 64 << 10;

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

/// `POST /dashboard/api/receivers/NAME` sends a test. Without a name, it checks the keys in the body: wrong ones must not replace a
/// receiver that works.
pub(super) async fn test(
    dashboard: &Dashboard,
    request: &Parts,
    name: &str,
    body: Incoming,
) -> Result<Value, ApiError> {
    let rpc = Attributes::path("post", "/skep.v1.Notifications/Test");
    dashboard
        .authorizer
        .authorize(&caller(&request.extensions), &rpc)?;
    if name.is_empty() {
        let keys: BTreeMap<String, String> = read_json(request, body, BODY_BYTES_MAX, None).await?;
        let checked = Receiver::parse(&|key| keys.get(key).cloned(), "");
        checked.map_err(|error| Failure::BadRequest(error.to_string()))?;
    } else {
        send_test(&dashboard.metrics.monitor.judge, name).await?;
    }
    Ok(json!({}))
}
