//! `skep volume lost`: a person decides about a claim whose node or data is gone. Only going on with an older copy gives up data for good.

use anyhow::{bail, ensure};
use clap::Args;
use skep_api::{
    PersistentVolume, PersistentVolumeClaim,
    well_known::{FROM_BACKUP, MOVING_FROM},
};
use skep_client::{Context, errors::if_permitted, live};
use skep_deploy::volume::{
    abandon, find,
    lost::{reassign, use_copy},
    volume_id,
};

use super::claim_id;

#[derive(Args, Debug)]
pub(super) struct LostArgs {
    /// Name of the claim
    claim: String,
    /// Start over with an empty volume. Pods on a silent node are force-deleted, so switch its machine off first
    #[arg(long, conflicts_with = "now_on")]
    empty: bool,
    /// The data is on this node now: the machine was renamed, or its disk was moved
    #[arg(long, value_name = "NODE")]
    now_on: Option<String>,
    /// Continue with this node's copy of a replicated volume. The writes that it lacks are permanently lost; switch the other machine off first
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
        return reassign(ctx, &claim, node).await;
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
