//! Removes the objects of a stack. Volumes stay by default, and so do objects that others have added.

use futures::future::try_join_all;
use skep_api::{
    Kind, PersistentVolume, PersistentVolumeClaim, ReclaimPolicy, StorageClass, stack::DOCKER_VOLUME,
    well_known::IN_EVERY_NAMESPACE,
};
use skep_client::{Context, ResourceId, discovery, errors, live, reads};
use skep_volume_backup::inventory::is_home_volume;

use super::{
    inventory::{self, CONTENT, Item, NETWORK, STORAGE, WORKLOADS},
    one_off::ONE_OFF,
};

/// How [`remove`] works.
#[derive(Clone, Copy, Debug, Default)]
pub struct RemoveOptions {
    /// Also erases the data of the volumes, except those that skep did not create.
    pub volumes: bool,
    /// Does not wait until the objects are gone.
    pub detach: bool,
    /// Only prints what would be deleted, and what would be kept.
    pub dry_run: bool,
    /// A stack that does not exist is no error, as for `docker compose down`.
    pub may_be_absent: bool,
}

/// Removes a stack, and its namespace unless something remains in it.
///
/// # Errors
/// If there is no such stack, or the server refuses.
pub async fn remove(ctx: &Context, stack: &str, options: RemoveOptions) -> anyhow::Result<()> {
    let kinds = [&[Kind::Namespace][..], &WORKLOADS, &NETWORK, &CONTENT, &STORAGE].concat();
    let mut own = inventory::of_stack(ctx, &kinds, stack).await?;
    own.retain(|item| item.id.kind != Kind::Namespace || item.id.name == stack);
    own.extend(inventory::network_definitions(ctx, stack, &inventory::selector(stack)).await?);
    let one_offs = format!("{},{ONE_OFF}", inventory::selector(stack));
    let pods = inventory::list(ctx, &[Kind::Pod], stack, &one_offs).await;
    // The pods that a user may not list still go with their workloads.
    own.extend(errors::if_permitted(pods)?.unwrap_or_default());
    delete(options, ctx, &own, &[&WORKLOADS[..], &[Kind::Pod]].concat()).await?;
    delete(options, ctx, &own, &[NETWORK, CONTENT].concat()).await?;
    delete(
        options,
        ctx,
        &own,
        &[skep_deploy_compose::network_definition_kind()],
    )
    .await?;
    if !options.dry_run {
        super::surroundings::remove_networks(ctx, stack, &own).await?;
    }
    let record = crate::app::forget(ctx, stack, options.dry_run).await?;
    if record.is_none() && own.is_empty() {
        let absent = inventory::no_such_stack(stack);
        if !options.may_be_absent {
            return Err(absent);
        }
        ctx.warn(absent);
        return Ok(());
    }
    if options.volumes {
        // A pod that has just started may have got claims for its image's volumes meanwhile.
        own.retain(|item| item.id.kind != Kind::PersistentVolumeClaim);
        own.extend(inventory::of_stack(ctx, &[Kind::PersistentVolumeClaim], stack).await?);
        delete(options, ctx, &own, &[Kind::PersistentVolumeClaim]).await?;
        own.extend(adopted_volumes(ctx, &own).await?);
        for kind in [Kind::PersistentVolume, Kind::StorageClass] {
            delete(options, ctx, &own, &[kind]).await?;
        }
        name_forbidden(ctx, stack, &own).await?;
    }
    let mut remaining = errors::if_permitted(remaining(ctx, stack).await)?.unwrap_or_else(|| {
        // A user who cannot see all that the namespace holds leaves it alone.
        own.retain(|item| item.id.kind == Kind::PersistentVolumeClaim && !options.volumes);
        own.clone()
    });
    if options.dry_run {
        remaining.retain(|item| !(record.as_ref() == Some(&item.id) || options.volumes && item.is_in(stack)));
    }
    let (volumes, foreign): (Vec<&Item>, Vec<&Item>) = remaining.iter().partition(|item| item.is_in(stack));
    for volume in volumes {
        let verb = if volume.annotation(DOCKER_VOLUME).is_some() {
            "removes"
        } else {
            "erases"
        };
        ctx.print(&format!(
            "{} kept: `skep stack rm --volumes {stack}` {verb} it\n",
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

/// Names the stack's classes and volumes that stay because the user may not list them. Their claims have their names.
async fn name_forbidden(ctx: &Context, stack: &str, own: &[Item]) -> anyhow::Result<()> {
    for item in own {
        let Some(claim) = item.get::<PersistentVolumeClaim>() else {
            continue;
        };
        let name = format!("{stack}.{}", claim.metadata.name);
        let kind = if claim.spec.class() == name {
            Kind::StorageClass
        } else if claim.spec.volume_name == name {
            Kind::PersistentVolume
        } else {
            continue;
        };
        let id = ResourceId::new(kind, "", &name);
        if own.iter().any(|listed| listed.id == id) {
            continue;
        }
        let listed = inventory::list(ctx, &[kind], "", &inventory::selector(stack)).await;
        if errors::if_permitted(listed)?.is_none() {
            ctx.print(&format!(
                "{id} kept: an administrator's `skep stack rm --volumes {stack}` removes it\n"
            ))?;
        }
    }
    Ok(())
}

/// The objects that stand for adopted Docker volumes. Deleting them leaves the data.
async fn adopted_volumes(ctx: &Context, own: &[Item]) -> anyhow::Result<Vec<Item>> {
    let classes = own
        .iter()
        .filter_map(Item::get::<StorageClass>)
        .filter(|class| class.reclaim_policy == Some(ReclaimPolicy::Retain));
    let classes: Vec<&str> = classes.map(|class| class.metadata.name.as_str()).collect();
    if classes.is_empty() {
        return Ok(Vec::new());
    }
    let mut volumes = inventory::list(ctx, &[Kind::PersistentVolume], "", "").await?;
    volumes.retain(|item| {
        item.get::<PersistentVolume>()
            .is_some_and(|volume| classes.contains(&volume.spec.storage_class_name.as_str()))
    });
    for volume in volumes.iter().filter_map(Item::get::<PersistentVolume>) {
        let name = volume
            .spec
            .csi
            .as_ref()
            .map_or("", |csi| csi.volume_handle.as_str());
        ctx.print(&format!("Docker volume {name} kept: skep did not create it\n"))?;
    }
    Ok(volumes)
}

async fn delete(options: RemoveOptions, ctx: &Context, own: &[Item], kinds: &[Kind]) -> anyhow::Result<()> {
    let items: Vec<&Item> = own.iter().filter(|item| item.is_any(kinds)).collect();
    if options.dry_run {
        for item in items {
            let data = if erases_data(ctx, item, own).await? {
                " with its data"
            } else {
                ""
            };
            ctx.print(&format!("{} deleted{data} (dry run)\n", item.id))?;
        }
        return Ok(());
    }
    try_join_all(items.iter().map(|item| item.delete(ctx))).await?;
    for item in items {
        if !options.detach {
            item.gone(ctx).await?;
        }
        ctx.print(&format!("{} deleted\n", item.id))?;
    }
    Ok(())
}

/// True for a claim, unless its volume retains the data. Without a readable volume, the stack's own class decides.
async fn erases_data(ctx: &Context, item: &Item, own: &[Item]) -> anyhow::Result<bool> {
    let Some(PersistentVolumeClaim { spec, .. }) = item.get().filter(|_| !is_home(item, own)) else {
        return Ok(false);
    };
    let id = ResourceId::new(Kind::PersistentVolume, "", &spec.volume_name);
    if !id.name.is_empty()
        && let Some(volume) = errors::if_permitted(reads::find(ctx, &id).await)?.flatten()
    {
        let volume = live::typed::<PersistentVolume>(volume)?;
        return Ok(volume.spec.persistent_volume_reclaim_policy != ReclaimPolicy::Retain);
    }
    let class = own
        .iter()
        .filter_map(Item::get::<StorageClass>)
        .find(|class| class.metadata.name == spec.class());
    Ok(class.is_none_or(|class| class.reclaim_policy != Some(ReclaimPolicy::Retain)))
}

/// True for the empty claim that only keeps a workload on the node of its paths.
fn is_home(claim: &Item, own: &[Item]) -> bool {
    own.iter().filter_map(Item::template).any(|template| {
        template.spec.volumes.iter().any(|volume| {
            let source = volume.persistent_volume_claim.as_ref();
            source.is_some_and(|source| source.claim_name == claim.id.name)
                && is_home_volume(&template.metadata, &template.spec, &volume.name)
        })
    })
}

/// The objects that deleting the namespace would take along, without those that controllers derive from others.
async fn remaining(ctx: &Context, stack: &str) -> anyhow::Result<Vec<Item>> {
    let kinds: Vec<Kind> = discovery::kinds(ctx)
        .await?
        .into_iter()
        .filter(|kind| kind.namespaced() && *kind != Kind::Event)
        .collect();
    let mut all = inventory::list(ctx, &kinds, stack, "").await?;
    let is_owned = |item: &Item| item.header().has_owners();
    let is_derived = |item: &Item| item.is_in(stack) || is_owned(item);
    all.retain(|item| {
        !item.is_deleting()
            && !IN_EVERY_NAMESPACE.contains(&(item.id.kind, item.id.name.as_str()))
            && (item.is_any(&STORAGE) && !is_owned(item) || !is_derived(item))
    });
    Ok(all)
}
