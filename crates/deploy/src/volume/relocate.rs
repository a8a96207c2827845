//! Copies a claim's data into a new volume, on another node or of another class.

use anyhow::{bail, ensure};
use serde_json::Value;
use skep_api::{
    ClaimPhase, Deployment, Node, PersistentVolume, PersistentVolumeClaim, Pod, PodPhase, STORAGE,
    StorageClass, StorageDriver, VolumeReplication,
    stack::is_home_volume,
    well_known::{ABANDONED_VOLUME, FROM_BACKUP, MOVING_FROM, SELECTED_NODE},
};
use skep_client::{
    Context, ResourceId,
    errors::{self, if_permitted},
    format, live,
};

use super::{
    Target,
    abandon::{replace, replaceable_pods, unbind, update},
    cluster_format,
    copy::{awaits_copy, copy},
    fill, find, measure, volume_id,
};

/// Moves the claim, or goes on with a move that was interrupted.
///
/// # Errors
/// If the target cannot take the data, or the copy fails; the old volume is whole in either case.
pub async fn relocate(ctx: &Context, id: &ResourceId, target: &Target) -> anyhow::Result<()> {
    let claim = live::get_as::<PersistentVolumeClaim>(ctx, id).await?;
    if !claim.is_moving() && is_there(target, &claim, ctx).await? && claim.status.phase == ClaimPhase::Bound {
        return ctx.print(&format!("claim {} is there already\n", id.name));
    }
    if !claim.is_moving() {
        refuse_home(ctx, &claim).await?;
    }
    move_data(ctx, id, target).await?;
    ctx.print(&format!(
        "claim {} moved; `skep volume ls -n {}` shows the old volume, which is kept\n",
        id.name, id.namespace
    ))
}

/// As [`relocate`], also for a stack's home, and without a word.
pub(crate) async fn move_data(ctx: &Context, id: &ResourceId, target: &Target) -> anyhow::Result<()> {
    let claim = live::get_as::<PersistentVolumeClaim>(ctx, id).await?;
    let old = claim.abandoned().filter(|_| claim.is_moving());
    let old = old.unwrap_or(&claim.spec.volume_name).to_owned();
    let pods = match (claim.is_moving(), claim.status.phase) {
        (true, _) if !awaits_copy(&claim) => return finish(ctx, id, &old).await,
        (true, _) => {
            let node = claim.metadata.annotations.get(SELECTED_NODE);
            ensure!(
                has_class_and_size(&claim, target)
                    && target.node.as_ref().is_none_or(|name| Some(name) == node),
                "claim {} is being moved to class {} with {}{}: repeat that, or pass --undo first",
                id.name,
                claim.spec.class(),
                claim.spec.size(),
                node.map_or_default(|name| format!(" on node {name}"))
            );
            ctx.note("Going on with the move that was begun earlier; --undo gives it up");
            replaceable_pods(ctx, &claim).await?
        }
        (false, ClaimPhase::Bound) => {
            let pods = unbind(ctx, moved(target, id, claim, ctx).await?).await?;
            // Older servers leave it `Bound` for a moment after it has got its new volume.
            fill::wait(ctx, id, |claim| {
                !claim.is_moving() || claim.status.phase != ClaimPhase::Bound
            })
            .await?;
            pods
        }
        (false, _) => bail!("claim {} is not bound, so it has no data to move", id.name),
    };
    let has_ended = async |claim: Option<&Value>| {
        let claim = claim.cloned().map(live::typed).transpose()?;
        Ok((!claim.as_ref().is_some_and(awaits_copy)).then_some(()))
    };
    // Another command may undo or finish the move.
    let copied = tokio::select! {
        copied = copy(ctx, id, &pods) => copied,
        Ok(()) = live::follow(ctx, id, has_ended) => Ok(()),
    };
    if let Err(error) = copied
        && live::get_as(ctx, id).await.ok().as_ref().is_none_or(awaits_copy)
    {
        let waits = format!(
            "new pods of claim {} wait, and its old volume is whole (repeat the command, or pass --undo)",
            id.name
        );
        return Err(errors::after(waits, &error));
    }
    finish(ctx, id, &old).await
}

/// False if the user may not read the volume to see its node.
async fn is_there(target: &Target, claim: &PersistentVolumeClaim, ctx: &Context) -> anyhow::Result<bool> {
    let volume = if_permitted(find::<PersistentVolume>(ctx, &volume_id(claim)).await)?.flatten();
    Ok(has_class_and_size(claim, target)
        && target
            .node
            .as_deref()
            .is_none_or(|node| volume.is_some_and(|volume| volume.home() == Some(node))))
}

fn has_class_and_size(claim: &PersistentVolumeClaim, target: &Target) -> bool {
    target.size.is_none_or(|size| size == claim.spec.size())
        && target
            .class
            .as_deref()
            .is_none_or(|class| class == claim.spec.class())
}

/// The claim as it waits for its data. All that can be checked is checked first, as it gives up its volume next.
async fn moved(
    target: &Target,
    id: &ResourceId,
    mut claim: PersistentVolumeClaim,
    ctx: &Context,
) -> anyhow::Result<PersistentVolumeClaim> {
    let since = VolumeReplication::SINCE;
    ensure!(
        cluster_format(ctx).await? >= since,
        "this needs all servers at format {since}: upgrade them"
    );
    let volume = if_permitted(find::<PersistentVolume>(ctx, &volume_id(&claim)).await)?.flatten();
    let of_driver = format!(
        "a CSI driver mounts claim {} only for a pod: use `skep volume backup`, and `restore --replace`",
        id.name
    );
    ensure!(volume.is_none_or(|volume| volume.external().is_none()), of_driver);
    let old = format!("{}/{}", claim.spec.class(), claim.spec.size());
    claim.metadata.annotations.remove(SELECTED_NODE);
    target.await_data(ctx, &mut claim).await?;
    check_replicable(ctx, claim.spec.class(), target.node.as_deref()).await?;
    let usage = measure(ctx, &claim).await?;
    // For a user who may not read the volume.
    ensure!(!usage.needs_pod, of_driver);
    let used = usage.used_bytes;
    // An eighth is allowed for the journal and metadata of ext4.
    ensure!(
        used + used / 8 <= claim.spec.size().units().unsigned_abs(),
        "claim {} holds {}, too much for a new volume of {}: pass a larger --size",
        id.name,
        format::size(used),
        claim.spec.size()
    );
    claim.metadata.annotations.insert(MOVING_FROM.to_owned(), old);
    Ok(claim)
}

/// A stack's home is empty, and only ties its service to the node of its paths. Elsewhere, that would start without its data.
async fn refuse_home(ctx: &Context, claim: &PersistentVolumeClaim) -> anyhow::Result<()> {
    let namespace = &claim.metadata.namespace;
    let deployments =
        if_permitted(live::list_as::<Deployment>(ctx, namespace, "").await)?.unwrap_or_default();
    let pods = if_permitted(live::list_as::<Pod>(ctx, namespace, "").await)?.unwrap_or_default();
    let templates = deployments
        .iter()
        .map(|one| (&one.spec.template.metadata, &one.spec.template.spec));
    for (metadata, spec) in templates.chain(pods.iter().map(|pod| (&pod.metadata, &pod.spec))) {
        let is_home = spec.volumes.iter().any(|volume| {
            let source = volume.persistent_volume_claim.as_ref();
            source.is_some_and(|source| source.claim_name == claim.metadata.name)
                && is_home_volume(metadata, spec, &volume.name)
        });
        let paths = Vec::from_iter(spec.data_paths().map(|own| own.path)).join(", ");
        ensure!(
            !is_home,
            "claim {} is empty, and only keeps its service on the node with {paths}, which a move would leave behind: `skep stack move {namespace} --node NAME` takes both",
            claim.metadata.name
        );
    }
    Ok(())
}

/// # Errors
/// If the class is replicated and lacks its two nodes, as far as the user may read classes and nodes.
pub(super) async fn check_replicable(ctx: &Context, class: &str, node: Option<&str>) -> anyhow::Result<()> {
    let classes = if_permitted(live::list_as::<StorageClass>(ctx, "", "").await)?.unwrap_or_default();
    let is_replicated =
        |one: &StorageClass| one.metadata.name == class && one.driver() == Some(StorageDriver::Replicated);
    let nodes = if_permitted(live::list_as::<Node>(ctx, "", "").await)?;
    let Some(mut nodes) = nodes.filter(|_| classes.iter().any(is_replicated)) else {
        return Ok(());
    };
    nodes.retain(|node| node.has_driver(StorageDriver::Replicated));
    ensure!(
        nodes.len() > 1 && node.is_none_or(|name| nodes.iter().any(|node| node.metadata.name == name)),
        "class {class} needs two nodes with DRBD 8.4{}: install drbd-utils, and a kernel with the module drbd",
        node.map_or_default(|name| format!(", {name} among them"))
    );
    Ok(())
}

async fn finish(ctx: &Context, id: &ResourceId, old_volume: &str) -> anyhow::Result<()> {
    let claim = fill::wait(ctx, id, |claim| !awaits_copy(claim)).await?;
    ensure!(
        claim.is_moving() || ![old_volume, ""].contains(&&*claim.spec.volume_name),
        "the move of claim {} was undone meanwhile",
        id.name
    );
    fill::finish(ctx, id).await
}

/// Binds the claim to its old volume again, which still names it.
///
/// # Errors
/// If it has no unfinished move.
pub async fn undo_move(ctx: &Context, id: &ResourceId) -> anyhow::Result<()> {
    let mut claim = live::get_as::<PersistentVolumeClaim>(ctx, id).await?;
    ensure!(awaits_copy(&claim), "claim {} has no unfinished move", id.name);
    let mut pods = replaceable_pods(ctx, &claim).await?;
    // The others still have the old volume.
    pods.retain(|pod| pod.status.phase == PodPhase::Pending);
    let name = claim.metadata.name.clone();
    let old = claim.abandoned().unwrap_or_default().to_owned();
    let annotations = &mut claim.metadata.annotations;
    let before = annotations.remove(MOVING_FROM).unwrap_or_default();
    let Some((class, Ok(size))) = before.split_once('/').map(|(class, size)| (class, size.parse())) else {
        bail!("the annotation {MOVING_FROM} of claim {name} is not CLASS/SIZE");
    };
    claim.spec.storage_class_name = Some(class.to_owned());
    claim.spec.resources.requests.insert(STORAGE.to_owned(), size);
    annotations.retain(|key, _| ![ABANDONED_VOLUME, FROM_BACKUP, SELECTED_NODE].contains(&key.as_str()));
    let new = std::mem::replace(&mut claim.spec.volume_name, old);
    annotations.extend((!new.is_empty()).then(|| (ABANDONED_VOLUME.to_owned(), new)));
    update(ctx, claim).await?;
    replace(ctx, &pods).await?;
    ctx.print(&format!("claim {name} has its old volume again\n"))
}
