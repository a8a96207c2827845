//! The statuses of the operators' kinds, with the conditions and reasons that tools wait for.

use std::time::Duration;

use serde_json::{Value, json};
use skep_api::{CustomObject, Time, secret_operators::OperatorKind};

use super::{hashes, target_key};

const MESSAGE_CHARS_MAX: usize = 1000;

/// Sets the status after a sync, which has written the Secret or not, or has a problem. Returns for how long the object has been
/// succeeding or failing.
pub fn report(
    kind: OperatorKind,
    object: &mut CustomObject,
    outcome: Result<bool, &str>,
    now: Time,
) -> Duration {
    let old = object.fields.remove("status").unwrap_or_default();
    let mut condition = condition(kind, outcome.err());
    let unchanged = Some(&old["conditions"][0]).filter(|old| old["status"] == condition["status"]);
    let since = unchanged
        .and_then(|old| old["lastTransitionTime"].as_str()?.parse().ok())
        .unwrap_or(now.whole_secs());
    condition["lastTransitionTime"] = json!(since);
    let mut status = json!({"conditions": [condition], "observedGeneration": object.metadata.generation});
    // A refresh that finds nothing new writes nothing, and so keeps its time.
    let kept = old.get("refreshTime").filter(|_| outcome != Ok(true)).cloned();
    if kind == OperatorKind::ExternalSecret && (outcome.is_ok() || kept.is_some()) {
        status["refreshTime"] = kept.unwrap_or_else(|| json!(now.whole_secs()));
        status["binding"] = json!({"name": target_key(object).name});
        status["syncedResourceVersion"] = match outcome {
            Ok(_) => hashes::of_version(&object.metadata).into(),
            Err(_) => old["syncedResourceVersion"].as_str().unwrap_or_default().into(),
        };
    }
    object.fields.insert("status".to_owned(), status);
    now.since(since)
}

fn condition(kind: OperatorKind, problem: Option<&str>) -> Value {
    let (r#type, success, failure, message) = match kind {
        OperatorKind::ExternalSecret => (
            "Ready",
            "SecretSynced",
            "SecretSyncedError",
            "the Secret is up to date",
        ),
        OperatorKind::SealedSecret => (
            "Synced",
            "Unsealed",
            "ErrUnsealFailed",
            "the Secret is up to date",
        ),
        _ => (
            "Ready",
            "Valid",
            "InvalidProviderConfig",
            "the settings are complete; only ExternalSecrets connect to the provider",
        ),
    };
    let (status, reason) = if problem.is_none() {
        ("True", success)
    } else {
        ("False", failure)
    };
    let message = problem
        .unwrap_or(message)
        .chars()
        .filter(|c| !c.is_control())
        .take(MESSAGE_CHARS_MAX);
    json!({"type": r#type, "status": status, "reason": reason, "message": String::from_iter(message)})
}
