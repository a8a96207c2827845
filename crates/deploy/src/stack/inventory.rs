//! Lists the objects of stacks in the cluster.

use futures::future::try_join_all;
use skep_api::{Kind, stack::STACK};
use skep_client::{
    Context,
    errors::{self, ErrorKind},
    reads::Listing,
};
pub(super) use skep_deploy_plan::stack::{CONTENT, NETWORK, STORAGE};
pub use skep_deploy_plan::{Item, stack::WORKLOADS};

pub(super) use crate::execute::deletion::POLL;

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
    items(lists.into_iter().flatten())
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

/// The NetworkAttachmentDefinitions of a namespace; none if the server is too old for them, or the user may not list them.
pub(super) async fn network_definitions(
    ctx: &Context,
    stack: &str,
    selector: &str,
) -> anyhow::Result<Vec<Item>> {
    match list(
        ctx,
        &[skep_deploy_compose::network_definition_kind()],
        stack,
        selector,
    )
    .await
    {
        Err(error) if matches!(ErrorKind::of(&error), ErrorKind::NotFound | ErrorKind::Forbidden) => {
            Ok(Vec::new())
        }
        result => result,
    }
}

/// The label selector of a stack's objects.
pub fn selector(stack: &str) -> String {
    format!("{STACK}={stack}")
}

pub(super) fn no_such_stack(stack: &str) -> anyhow::Error {
    anyhow::anyhow!(
        "nothing found in stack {stack}, and no service here has that name: `skep stack ls` lists the stacks, and `skep stack services` the services of the project here"
    )
}

/// Decodes documents.
pub(super) fn items(documents: impl IntoIterator<Item = serde_json::Value>) -> anyhow::Result<Vec<Item>> {
    Ok(documents.into_iter().map(Item::new).collect::<Result<_, _>>()?)
}
