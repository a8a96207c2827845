//! Recovers a claim whose node is gone, from a copy or from a disk in another node.

use anyhow::{Context as _, ensure};
use serde_json::json;
use skep_api::{
    CopyDisk, CopyState, Kind, Node, NodeSelector, PersistentVolume, PersistentVolumeClaim, VolumeCopy,
    well_known::{COPY_OF, USE_COPY, VOLUME_NODE},
};
use skep_client::{Context, ResourceId, live};

use super::{check_node, find, replace, replaceable_pods, volume_id};

/// Goes on with this node's copy of a replicated volume.
/// The annotation names the epoch, so that the decision lapses if the other node returns first.
///
/// # Errors
/// If the copy is incomplete, or a ready node has a current one.
pub async fn use_copy(ctx: &Context, claim: &PersistentVolumeClaim, node: &str) -> anyhow::Result<()> {
    let id = volume_id(claim);
    let name = &claim.metadata.name;
    let volume = live::get_as::<PersistentVolume>(ctx, &id).await?;
    let record = volume
        .replication()
        .with_context(|| format!("claim {name} is not replicated"))?;
    let chosen = record.copy(node);
    let chosen =
        chosen.with_context(|| format!("node {node} has no copy of claim {name}: see `skep volume ls`"))?;
    let is_whole =
        |copy: &VolumeCopy| !matches!(copy.observed.disk, CopyDisk::Diskless | CopyDisk::Inconsistent);
    if let Some(other) = record
        .peer_of(node)
        .filter(|copy| copy.is_current() && is_whole(copy))
    {
        let found = find::<Node>(ctx, &ResourceId::new(Kind::Node, "", &other.node)).await?;
        ensure!(
            !found.is_some_and(|found| found.serves_volumes()),
            "node {} is ready and has a current copy: nothing is lost. `skep drain` moves its pods",
            other.node
        );
    }
    check_node(ctx, node).await?;
    ensure!(
        // The device of a retired copy is down.
        is_whole(chosen) || chosen.state == CopyState::Retired,
        "the copy on node {node} is incomplete, and cannot be mounted: restore a backup"
    );
    let patch = json!({ "metadata": { "annotations": { USE_COPY: format!("{}/{node}", record.epoch) } } });
    live::merge(ctx, &id, "", patch).await?;
    let primary = live::follow(ctx, &id, async |document| {
        let now = document
            .cloned()
            .map(live::typed::<PersistentVolume>)
            .transpose()?;
        let now = now
            .and_then(|volume| volume.status.replication)
            .unwrap_or_default();
        Ok((now.epoch != record.epoch).then_some(now.primary))
    });
    ensure!(
        primary.await? == node,
        "the volume has changed meanwhile: look at `skep volume ls` again"
    );
    ctx.print(&format!(
        "claim {name} goes on with the copy on node {node}; the other one is overwritten when it returns\n"
    ))
}

/// Ties the claim's volume and its snapshots to the node that has their disk now, and replaces its pods.
///
/// # Errors
/// If the volume is not tied to a node, or the server refuses.
pub async fn reassign(ctx: &Context, claim: &PersistentVolumeClaim, node: &str) -> anyhow::Result<()> {
    check_node(ctx, node).await?;
    let id = volume_id(claim);
    let volume = live::get_as::<PersistentVolume>(ctx, &id).await?;
    ensure!(
        volume.spec.node_affinity.is_some(),
        "volume {} is not tied to a node",
        id.name
    );
    let pods = replaceable_pods(ctx, claim).await?;
    let patch = json!({
        "metadata": { "annotations": { VOLUME_NODE: volume.manager().and(Some(node)) } },
        "spec": { "nodeAffinity": { "required": NodeSelector::of_names(vec![node.to_owned()]) } },
    });
    let mut moved = live::list_as::<PersistentVolume>(ctx, "", "").await?;
    moved.retain(|other| other.metadata.name == id.name || is_snapshot_of(other, &id.name));
    for volume in moved {
        live::merge(
            ctx,
            &ResourceId::new(id.kind, "", &volume.metadata.name),
            "",
            patch.clone(),
        )
        .await?;
    }
    ctx.print(&format!(
        "volume {} and its snapshots are expected on node {node}; pods wait if the data is not there\n",
        id.name
    ))?;
    replace(ctx, &pods).await
}

fn is_snapshot_of(volume: &PersistentVolume, source: &str) -> bool {
    volume
        .holder()
        .is_some_and(|(kind, _)| kind == Kind::VolumeSnapshot)
        && volume
            .metadata
            .annotations
            .get(COPY_OF)
            .is_some_and(|name| name == source)
}
