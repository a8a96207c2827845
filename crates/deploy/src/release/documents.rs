//! Resolves the kinds of a release's manifests, and reads their live objects.

use std::collections::BTreeSet;

use anyhow::ensure;
use futures::{StreamExt, TryStreamExt, stream};
use serde_json::{Value, json};
use skep_api::Kind;
use skep_client::{
    Context, ResourceId, discovery,
    documents::{self, Document},
    errors, reads,
};
use skep_deploy_plan::{Item, Live, Reuse, Trial, Vocabulary};

use super::session::{is_transient, lacks_namespace};
use crate::{
    execute::{CONCURRENCY, Executor},
    recreate,
};

pub(super) async fn typed(ctx: &Context, objects: Vec<Value>) -> anyhow::Result<Vec<Document>> {
    let (documents, errors) = documents::resolve(ctx, vec![("the release".to_owned(), objects)]).await;
    errors.iter().for_each(|error| ctx.note(errors::describe(error)));
    ensure!(errors.is_empty(), "the release's manifests cannot be applied");
    Ok(documents)
}

/// As [`typed`], for a plan.
pub(super) async fn items(ctx: &Context, objects: Vec<Value>) -> anyhow::Result<Vec<Item>> {
    let documents = typed(ctx, objects).await?.into_iter();
    Ok(documents
        .map(|document| Item::with_id(document.id, document.value))
        .collect())
}

/// Prepends the namespaces that neither exist nor are among the documents.
pub(super) async fn with_namespaces(ctx: &Context, documents: Vec<Item>) -> anyhow::Result<Vec<Item>> {
    let used = BTreeSet::from_iter(documents.iter().map(|document| document.id.namespace.as_str()));
    let mut missing = Vec::new();
    for name in used.into_iter().filter(|name| !name.is_empty()) {
        let id = ResourceId::new(Kind::Namespace, "", name);
        if documents.iter().all(|document| document.id != id) && lacks_namespace(ctx, name).await? {
            missing.push(namespace(name));
        }
    }
    Ok([missing, documents].concat())
}

pub(super) fn namespace(name: &str) -> Item {
    let document = json!({ "apiVersion": "v1", "kind": "Namespace", "metadata": { "name": name } });
    Item::with_id(ResourceId::new(Kind::Namespace, "", name), document)
}

/// The objects of these documents that exist, and which of the Jobs cannot be changed into theirs.
pub(super) async fn read_live(ctx: &Context, documents: &[Item], reuse: Reuse) -> anyhow::Result<Live> {
    let has_custom = documents.iter().any(|document| document.id.kind.is_custom());
    let kinds = if has_custom {
        discovery::kinds(ctx).await?
    } else {
        Vec::new()
    };
    let served = documents
        .iter()
        .filter(|new| !new.id.name.is_empty() && (!new.id.kind.is_custom() || kinds.contains(&new.id.kind)));
    let reads = stream::iter(served).map(async |new| {
        let found = match reads::find(ctx, &new.id).await {
            // Otherwise it would be overwritten.
            found if reuse.spares(new.id.kind) => found?,
            found => errors::if_permitted(found)?.flatten(),
        };
        let is_immutable = found.is_some() && new.id.kind == Kind::Job && is_immutable(ctx, new).await?;
        anyhow::Ok(found.map(|old| (Item::with_id(new.id.clone(), old), is_immutable)))
    });
    let found: Vec<_> = reads.buffered(CONCURRENCY).try_collect().await?;
    let mut live = Live::default();
    for (old, is_immutable) in found.into_iter().flatten() {
        live.trials
            .extend(is_immutable.then(|| (old.id.clone(), Trial::Immutable)));
        live.objects.push(old);
    }
    Ok(live)
}

async fn is_immutable(ctx: &Context, new: &Item) -> anyhow::Result<bool> {
    match Executor::new(ctx, Vocabulary::Kubernetes, &|_| Ok(()))
        .apply(new, true)
        .await
    {
        Ok(_) => Ok(false),
        Err(error) if is_transient(&error) => Err(error),
        Err(error) => Ok(recreate::is_needed(&error)),
    }
}
