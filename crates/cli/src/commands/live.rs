//! Typed access to objects: read, modify with retries, and watch.

use std::time::Duration;

use anyhow::anyhow;
use serde_json::Value;
use skep_api::{
    Object, Resource,
    convert::{proto_from_value, struct_from_value, value_from_struct},
};
use skep_proto::{PatchRequest, UpdateRequest, WriteResponse, WriteResult, patch_request, watch_event::Type};
use tonic::Status;

use crate::{
    args::ResourceId,
    context::Context,
    errors,
    reads::{self, Listing},
    watch::Changes,
    writes::{DryRun, Validate, Written, write_options},
};

/// The most retries after concurrent changes.
const CONFLICTS_MAX: usize = 5;
/// Interval for reading a watched object again: a watch that restarts does not report deletions.
const RESYNC_INTERVAL: Duration = Duration::from_secs(15);

/// Reads an object as its type.
///
/// # Errors
/// If the object does not exist, or the server cannot be reached.
pub(crate) async fn get_as<K: Resource>(ctx: &Context, id: &ResourceId) -> anyhow::Result<K> {
    typed(reads::get(ctx, id).await?)
}

/// Lists the selected objects of a type in a namespace (empty: all).
///
/// # Errors
/// If the server cannot be reached or refuses the selector.
pub(crate) async fn list_as<K: Resource>(
    ctx: &Context,
    namespace: &str,
    labels: &str,
) -> anyhow::Result<Vec<K>> {
    let listing = Listing {
        label_selector: labels.to_owned(),
        ..Listing::new(K::KIND, namespace)
    };
    listing.objects(ctx).await?.into_iter().map(typed).collect()
}

/// Converts a document to its type.
///
/// # Errors
/// If it is of another kind, or the server's version has incompatible fields.
pub(crate) fn typed<K: Resource>(document: Value) -> anyhow::Result<K> {
    let object = Object::from_value(document)?;
    K::from_object(&object)
        .cloned()
        .ok_or_else(|| anyhow!("the server answered with a {}", object.kind()))
}

/// Applies a JSON merge patch (RFC 7386); true if something changed.
///
/// # Errors
/// If the object does not exist, the change is refused, or the server cannot be reached.
pub(crate) async fn merge(
    ctx: &Context,
    id: &ResourceId,
    subresource: &str,
    patch: Value,
) -> anyhow::Result<bool> {
    let request = PatchRequest {
        r#ref: Some(id.to_ref()),
        r#type: patch_request::Type::Merge.into(),
        patch: Some(proto_from_value(patch)),
        subresource: subresource.to_owned(),
        options: Some(write_options(Validate::Strict, DryRun::None)),
    };
    Ok(is_changed(ctx.client().await?.patch(request).await?.into_inner()))
}

/// Reads, modifies and writes an object, with retries after concurrent changes; true if something changed.
///
/// # Errors
/// The errors of `change`, and those of [`merge`].
pub(crate) async fn edit(
    ctx: &Context,
    id: &ResourceId,
    mut change: impl FnMut(&mut Value) -> anyhow::Result<()>,
) -> anyhow::Result<bool> {
    let mut tries = 0;
    loop {
        let before = reads::get(ctx, id).await?;
        let mut after = before.clone();
        change(&mut after)?;
        if after == before {
            return Ok(false);
        }
        let options = Some(write_options(Validate::Strict, DryRun::None));
        let request = UpdateRequest {
            object: struct_from_value(after),
            options,
        };
        match ctx.client().await?.update(request).await {
            Ok(answer) => return Ok(is_changed(answer.into_inner())),
            Err(status) if is_conflict(&status) && tries < CONFLICTS_MAX => tries += 1,
            Err(status) => return Err(status.into()),
        }
    }
}

fn is_changed(answer: WriteResponse) -> bool {
    Written::from_response(answer).result != WriteResult::Unchanged
}

fn is_conflict(status: &Status) -> bool {
    errors::reason(status) == "Conflict"
}

/// Calls `look` with the object now and after each change (`None` if it does not exist), until it returns a value.
///
/// # Errors
/// The errors of `look`, or if the server cannot be reached any more.
pub(crate) async fn follow<T>(
    ctx: &Context,
    id: &ResourceId,
    mut look: impl AsyncFnMut(Option<&Value>) -> anyhow::Result<Option<T>>,
) -> anyhow::Result<T> {
    loop {
        let found = reads::find(ctx, id).await?;
        if let Some(answer) = look(found.as_ref()).await? {
            return Ok(answer);
        }
        let revision = found
            .as_ref()
            .and_then(|document| document["metadata"]["resourceVersion"].as_str());
        let mut changes = Changes::new(&Listing::one(id), false, revision.unwrap_or_default().to_owned());
        while let Ok(event) = tokio::time::timeout(RESYNC_INTERVAL, changes.next(ctx)).await {
            let event = event?;
            let gone = event.r#type() == Type::Deleted;
            let Some(object) = event.object else { continue };
            let document = value_from_struct(object);
            if let Some(answer) = look(Some(&document).filter(|_| !gone)).await? {
                return Ok(answer);
            }
        }
    }
}
