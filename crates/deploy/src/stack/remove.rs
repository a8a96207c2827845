//! Removes the objects of a stack. Volumes stay unless asked, and so do objects that others have added.

use futures::future::try_join_all;
use skep_api::Kind;
use skep_client::{Context, discovery, errors};

use super::inventory::{self, CONTENT, Item, NETWORK, STORAGE, WORKLOADS};

/// How [`remove`] works.
#[derive(Clone, Copy, Debug, Default)]
pub struct RemoveOptions {
    /// Also erases the data of the volumes, except external ones.
    pub volumes: bool,
    /// Does not wait until the objects are gone.
    pub detach: bool,
}

/// Removes a stack, and its namespace unless something remains in it.
///
/// # Errors
/// If there is no such stack, or the server refuses.
pub async fn remove(ctx: &Context, stack: &str, options: RemoveOptions) -> anyhow::Result<()> {
    let kinds = [&[Kind::Namespace][..], &WORKLOADS, &NETWORK, &CONTENT, &STORAGE].concat();
    let mut own = inventory::of_stack(ctx, &kinds, stack).await?;
    own.retain(|item| item.id.kind != Kind::Namespace || item.id.name == stack);
    if own.is_empty() {
        return Err(inventory::no_such_stack(stack));
    }
    delete(options, ctx, &own, &WORKLOADS).await?;
    delete(options, ctx, &own, &[NETWORK, CONTENT].concat()).await?;
    if options.volumes {
        for kind in STORAGE {
            delete(options, ctx, &own, &[kind]).await?;
        }
    }
    let remaining = errors::if_permitted(remaining(ctx, stack).await)?.unwrap_or_else(|| {
        // A user who cannot see all that the namespace holds leaves it alone.
        own.retain(|item| item.id.kind == Kind::PersistentVolumeClaim && !options.volumes);
        own.clone()
    });
    let (volumes, foreign): (Vec<&Item>, Vec<&Item>) = remaining.iter().partition(|item| item.is_in(stack));
    for volume in volumes {
        ctx.print(&format!(
            "{} kept: `skep stack rm --volumes {stack}` erases it\n",
            volume.id
        ))?;
    }
    match foreign.first() {
        Some(item) => ctx.print(&format!(
            "namespace/{stack} kept: {} is not part of the stack\n",
            item.id
        )),
        None if remaining.is_empty() => delete(options, ctx, &own, &[Kind::Namespace]).await,
        None => Ok(()),
    }
}

async fn delete(options: RemoveOptions, ctx: &Context, own: &[Item], kinds: &[Kind]) -> anyhow::Result<()> {
    let items: Vec<&Item> = own.iter().filter(|item| item.is_any(kinds)).collect();
    try_join_all(items.iter().map(|item| item.delete(ctx))).await?;
    for item in items {
        if !options.detach {
            item.gone(ctx).await?;
        }
        ctx.print(&format!("{} deleted\n", item.id))?;
    }
    Ok(())
}

/// Objects that the cluster creates in each namespace.
const IN_EVERY_NAMESPACE: [(Kind, &str); 2] = [
    (Kind::ServiceAccount, "default"),
    (Kind::ConfigMap, "kube-root-ca.crt"),
];

/// The objects that deleting the namespace would take along, without those that controllers derive from others.
async fn remaining(ctx: &Context, stack: &str) -> anyhow::Result<Vec<Item>> {
    let kinds: Vec<Kind> = discovery::kinds(ctx)
        .await?
        .into_iter()
        .filter(|kind| kind.namespaced() && *kind != Kind::Event)
        .collect();
    let mut all = inventory::list(ctx, &kinds, stack, "").await?;
    let is_derived = |item: &Item| item.is_in(stack) || item.object["metadata"]["ownerReferences"].is_array();
    all.retain(|item| {
        !item.is_deleting()
            && !IN_EVERY_NAMESPACE.contains(&(item.id.kind, item.id.name.as_str()))
            && (item.is_any(&STORAGE) || !is_derived(item))
    });
    Ok(all)
}
