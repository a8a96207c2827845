//! Evicts pods within their disruption budgets, optionally after a replacement has started.

use std::sync::Arc;

use serde_json::{Value, json};
use skep_access::Caller;
use skep_api::{FieldError, Kind, OperationType, Pod, Reason, Resource};
use skep_controllers::{Replacement, keep_up, replaceable, replacement};
use skep_proto::request::{Deleted, Evict};
use skep_state::{Change, Precondition, State, Verb};

use super::{
    ATTEMPTS,
    commit::Commit,
    delete::{deleted, options, precondition},
    request_id::{self, RequestId, RequestVerb},
};
use crate::{
    clock::now,
    dynamic_admission::{self, Request},
    failure::Failure,
    replica::Replica,
    streams::Streams,
    write::Writer,
};

pub(crate) async fn evict(writer: &Arc<Writer>, caller: &Caller, request: Evict) -> Result<Deleted, Failure> {
    let key = request.pod.clone();
    let stated = &request.options;
    let id = RequestId::new(caller, &stated.request_id, || {
        request_id::Request::new(RequestVerb::Evict, Kind::Pod, &key)
    })?;
    let commit = Commit::new(caller, String::new(), stated.dry_run).with_id(id);
    let change = Change {
        only_if: precondition(&stated.uid, &stated.resource_version)?,
        verb: Verb::Evict {
            pod: key.clone(),
            options: options(stated)?,
        },
    };
    for attempt in 0.. {
        let state = writer.replica.read(false).await?;
        if let Some(outcome) = commit.answered_before(&state) {
            return Ok(deleted(outcome?, Vec::new()));
        }
        let Some(pod) = state.get::<Pod>(&key) else {
            return Err(Failure::NotFound(Kind::Pod, key));
        };
        let warnings = review(&writer.streams, caller, &state, &request).await?;
        let mut alone = None;
        if request.start_first && !stated.dry_run {
            alone = replace_first(&writer.replica, &state, pod).await?;
        }
        match commit.write(&writer.membership, &state, change.clone()).await {
            Ok(applied) => return Ok(deleted(applied, warnings)),
            Err(rejected)
                if rejected.lost_a_race()
                    && change.only_if == Precondition::default()
                    && attempt < ATTEMPTS => {}
            Err(rejected) => return Err(explained(rejected.into(), alone)),
        }
    }
    unreachable!("the last attempt returns")
}

/// If a budget forbids the eviction, adds why there is no replacement.
fn explained(failure: Failure, alone: Option<String>) -> Failure {
    match (failure, alone) {
        (Failure::TooManyRequests(kind, key, message, mut causes), Some(why)) => {
            causes.push(FieldError::new("", Reason::StartFirst, why));
            Failure::TooManyRequests(kind, key, message, causes)
        }
        (failure, _) => failure,
    }
}

async fn review(
    streams: &Arc<Streams>,
    caller: &Caller,
    state: &State,
    request: &Evict,
) -> Result<Vec<String>, Failure> {
    let Evict { pod, options, .. } = request;
    let review = Request {
        subresource: "eviction",
        dry_run: options.dry_run,
        ..Request::new(OperationType::Create, Kind::Pod, pod, &caller.user)
    };
    let eviction = json!({
        "apiVersion": "policy/v1", "kind": "Eviction",
        "metadata": { "namespace": pod.namespace, "name": pod.name },
        "deleteOptions": { "gracePeriodSeconds": options.grace_seconds },
    });
    dynamic_admission::review(streams, state, review, eviction, Value::default).await
}

/// Start-first: succeeds if the replacement is ready, is not needed, or cannot be created (returns the reason); otherwise
/// fails with what is missing.
async fn replace_first(replica: &Replica, state: &State, pod: &Pod) -> Result<Option<String>, Failure> {
    let Some(set) = replaceable(state, pod) else {
        return Ok(None);
    };
    let now = now();
    if let Some(request_to_keep) = keep_up(pod, now) {
        // If the pod was changed concurrently, the next call marks it again.
        replica.propose("", vec![request_to_keep]).await?;
    }
    match replacement(state, &set, pod, now) {
        Replacement::Ready => Ok(None),
        Replacement::Unschedulable(why) => Ok(Some(why)),
        Replacement::Awaited(what) => {
            let cause = FieldError::new("", Reason::StartFirst, what);
            let message = "a replacement is started first".to_owned();
            Err(Failure::TooManyRequests(
                Kind::Pod,
                pod.key(),
                message,
                vec![cause],
            ))
        }
    }
}
