//! Removes the objects of a stack. Volumes stay by default, and so do objects that others have added.

use skep_api::{
    Kind, PersistentVolume, PersistentVolumeClaim, stack::DOCKER_VOLUME, well_known::IN_EVERY_NAMESPACE,
};
use skep_client::{Context, ResourceId, discovery, errors};
use skep_deploy_plan::{Action, Live, Note, Options, Plan, Pruning, Record, Stage, Vocabulary, Wanted};

use super::{
    Scope,
    inventory::{self, CONTENT, Item, NETWORK, STORAGE, WORKLOADS},
    one_off::ONE_OFF,
};
use crate::execute::{Executor, deletion};

/// How [`remove`] works.
#[derive(Clone, Debug, Default)]
pub struct RemoveOptions {
    /// Also erases the data of the volumes, except those that skep did not create.
    pub volumes: bool,
    /// Does not wait until the objects are gone.
    pub detach: bool,
    /// Only prints what would be deleted, and what would be kept.
    pub dry_run: bool,
    /// A stack that does not exist is no error, as for `docker compose down`.
    pub may_be_absent: bool,
    /// The services that stay, and the volumes that may go.
    pub scope: Scope,
    /// True if the volumes are about to be copied for Compose.
    pub is_handed_back: bool,
}

/// Removes a stack, and its namespace unless something remains in it.
///
/// # Errors
/// If there is no such stack, or the server refuses.
pub async fn remove(ctx: &Context, stack: &str, options: RemoveOptions) -> anyhow::Result<()> {
    let mut live = read(ctx, stack, options.volumes).await?;
    let mut plan = plan_of(stack, &live, &options)?;
    let print_line = |line: &str| ctx.print(&format!("{line}\n"));
    let executor = Executor {
        detaches: options.detach,
        ..Executor::new(ctx, Vocabulary::Compose, &print_line)
    };
    let stays = plan.stage(Stage::Cleanup).any(|step| step.action == Action::Keep);
    if !options.dry_run {
        executor
            .run(plan.steps.iter().filter(|step| step.stage != Stage::Volumes))
            .await?;
        let ended = plan
            .stage(Stage::Predecessors)
            .filter_map(|step| step.old.clone());
        super::surroundings::remove_networks(ctx, stack, &Vec::from_iter(ended)).await?;
    }
    let record = crate::app::forget(ctx, stack, options.dry_run).await?;
    if record.is_none() && !live.objects.iter().any(|item| item.is_in(stack)) {
        let absent = inventory::no_such_stack(stack);
        if !options.may_be_absent {
            return Err(absent);
        }
        ctx.warn(absent);
        return Ok(());
    }
    if options.dry_run {
        crate::plan::print(ctx, &plan)?;
    } else {
        // A pod that has just started may have got claims for its image's volumes meanwhile.
        live.objects
            .retain(|item| item.id.kind != Kind::PersistentVolumeClaim);
        live.objects
            .extend(inventory::of_stack(ctx, &[Kind::PersistentVolumeClaim], stack).await?);
        plan = plan_of(stack, &live, &options)?;
        executor.run(plan.stage(Stage::Volumes)).await?;
        plan.notes
            .iter()
            .try_for_each(|note| print_line(&note.to_string()))?;
    }
    if options.volumes && !stays {
        name_forbidden(ctx, stack, &live.objects).await?;
    }
    if stays || plan.stage(Stage::Volumes).any(|step| step.action == Action::Keep) {
        return Ok(());
    }
    remove_namespace(ctx, stack, (&live, record), &options).await
}

/// The stack's objects and one-off pods; `with_volumes`, also all PersistentVolumes.
async fn read(ctx: &Context, stack: &str, with_volumes: bool) -> anyhow::Result<Live> {
    let kinds = [&[Kind::Namespace][..], &WORKLOADS, &NETWORK, &CONTENT, &STORAGE].concat();
    let mut objects = inventory::of_stack(ctx, &kinds, stack).await?;
    objects.retain(|item| item.id.kind != Kind::Namespace || item.id.name == stack);
    objects.extend(inventory::network_definitions(ctx, stack, &inventory::selector(stack)).await?);
    let one_offs = format!("{},{ONE_OFF}", inventory::selector(stack));
    let pods = inventory::list(ctx, &[Kind::Pod], stack, &one_offs).await;
    // The pods that a user may not list still go with their workloads.
    objects.extend(errors::if_permitted(pods)?.unwrap_or_default());
    if with_volumes {
        let volumes = errors::if_permitted(inventory::list(ctx, &[Kind::PersistentVolume], "", "").await)?;
        objects.extend(
            volumes
                .into_iter()
                .flatten()
                .filter(|volume| !volume.is_in(stack)),
        );
    }
    Ok(Live {
        objects,
        ..Live::default()
    })
}

fn plan_of(stack: &str, live: &Live, how: &RemoveOptions) -> anyhow::Result<Plan> {
    let options = Options {
        removes: true,
        scope: how.scope.clone(),
        pruning: Pruning {
            delete_claims: how.volumes,
            ..Pruning::default()
        },
        ..Options::default()
    };
    let mut plan = skep_deploy_plan::plan(&Wanted::default(), live, Record::Stack(stack), &options)?;
    let mut notes = Vec::new();
    let mut keeps_own_data = false;
    for step in plan.stage(Stage::Volumes) {
        let Some(old) = &step.old else { continue };
        let adopted = old
            .get::<PersistentVolume>()
            .and_then(|volume| volume.spec.csi.as_ref());
        if let Some(csi) = adopted.filter(|_| !old.is_in(stack)) {
            notes.push(format!(
                "Docker volume {} kept: skep did not create it",
                csi.volume_handle
            ));
        }
        keeps_own_data |=
            step.action == Action::Keep && !step.is_minor && old.annotation(DOCKER_VOLUME).is_none();
    }
    if keeps_own_data && !how.volumes && !how.is_handed_back {
        notes.push(format!(
            "Compose does not see the volumes that skep has created: `skep stack down --hand-back {stack}` copies them for it"
        ));
    }
    notes.sort();
    notes.dedup();
    plan.notes.extend(notes.into_iter().map(Note::Text));
    Ok(plan)
}

/// Only if the stack has created it, and nothing else is in it. A user who cannot see all that it holds leaves it alone.
async fn remove_namespace(
    ctx: &Context,
    stack: &str,
    (live, record): (&Live, Option<ResourceId>),
    options: &RemoveOptions,
) -> anyhow::Result<()> {
    let Some(mut remaining) = errors::if_permitted(remaining(ctx, stack).await)? else {
        return Ok(());
    };
    if options.dry_run {
        remaining.retain(|item| !(record.as_ref() == Some(&item.id) || item.is_in(stack)));
    }
    if let Some(item) = remaining.iter().find(|item| !item.is_in(stack)) {
        return ctx.print(&format!(
            "namespace/{stack} kept: {} is not part of the stack\n",
            item.id
        ));
    }
    let own = live.objects.iter().find(|item| item.id.kind == Kind::Namespace);
    let Some(namespace) = own.filter(|_| remaining.is_empty()) else {
        return Ok(());
    };
    if options.dry_run {
        return ctx.print(&format!("stack {stack} deleted (dry run)\n"));
    }
    deletion::delete(ctx, namespace, false).await?;
    if !options.detach {
        deletion::gone(ctx, namespace, &format!("stack {stack}")).await?;
    }
    ctx.print(&format!("stack {stack} deleted\n"))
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
            return ctx.print(&format!(
                "the settings of the volumes are kept: an administrator's `skep stack down --volumes {stack}` removes them\n"
            ));
        }
    }
    Ok(())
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
