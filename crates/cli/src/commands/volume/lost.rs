//! `skep volume lost`: a person decides about a claim whose node or data is gone. No choice erases anything.

use anyhow::{bail, ensure};
use clap::Args;
use serde_json::json;
use skep_api::{
    ConditionStatus, Kind, Node, NodeCondition, NodeConditionType, NodeSelector, PersistentVolume,
    PersistentVolumeClaim, Pod, Resource, convert,
    well_known::{ABANDONED_VOLUME, COPY_OF, FROM_BACKUP, VOLUME_NODE},
};
use skep_client::{
    Context, ResourceId,
    errors::if_permitted,
    live,
    writes::{delete_if_present, request_id, write_options},
};
use skep_proto::{DeleteRequest, UpdateRequest};

use super::{check_node, claim_id, find};
use crate::{
    output,
    write_args::{DryRun, Validate},
};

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
}

pub(super) async fn run(args: &LostArgs, ctx: &Context) -> anyhow::Result<()> {
    let mut claim = live::get_as::<PersistentVolumeClaim>(ctx, &claim_id(ctx, &args.claim)).await?;
    let (name, namespace) = (&claim.metadata.name, &claim.metadata.namespace);
    ensure!(
        !claim.spec.volume_name.is_empty(),
        "claim {name} has no volume that could be lost"
    );
    if let Some(node) = &args.now_on {
        return relocate(ctx, &claim, node).await;
    }
    if !args.empty {
        bail!(
            "choose what becomes of claim {name}; its old volume is kept in any case:\n  \
             skep volume restore FILE {name} -n {namespace} --replace   go on from a backup\n  \
             skep volume lost {name} -n {namespace} --now-on NODE       the disk is in another node, or the node was renamed\n  \
             skep volume lost {name} -n {namespace} --empty             start over without the data"
        );
    }
    claim.metadata.annotations.remove(FROM_BACKUP);
    abandon(ctx, claim).await
}

/// Writes the claim without its volume, and replaces the pods that have that volume.
pub(super) async fn abandon(ctx: &Context, mut claim: PersistentVolumeClaim) -> anyhow::Result<()> {
    let pods = replaceable_pods(ctx, &claim).await?;
    let volume = std::mem::take(&mut claim.spec.volume_name);
    claim
        .metadata
        .annotations
        .insert(ABANDONED_VOLUME.to_owned(), volume.clone());
    let request = UpdateRequest {
        object: Some(convert::to_struct(&claim.into())),
        options: Some(write_options(Validate::Strict, DryRun::None)),
    };
    ctx.client().await?.update(request).await?;
    if !volume.is_empty() {
        output::write(&format!("volume {volume} is released; its data is kept\n"))?;
    }
    replace(ctx, pods).await
}

async fn relocate(ctx: &Context, claim: &PersistentVolumeClaim, node: &str) -> anyhow::Result<()> {
    check_node(ctx, node).await?;
    let id = ResourceId::new(Kind::PersistentVolume, "", &claim.spec.volume_name);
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
    replace(ctx, pods).await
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

/// The pods that have the claim's volume, if their owners will create all of them again.
async fn replaceable_pods(ctx: &Context, claim: &PersistentVolumeClaim) -> anyhow::Result<Vec<Pod>> {
    let mut pods = live::list_as::<Pod>(ctx, &claim.metadata.namespace, "").await?;
    pods.retain(|pod| {
        !pod.spec.node_name.is_empty() && !pod.is_terminal() && pod.claims().any(|key| key == claim.key())
    });
    if let Some(pod) = pods
        .iter()
        .find(|pod| pod.metadata.controller().is_none() && !pod.metadata.is_deleting())
    {
        bail!(
            "pod {} uses the volume, and nobody would create it again: delete it first",
            pod.metadata.name
        );
    }
    Ok(pods)
}

async fn replace(ctx: &Context, pods: Vec<Pod>) -> anyhow::Result<()> {
    for pod in pods {
        let node = find::<Node>(ctx, &ResourceId::new(Kind::Node, "", &pod.spec.node_name)).await;
        // A node that the user may not read is not known to be silent: its pod ends gracefully.
        let is_silent = if_permitted(node)?.is_some_and(|node| {
            let ready = node
                .as_ref()
                .and_then(|node| NodeCondition::find(&node.status.conditions, NodeConditionType::Ready));
            ready.is_none_or(|ready| ready.status == ConditionStatus::Unknown)
        });
        let id = ResourceId::new(Kind::Pod, &pod.metadata.namespace, &pod.metadata.name);
        let request = DeleteRequest {
            r#ref: Some(id.to_ref()),
            grace_period_seconds: is_silent.then_some(0),
            uid: pod.metadata.uid,
            request_id: request_id(),
            ..DeleteRequest::default()
        };
        delete_if_present(ctx, request).await?;
        output::write(&if is_silent {
            format!(
                "pod {} is given up: switch node {} off if it still runs\n",
                id.name, pod.spec.node_name
            )
        } else {
            format!("pod {} is replaced\n", id.name)
        })?;
    }
    Ok(())
}
