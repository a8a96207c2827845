//! The subresource `binding`, by which other schedulers place pods.

use std::sync::Arc;

use serde_json::Value;
use skep_access::Caller;
use skep_api::{FieldError, Kind, ObjectKey, OperationType, Pod, Reason};
use skep_proto::request::{Bind, Written};
use skep_state::State;

use super::{admission, delete::precondition, editor::Editor, verbs::written};
use crate::{
    dynamic_admission::{Request, review_binding},
    failure::Failure,
    write::Writer,
};

/// Binds an unbound pod to a node, whether or not it fits there.
pub(crate) async fn bind(writer: &Arc<Writer>, caller: &Caller, request: Bind) -> Result<Written, Failure> {
    let Bind {
        pod,
        document,
        options,
    } = request;
    let commit = Editor::new(writer, caller, options)?.commit;
    let state = writer.replica.read(false).await?;
    let stated = |field: &str| document["metadata"][field].as_str().unwrap_or_default();
    let only_if = precondition(stated("uid"), stated("resourceVersion"))?;
    check(&state, &pod, &document["target"])?;
    let review = Request {
        subresource: "binding",
        dry_run: commit.dry_run,
        ..Request::new(OperationType::Create, Kind::Pod, &pod, &caller.user)
    };
    let (change, warnings) = review_binding(&writer.streams, &state, review, (document, only_if)).await?;
    Ok(written(
        commit.write(&writer.membership, &state, change).await?,
        warnings,
    ))
}

fn check(state: &State, key: &ObjectKey, target: &Value) -> Result<(), Failure> {
    let pod = state
        .get::<Pod>(key)
        .ok_or_else(|| Failure::NotFound(Kind::Pod, key.clone()))?;
    let name = target["name"].as_str().unwrap_or_default();
    let (field, problem) = if !matches!(target["kind"].as_str(), None | Some("" | "Node")) {
        ("target.kind", "must be `Node`".to_owned())
    } else if state.object(Kind::Node, &ObjectKey::cluster(name)).is_none() {
        // The pod would be deleted at once, as that of a removed node.
        ("target.name", format!("`{name}` is not a node of this cluster"))
    } else if !pod.spec.scheduling_gates.is_empty() {
        (
            "spec.schedulingGates",
            "must be removed before the pod is bound".to_owned(),
        )
    } else {
        return Ok(());
    };
    Err(admission::invalid(
        Some(Kind::Pod),
        key.clone(),
        vec![FieldError::new(field, Reason::Invalid, problem)],
    ))
}
