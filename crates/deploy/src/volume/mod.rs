//! Fills, moves and gives up the volumes of claims, and restores the objects and claims of a scheduled backup.

mod abandon;
mod copy;
mod fill;
pub mod lost;
pub(crate) mod paths;
mod relocate;
pub mod restore;
mod sole;

use anyhow::{bail, ensure};
use skep_api::{Kind, Node, PersistentVolumeClaim, Resource};
use skep_client::{
    Context, ResourceId,
    errors::if_permitted,
    live, reads,
    stream::{PodStream, next},
};
use skep_proto::{
    ArchiveForm, InfoRequest, VolumeOperation, VolumeStart, VolumeUsage, exec_input::Input,
    exec_output::Output,
};

pub use self::{
    abandon::{abandon, replace, replaceable_pods},
    fill::{Target, fill},
    relocate::{relocate, undo_move},
    sole::warn_of_sole_copies,
};
pub(crate) use self::{copy::file, relocate::move_data};

/// The volume that a claim names.
pub fn volume_id(claim: &PersistentVolumeClaim) -> ResourceId {
    ResourceId::new(Kind::PersistentVolume, "", &claim.spec.volume_name)
}

/// `None` if the object does not exist.
///
/// # Errors
/// If the server refuses or cannot be reached.
pub async fn find<K: Resource>(ctx: &Context, id: &ResourceId) -> anyhow::Result<Option<K>> {
    reads::find(ctx, id).await?.map(live::typed).transpose()
}

/// # Errors
/// If the node takes no volumes now, as far as the user may read it.
pub async fn check_node(ctx: &Context, name: &str) -> anyhow::Result<()> {
    let node = if_permitted(live::get_as::<Node>(ctx, &ResourceId::new(Kind::Node, "", name)).await)?;
    ensure!(
        node.as_ref().is_none_or(Node::serves_volumes),
        "node {name} is not ready, or its agent is too old for volumes"
    );
    if node.is_some_and(|node| node.spec.unschedulable) {
        ctx.warn(format_args!(
            "node {name} is cordoned: no pod starts there until `skep uncordon {name}`"
        ));
    }
    Ok(())
}

/// Opens a stream to the node that reaches a claim's data.
///
/// # Errors
/// If there is none, or the user may not.
pub async fn open(
    ctx: &Context,
    claim: &ResourceId,
    operation: VolumeOperation,
) -> anyhow::Result<PodStream> {
    PodStream::open(ctx, Input::Volume(start(claim, operation, ArchiveForm::Whole))).await
}

pub(crate) fn start(claim: &ResourceId, operation: VolumeOperation, form: ArchiveForm) -> VolumeStart {
    VolumeStart {
        namespace: claim.namespace.clone(),
        claim: claim.name.clone(),
        operation: operation.into(),
        form: form.into(),
        ..VolumeStart::default()
    }
}

/// The format that all servers support.
async fn cluster_format(ctx: &Context) -> anyhow::Result<u32> {
    Ok(ctx
        .client()
        .await?
        .info(InfoRequest {})
        .await?
        .into_inner()
        .format)
}

/// The usage of a claim's volume, measured now.
///
/// # Errors
/// If no node can measure it.
pub async fn measure(ctx: &Context, claim: &PersistentVolumeClaim) -> anyhow::Result<VolumeUsage> {
    let id = ResourceId::new(
        Kind::PersistentVolumeClaim,
        &claim.metadata.namespace,
        &claim.metadata.name,
    );
    let mut stream = open(ctx, &id, VolumeOperation::Usage).await?;
    match next(&mut stream.answers).await? {
        Output::Usage(usage) => Ok(usage),
        _ => bail!("the agent sent no figures"),
    }
}
