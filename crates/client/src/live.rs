//! Typed access to objects: read, modify with retries, and watch.

use std::time::Duration;

use anyhow::anyhow;
use serde_json::Value;
use skep_api::{
    Object, Resource,
    convert::{proto_from_value, struct_from_value, value_from_struct},
};
use skep_proto::{
    PatchRequest, UpdateRequest, Validation, WriteResponse, WriteResult, patch_request, watch_event::Type,
};
use tokio::time::{Instant, timeout_at};

use crate::{
    Context, Header, ResourceId,
    errors::{self, ErrorKind},
    reads::{self, Listing},
    watch::Changes,
    writes::{Written, write_options},
};

/// The most retries after concurrent changes.
const CONFLICTS_MAX: usize = 5;
/// Interval for reading a watched object again: a watch that restarts does not report deletions.
const RESYNC_INTERVAL: Duration = Duration::from_secs(15);

/// Reads an object as its type.
///
/// # Errors
/// If the object does not exist, or the server cannot be reached.
pub async fn get_as<K: Resource>(ctx: &Context, id: &ResourceId) -> anyhow::Result<K> {
    typed(reads::get(ctx, id).await?)
}

/// Lists the selected objects of a type in a namespace (empty: all).
///
/// # Errors
/// If the server cannot be reached or refuses the selector.
pub async fn list_as<K: Resource>(ctx: &Context, namespace: &str, labels: &str) -> anyhow::Result<Vec<K>> {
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
pub fn typed<K: Resource>(document: Value) -> anyhow::Result<K> {
    let object = Object::from_value(document)?;
    K::from_object(&object)
        .cloned()
        .ok_or_else(|| anyhow!("the server answered with a {}", object.kind()))
}

/// Applies a JSON merge patch (RFC 7386); true if something changed.
///
/// # Errors
/// If the object does not exist, the change is refused, or the server cannot be reached.
pub async fn merge(ctx: &Context, id: &ResourceId, subresource: &str, patch: Value) -> anyhow::Result<bool> {
    let request = PatchRequest {
        r#ref: Some(id.to_ref()),
        r#type: patch_request::Type::Merge.into(),
        patch: Some(proto_from_value(patch)),
        subresource: subresource.to_owned(),
        options: Some(write_options(Validation::Strict, false)),
        ..PatchRequest::default()
    };
    Ok(is_changed(
        ctx,
        ctx.client().await?.patch(request).await?.into_inner(),
    ))
}

/// Reads, modifies and writes an object, with retries after concurrent changes; true if something changed.
///
/// # Errors
/// The errors of `change`, and those of [`merge`].
pub async fn edit(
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
        let options = Some(write_options(Validation::Strict, false));
        let request = UpdateRequest {
            object: struct_from_value(after),
            options,
            ..UpdateRequest::default()
        };
        match ctx.client().await?.update(request).await {
            Ok(answer) => return Ok(is_changed(ctx, answer.into_inner())),
            Err(status) if ErrorKind::of_status(&status) == ErrorKind::Conflict && tries < CONFLICTS_MAX => {
                tries += 1;
            }
            Err(status) => return Err(status.into()),
        }
    }
}

fn is_changed(ctx: &Context, answer: WriteResponse) -> bool {
    Written::from_response(ctx, answer).result != WriteResult::Unchanged
}

/// Calls `check` with the object now and after each change (`None` if it does not exist), until it returns a value.
///
/// # Errors
/// The errors of `check`, or if the server cannot be reached any more.
pub async fn follow<T>(
    ctx: &Context,
    id: &ResourceId,
    mut check: impl AsyncFnMut(Option<&Value>) -> anyhow::Result<Option<T>>,
) -> anyhow::Result<T> {
    loop {
        let found = reads::find(ctx, id).await?;
        if let Some(answer) = check(found.as_ref()).await? {
            return Ok(answer);
        }
        let revision = found
            .as_ref()
            .map(|document| Header::of(document).resource_version());
        let mut changes = Changes::new(&Listing::one(id), false, revision.unwrap_or_default().to_owned());
        while let Ok(event) = tokio::time::timeout(RESYNC_INTERVAL, changes.next(ctx)).await {
            let event = event?;
            let gone = event.r#type() == Type::Deleted;
            let Some(object) = event.object else { continue };
            let document = value_from_struct(object);
            if let Some(answer) = check((!gone).then_some(&document)).await? {
                return Ok(answer);
            }
        }
    }
}

/// An object that is being deleted.
pub struct Deletion {
    id: ResourceId,
    /// The uid of the object that is deleted.
    pub uid: String,
}

impl Deletion {
    /// The deletion of this object.
    pub fn of(id: &ResourceId, object: &Value) -> Self {
        Self {
            id: id.clone(),
            uid: Header::of(object).uid().to_owned(),
        }
    }

    /// Waits until the object is gone, or has been replaced by one with another uid.
    pub async fn wait(&self, ctx: &Context, deadline: Instant) -> anyhow::Result<()> {
        let gone = timeout_at(deadline, self.gone(ctx)).await;
        let late = || {
            anyhow!(
                "timed out waiting for the condition on {}/{}",
                self.id.kind.plural(),
                self.id.name
            )
        };
        gone.map_err(|_| late())?
    }

    async fn gone(&self, ctx: &Context) -> anyhow::Result<()> {
        let Some(object) = reads::find(ctx, &self.id)
            .await?
            .filter(|object| Header::of(object).uid() == self.uid)
        else {
            return Ok(());
        };
        let revision = Header::of(&object).resource_version().to_owned();
        let mut changes = Changes::new(&Listing::one(&self.id), false, revision);
        loop {
            let event = match changes.next(ctx).await {
                // The definition of a custom kind goes only after its objects.
                Err(error) if errors::is_not_found(&error) => return Ok(()),
                event => event?,
            };
            let changed = event.object.clone().map_or_default(value_from_struct);
            // After a gap in the watch, a new object with the same name shows that the old one is gone.
            if event.r#type() == Type::Deleted || Header::of(&changed).uid() != self.uid {
                return Ok(());
            }
        }
    }
}
