//! The objects of stacks in the cluster: lists and deletes them.

use std::time::Duration;

use anyhow::Context as _;
use futures::future::try_join_all;
use serde_json::Value;
use skep_api::{Kind, stack::STACK};
use skep_client::{
    Context, ResourceId,
    errors::{self, ErrorKind},
    reads::{self, Listing},
    writes::{delete_if_present, request_id},
};
use skep_proto::{DeleteRequest, Propagation};

/// The kinds that run the services of a stack.
pub const WORKLOADS: [Kind; 4] = [Kind::Deployment, Kind::StatefulSet, Kind::DaemonSet, Kind::Job];
pub(super) const NETWORK: [Kind; 2] = [Kind::Service, Kind::NetworkPolicy];
pub(super) const CONTENT: [Kind; 2] = [Kind::Secret, Kind::ConfigMap];
/// In their order of deletion.
pub(super) const STORAGE: [Kind; 3] = [
    Kind::PersistentVolumeClaim,
    Kind::PersistentVolume,
    Kind::StorageClass,
];

/// The interval of checks whether a deleted object is gone.
pub(super) const POLL: Duration = Duration::from_millis(100);
/// After this time, a wait for a deletion is announced.
const NOTICE_DELAY: Duration = Duration::from_secs(3);

/// An object with its id.
#[derive(Clone, Debug)]
pub struct Item {
    /// Its kind, namespace and name.
    pub id: ResourceId,
    /// The whole document.
    pub object: Value,
}

impl Item {
    pub(super) fn new(object: Value) -> anyhow::Result<Self> {
        let id = ResourceId::of_document(&object).context("the object is of an unknown kind")?;
        Ok(Self { id, object })
    }

    /// The value of a label.
    pub fn label(&self, key: &str) -> Option<&str> {
        self.object["metadata"]["labels"][key].as_str()
    }

    /// The value of an annotation.
    pub fn annotation(&self, key: &str) -> Option<&str> {
        self.object["metadata"]["annotations"][key].as_str()
    }

    /// The condition of this type, if it has this status.
    pub fn condition(&self, name: &str, status: &str) -> Option<&Value> {
        items(&self.object["status"]["conditions"])
            .find(|condition| condition["type"] == name && condition["status"] == status)
    }

    pub(super) fn is_in(&self, stack: &str) -> bool {
        self.label(STACK) == Some(stack)
    }

    /// True if it is of one of these kinds.
    pub fn is_any(&self, kinds: &[Kind]) -> bool {
        kinds.contains(&self.id.kind)
    }

    /// True if any of its values is this text.
    pub(super) fn mentions(&self, name: &str) -> bool {
        mentions(&self.object, name)
    }

    /// True once its deletion has begun.
    pub fn is_deleting(&self) -> bool {
        self.object["metadata"]["deletionTimestamp"].is_string()
    }

    /// Requests the deletion. A workload stays until its pods are gone.
    pub(super) async fn delete(&self, ctx: &Context) -> anyhow::Result<()> {
        let propagation = if self.is_any(&WORKLOADS) {
            Propagation::Foreground
        } else {
            Propagation::Background
        };
        let request = DeleteRequest {
            r#ref: Some(self.id.to_ref()),
            uid: text(&self.object["metadata"]["uid"]).to_owned(),
            propagation: propagation.into(),
            request_id: request_id(),
            ..DeleteRequest::default()
        };
        match delete_if_present(ctx, request).await {
            // Another object has its name by now.
            Err(error) if ErrorKind::of(&error) == ErrorKind::Conflict => Ok(()),
            result => result,
        }
    }

    /// Waits until the object is gone.
    pub(super) async fn gone(&self, ctx: &Context) -> anyhow::Result<()> {
        let is_same = |object: Value| object["metadata"]["uid"] == self.object["metadata"]["uid"];
        let mut waited = Duration::ZERO;
        while reads::find(ctx, &self.id).await?.is_some_and(is_same) {
            if waited == NOTICE_DELAY {
                ctx.note(format_args!("waiting for {} to end", self.id));
            }
            tokio::time::sleep(POLL).await;
            waited += POLL;
        }
        Ok(())
    }
}

/// The objects of these kinds in a namespace (empty: all) that match a label selector, in the order of the kinds.
pub async fn list(
    ctx: &Context,
    kinds: &[Kind],
    namespace: &str,
    selector: &str,
) -> anyhow::Result<Vec<Item>> {
    let listings: Vec<Listing> = kinds
        .iter()
        .map(|kind| Listing {
            label_selector: selector.to_owned(),
            ..Listing::new(*kind, namespace)
        })
        .collect();
    let lists = try_join_all(listings.iter().map(|listing| listing.objects(ctx))).await?;
    lists.into_iter().flatten().map(Item::new).collect()
}

/// A stack's objects of these kinds, without the cluster-wide kinds that the user may not list.
pub(super) async fn of_stack(ctx: &Context, kinds: &[Kind], stack: &str) -> anyhow::Result<Vec<Item>> {
    let selector = &selector(stack);
    let of_kind = async |kind: &Kind| match list(ctx, &[*kind], stack, selector).await {
        result if kind.namespaced() => result,
        result => errors::if_permitted(result).map(Option::unwrap_or_default),
    };
    Ok(try_join_all(kinds.iter().map(of_kind)).await?.concat())
}

/// The label selector of a stack's objects.
pub fn selector(stack: &str) -> String {
    format!("{STACK}={stack}")
}

pub(super) fn no_such_stack(stack: &str) -> anyhow::Error {
    anyhow::anyhow!("nothing found in stack {stack}: `skep stack ls` lists the stacks")
}

/// The items of a list; none for other values.
pub fn items(value: &Value) -> impl Iterator<Item = &Value> {
    value.as_array().into_iter().flatten()
}

/// A text; empty for other values.
pub fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

fn mentions(value: &Value, name: &str) -> bool {
    match value {
        Value::Array(items) => items.iter().any(|item| mentions(item, name)),
        Value::Object(fields) => fields.values().any(|field| mentions(field, name)),
        other => other == name,
    }
}
