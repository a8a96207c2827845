//! Resolves the kinds of a release's manifests.

use anyhow::ensure;
use serde_json::Value;
use skep_client::{
    Context,
    documents::{self, Document},
    errors,
};

pub(super) async fn typed(ctx: &Context, objects: Vec<Value>) -> anyhow::Result<Vec<Document>> {
    let (documents, errors) = documents::resolve(ctx, vec![("the release".to_owned(), objects)]).await;
    errors.iter().for_each(|error| ctx.note(errors::describe(error)));
    ensure!(errors.is_empty(), "the release's manifests cannot be applied");
    Ok(documents)
}
