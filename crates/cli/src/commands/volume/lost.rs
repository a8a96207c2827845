//! `skep volume lost`: a person decides about a claim whose node or data is gone. Only going on with an older copy gives up data for good.

use anyhow::{Context as _, bail, ensure};
use clap::Args;
use serde_json::json;
use skep_api::{
    CopyDisk, CopyState, Kind, Node, NodeSelector, PersistentVolume, PersistentVolumeClaim, VolumeCopy,
    well_known::{COPY_OF, FROM_BACKUP, MOVING_FROM, USE_COPY, VOLUME_NODE},
};
use skep_client::{Context, ResourceId, errors::if_permitted, live};
use skep_deploy::volume::{abandon, check_node, find, replace, replaceable_pods, volume_id};

use super::claim_id;
use crate::output;

#[derive(Args, Debug)]
pub(super) struct LostArgs {
    /// Name of the claim
    claim: String,
    /// Start over with an empty volume. Pods on a silent node are given up, so switch its machine off first
    #[arg(long, conflicts_with = "now_on")]
    empty: bool,
    /// The data is on this node now: the machine was renamed, or its disk was moved
    #[arg(long, value_name = "NODE")]
    now_on: Option<String>,
    /// Go on with this node's copy of a replicated volume. The writes that it lacks are lost for good; switch the other machine off first
    #[arg(long, value_name = "NODE", conflicts_with_all = ["empty", "now_on"])]
    use_copy: Option<String>,
}

pub(super) async fn run(args: &LostArgs, ctx: &Context) -> anyhow::Result<()> {
    let mut claim = live::get_as::<PersistentVolumeClaim>(ctx, &claim_id(ctx, &args.claim)).await?;
    let name = &claim.metadata.name;
    let namespace = &claim.metadata.namespace;
    ensure!(
        !claim.spec.volume_name.is_empty(),
        "claim {name} has no volume that could be lost"
    );
    if let Some(node) = &args.now_on {
        return relocate(ctx, &claim, node).await;
    }
    if let Some(node) = &args.use_copy {
        return use_copy(ctx, &claim, node).await;
    }
    if !args.empty {
        let volume = if_permitted(find::<PersistentVolume>(ctx, &volume_id(&claim)).await)?.flatten();
        if volume.is_some_and(|volume| volume.replication().is_some()) {
            bail!(
                "choose what becomes of claim {name}:\n  \
                 skep volume lost {name} -n {namespace} --use-copy NODE     go on with the copy there; the writes that it lacks are lost for good\n  \
                 skep backup restore SCHEDULE -n {namespace} --claim {name} --replace   go on from a scheduled backup; both copies are kept\n  \
                 skep volume restore FILE {name} -n {namespace} --replace   go on from a backup; both copies are kept\n  \
                 skep volume lost {name} -n {namespace} --empty             start over without the data; both copies are kept"
            );
        }
        bail!(
            "choose what becomes of claim {name}; its old volume is kept in any case:\n  \
             skep backup restore SCHEDULE -n {namespace} --claim {name} --replace   go on from a scheduled backup\n  \
             skep volume restore FILE {name} -n {namespace} --replace   go on from a backup\n  \
             skep volume lost {name} -n {namespace} --now-on NODE       the disk is in another node, or the node was renamed\n  \
             skep volume lost {name} -n {namespace} --empty             start over without the data"
        );
    }
    claim.metadata.annotations.remove(FROM_BACKUP);
    claim.metadata.annotations.remove(MOVING_FROM);
    abandon(ctx, claim).await
}

/// The annotation names the epoch, so that the decision lapses if the other node returns first.
async fn use_copy(ctx: &Context, claim: &PersistentVolumeClaim, node: &str) -> anyhow::Result<()> {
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
    output::write(&format!(
        "claim {name} goes on with the copy on node {node}; the other one is overwritten when it returns\n"
    ))
}

async fn relocate(ctx: &Context, claim: &PersistentVolumeClaim, node: &str) -> anyhow::Result<()> {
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
    output::write(&format!(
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
