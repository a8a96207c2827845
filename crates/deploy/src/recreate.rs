//! Deletes an object whose immutable fields a manifest changes, so that it can be created anew.

use std::time::Duration;

use anyhow::bail;
use skep_api::{Kind, Reason, ReclaimPolicy, StatefulSet, convert::struct_from_value};
use skep_client::{
    Context,
    documents::Document,
    errors::{ErrorKind, InFile, about},
    live::{Deletion, typed},
    reads,
    writes::request_id,
};
use skep_proto::{CreateRequest, DeleteRequest, Propagation, WriteOptions};
use tokio::time::Instant;

/// The kinds that a manifest describes completely. Others hold data, other objects or a machine's identity.
pub const KINDS: [Kind; 13] = [
    Kind::ConfigMap,
    Kind::DaemonSet,
    Kind::Deployment,
    Kind::EndpointSlice,
    Kind::IngressClass,
    Kind::Job,
    Kind::Pod,
    Kind::PriorityClass,
    Kind::ReplicaSet,
    Kind::ReplicationController,
    Kind::Secret,
    Kind::Service,
    Kind::StatefulSet,
];

/// Timeout for the old object and its pods to go.
const DELETION_TIMEOUT: Duration = Duration::from_secs(600);

/// True if the server has refused a document for changes of immutable fields, and for nothing else.
pub fn is_needed(error: &anyhow::Error) -> bool {
    let detail = error
        .downcast_ref::<InFile>()
        .and_then(|error| skep_grpc::status::detail(&error.status));
    let causes = detail.unwrap_or_default().causes;
    !causes.is_empty()
        && causes
            .iter()
            .all(|cause| cause.reason == Reason::Immutable.as_str() && !cause.field.starts_with("metadata."))
}

/// Deletes the live object with its dependents, once the server has admitted the new one in a dry run.
pub async fn delete_existing(
    ctx: &Context,
    document: &Document,
    options: WriteOptions,
) -> anyhow::Result<()> {
    let id = &document.id;
    let dry_run = options.dry_run;
    if !KINDS.contains(&id.kind) {
        bail!(
            "{id} is not recreated: a {} holds more than its manifest says; delete it yourself if you mean to",
            id.kind.singular()
        );
    }
    let live = reads::get(ctx, id).await?;
    if id.kind == Kind::StatefulSet
        && typed::<StatefulSet>(live.clone())?
            .spec
            .persistent_volume_claim_retention_policy
            .when_deleted
            == ReclaimPolicy::Delete
    {
        bail!(
            "{id} is not recreated, as its claims would go with it: first set spec.persistentVolumeClaimRetentionPolicy.whenDeleted to Retain"
        );
    }
    check_admission(ctx, &document.origin, &document.value, options).await?;
    if dry_run {
        return Ok(());
    }
    let old = Deletion::of(id, &live);
    let request = DeleteRequest {
        r#ref: Some(id.to_ref()),
        uid: old.uid.clone(),
        propagation: Propagation::Foreground.into(),
        request_id: request_id(),
        ..DeleteRequest::default()
    };
    ctx.client().await?.delete(request).await?;
    ctx.note(format_args!(
        "Waiting for {id} to be deleted; if this is interrupted, apply again to create it"
    ));
    old.wait(ctx, Instant::now() + DELETION_TIMEOUT).await
}

/// Fails if the server would refuse to create the object, were its name free.
pub(crate) async fn check_admission(
    ctx: &Context,
    origin: &str,
    object: &serde_json::Value,
    options: WriteOptions,
) -> anyhow::Result<()> {
    let request = CreateRequest {
        object_json: String::new(),
        object: struct_from_value(object.clone()),
        options: Some(WriteOptions {
            dry_run: true,
            ..options
        }),
    };
    match ctx.client().await?.create(request).await {
        Err(status) if ErrorKind::of_status(&status) != ErrorKind::AlreadyExists => {
            Err(about(origin, status))
        }
        _ => Ok(()),
    }
}
