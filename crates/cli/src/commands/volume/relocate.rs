//! `skep volume move`: copies a claim's data into a new volume, on another node or of another class, while its pods are stopped.

use anyhow::{bail, ensure};
use clap::{ArgGroup, Args};
use futures::stream;
use skep_api::{
    ClaimPhase, Node, PersistentVolume, PersistentVolumeClaim, Pod, Quantity, STORAGE, StorageClass,
    StorageDriver, VolumeReplication,
    well_known::{ABANDONED_VOLUME, FROM_BACKUP, MOVING_FROM, SELECTED_NODE},
};
use skep_client::{Context, ResourceId, errors::if_permitted, live};
use skep_proto::{VolumeOperation, VolumeStart, exec_input::Input, exec_output::Output};

use super::{check_node, claim_id, find, list, lost, restore};
use crate::{
    commands::{
        exec::stream::{PodStream, next},
        version,
    },
    failures, output,
};

#[derive(Args, Debug)]
#[command(group(ArgGroup::new("change").required(true).multiple(true).args(["node", "class", "undo"])))]
pub(super) struct MoveArgs {
    /// Name of the claim
    claim: String,
    /// The node for the new volume [default: the one with the fewest volumes]
    #[arg(long)]
    node: Option<String>,
    /// Its storage class, such as replicated [default: the claim's]
    #[arg(long)]
    class: Option<String>,
    /// Its size, such as 10Gi [default: the claim's]
    #[arg(long)]
    size: Option<Quantity>,
    /// Give up a move that has not ended, and go on with the old volume
    #[arg(long, conflicts_with_all = ["node", "class", "size"])]
    undo: bool,
}

pub(super) async fn run(args: &MoveArgs, ctx: &Context) -> anyhow::Result<()> {
    let id = claim_id(ctx, &args.claim);
    let claim = live::get_as::<PersistentVolumeClaim>(ctx, &id).await?;
    let is_begun = claim.metadata.annotations.contains_key(MOVING_FROM);
    if args.undo {
        ensure!(
            is_begun && claim.status.phase != ClaimPhase::Bound,
            "claim {} has no unfinished move",
            id.name
        );
        return undo(ctx, claim).await;
    }
    let pods = match (is_begun, claim.status.phase) {
        (true, ClaimPhase::Bound) => return finish(ctx, &id).await,
        (true, _) => {
            eprintln!("Going on with the move that was begun earlier; --undo gives it up");
            let pods = lost::replaceable_pods(ctx, &claim).await?;
            lost::replace(ctx, &pods).await.map(|()| pods)?
        }
        (false, ClaimPhase::Bound) if is_there(args, &claim, ctx).await? => {
            return output::write(&format!("claim {} is there already\n", id.name));
        }
        (false, ClaimPhase::Bound) => lost::abandon(ctx, moved(args, &id, claim, ctx).await?).await?,
        (false, _) => bail!("claim {} is not bound, so it has no data to move", id.name),
    };
    let waits = format!(
        "the pods of claim {} wait, and its old volume is whole (repeat the command, or pass --undo)",
        id.name
    );
    copy(ctx, &id, &pods)
        .await
        .map_err(|error| failures::after(waits, &error))?;
    finish(ctx, &id).await
}

/// False if the user may not read the volume to see its node.
async fn is_there(args: &MoveArgs, claim: &PersistentVolumeClaim, ctx: &Context) -> anyhow::Result<bool> {
    let volume = if_permitted(find::<PersistentVolume>(ctx, &lost::volume_id(claim)).await)?.flatten();
    Ok(args.size.is_none_or(|size| size == claim.spec.size())
        && args
            .class
            .as_deref()
            .is_none_or(|class| class == claim.spec.class())
        && args
            .node
            .as_deref()
            .is_none_or(|node| volume.is_some_and(|volume| volume.home() == Some(node))))
}

/// The claim as it waits for its data. All that can be checked is checked first, as its pods stop next.
async fn moved(
    args: &MoveArgs,
    id: &ResourceId,
    mut claim: PersistentVolumeClaim,
    ctx: &Context,
) -> anyhow::Result<PersistentVolumeClaim> {
    let since = VolumeReplication::SINCE;
    ensure!(
        version::info(ctx).await?.format >= since,
        "this needs all servers at format {since}: upgrade them"
    );
    let old = format!("{}/{}", claim.spec.class(), claim.spec.size());
    claim.spec.storage_class_name = restore::class(args.class.as_deref(), &claim, ctx).await?;
    claim
        .spec
        .resources
        .requests
        .extend(args.size.map(|size| (STORAGE.to_owned(), size)));
    claim.spec.selector = None;
    check_replicable(ctx, claim.spec.class(), args.node.as_deref()).await?;
    let used = list::measure(ctx, &claim).await?.used_bytes;
    // An eighth is allowed for the journal and metadata of ext4.
    ensure!(
        used + used / 8 <= claim.spec.size().units().unsigned_abs(),
        "claim {} holds {}, too much for a new volume of {}: pass a larger --size",
        id.name,
        output::size(used),
        claim.spec.size()
    );
    let annotations = &mut claim.metadata.annotations;
    annotations.extend([
        (FROM_BACKUP.to_owned(), "true".to_owned()),
        (MOVING_FROM.to_owned(), old),
    ]);
    annotations.remove(SELECTED_NODE);
    if let Some(node) = &args.node {
        check_node(ctx, node).await?;
        annotations.insert(SELECTED_NODE.to_owned(), node.clone());
    }
    Ok(claim)
}

/// As far as the user may read classes and nodes.
pub(crate) async fn check_replicable(ctx: &Context, class: &str, node: Option<&str>) -> anyhow::Result<()> {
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
        node.map(|name| format!(", {name} among them"))
            .unwrap_or_default()
    );
    Ok(())
}

/// Streams the old volume into the new one, once nothing writes to it any more.
async fn copy(ctx: &Context, id: &ResourceId, old_pods: &[Pod]) -> anyhow::Result<()> {
    for pod in old_pods {
        let key = ResourceId::new(skep_api::Kind::Pod, &id.namespace, &pod.metadata.name);
        let is_gone = |found: Option<&serde_json::Value>| {
            found.is_none_or(|found| found["metadata"]["uid"] != *pod.metadata.uid)
        };
        live::follow(ctx, &key, async |found| Ok(is_gone(found).then_some(()))).await?;
    }
    let start = VolumeStart {
        namespace: id.namespace.clone(),
        claim: id.name.clone(),
        operation: VolumeOperation::Backup.into(),
        abandoned: true,
        uncompressed: true,
    };
    let source = PodStream::open(ctx, Input::Volume(start)).await?;
    let archive = stream::try_unfold(source, |mut source| async {
        match next(&mut source.answers).await? {
            Output::Stdout(chunk) => anyhow::Ok(Some((chunk, source))),
            _ => Ok(None),
        }
    });
    restore::upload(ctx, id, archive, &output::counter()).await
}

async fn finish(ctx: &Context, id: &ResourceId) -> anyhow::Result<()> {
    restore::finish(ctx, id).await?;
    output::write(&format!(
        "claim {} moved; `skep volume ls -n {}` shows the old volume, which is kept\n",
        id.name, id.namespace
    ))
}

/// Binds the claim to its old volume again, which still names it.
async fn undo(ctx: &Context, mut claim: PersistentVolumeClaim) -> anyhow::Result<()> {
    let pods = lost::replaceable_pods(ctx, &claim).await?;
    let (name, old) = (
        claim.metadata.name.clone(),
        claim.abandoned().unwrap_or_default().to_owned(),
    );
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
    lost::update(ctx, claim).await?;
    lost::replace(ctx, &pods).await?;
    output::write(&format!("claim {name} has its old volume again\n"))
}
