//! `skep volume restore`: has a claim wait for a backup, and uploads it. The claim is bound only once all of it is on the disk.

use std::path::PathBuf;

use anyhow::ensure;
use clap::Args;
use skep_api::{
    AccessMode, ClaimPhase, PersistentVolumeClaim, Quantity, STORAGE, convert, well_known::FROM_BACKUP,
};
use skep_client::{
    Context, ResourceId,
    errors::{self, ErrorKind},
    writes::write_options,
};
use skep_deploy::volume::{Target, abandon, fill, find};
use skep_proto::CreateRequest;

use super::{
    claim_id,
    file::{self, Content},
};
use crate::{
    args::write::{DryRun, Validate},
    output,
};

const CONFLICTS_MAX: usize = 5;

#[derive(Args, Debug)]
pub(super) struct RestoreArgs {
    /// A backup, or any tar archive compressed with gzip
    file: PathBuf,
    /// Name of the claim; it is created if it does not exist
    claim: String,
    /// The node for the new volume [default: that of the claim's pods, or the one with the fewest volumes]
    #[arg(long)]
    node: Option<String>,
    /// Its storage class [default: the claim's, or the backup's]
    #[arg(long)]
    class: Option<String>,
    /// Its size, such as 10Gi [default: the claim's, or the backup's]
    #[arg(long)]
    size: Option<Quantity>,
    /// If the claim has a volume: release it with its data, and restart the claim's pods on the new one
    #[arg(long)]
    replace: bool,
}

pub(super) async fn run(args: &RestoreArgs, ctx: &Context) -> anyhow::Result<()> {
    let id = claim_id(ctx, &args.claim);
    let content = file::verify(&args.file).await?;
    for attempt in 0.. {
        match prepare(args, &id, &content, ctx).await {
            // A claim that was just created gets its first status meanwhile.
            Err(error) if ErrorKind::of(&error) == ErrorKind::Conflict && attempt < CONFLICTS_MAX => {}
            Err(error) => return Err(error),
            Ok(()) => break,
        }
    }
    let waits = format!(
        "claim {} still waits for its backup (repeat the command; with --replace for another size or node)",
        id.name
    );
    fill(ctx, &id, &args.file)
        .await
        .map_err(|error| errors::after(waits, &error))?;
    output::write(&format!(
        "claim {} restored: {} files, {}\n",
        id.name,
        content.files,
        output::size(content.bytes)
    ))
}

/// Makes the claim wait for a backup, unless it does since an earlier attempt.
async fn prepare(
    args: &RestoreArgs,
    id: &ResourceId,
    content: &Content,
    ctx: &Context,
) -> anyhow::Result<()> {
    let stored = find::<PersistentVolumeClaim>(ctx, id).await?;
    ensure!(
        stored
            .as_ref()
            .is_none_or(|claim| args.replace || !claim.is_moving()),
        "claim {} is being moved: repeat `skep volume move`, or end it with its --undo",
        id.name
    );
    if let Some(claim) = stored
        .as_ref()
        .filter(|claim| !claim.spec.volume_name.is_empty() && !args.replace)
    {
        let waits =
            claim.status.phase == ClaimPhase::Pending && claim.metadata.annotations.contains_key(FROM_BACKUP);
        ensure!(
            waits,
            "claim {} has a volume already: name a new claim, or pass --replace",
            id.name
        );
        return Ok(());
    }
    let mut claim = stored.clone().unwrap_or_else(|| new_claim(id, content));
    let target = Target {
        node: args.node.clone(),
        class: args.class.clone(),
        size: args.size,
    };
    target.await_data(ctx, &mut claim).await?;
    if stored.is_some() {
        return abandon(ctx, claim).await;
    }
    let request = CreateRequest {
        object: Some(convert::to_struct(&claim.into())),
        options: Some(write_options(Validate::Strict, DryRun::None)),
        ..CreateRequest::default()
    };
    ctx.client().await?.create(request).await?;
    Ok(())
}

/// For an archive without a request: twice its content, in whole GiB.
fn new_claim(id: &ResourceId, content: &Content) -> PersistentVolumeClaim {
    let mut claim = PersistentVolumeClaim::default();
    (claim.metadata.namespace, claim.metadata.name) = (id.namespace.clone(), id.name.clone());
    if let Some(request) = &content.request {
        claim.spec.clone_from(request);
    } else {
        let gib = i64::try_from(content.bytes >> 29).unwrap_or(0) + 1;
        claim.spec.access_modes = vec![AccessMode::ReadWriteOnce];
        claim.spec.resources.requests.insert(
            STORAGE.to_owned(),
            Quantity::from_bytes(gib.saturating_mul(1 << 30)),
        );
    }
    claim
}
