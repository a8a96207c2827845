//! `skep volume restore`: has a claim wait for a backup, and uploads it. The claim is bound only once all of it is on the disk.

use std::path::{Path, PathBuf};

use anyhow::{Context as _, bail, ensure};
use clap::Args;
use futures::{Stream, TryStreamExt, stream};
use indicatif::ProgressBar;
use serde_json::json;
use skep_api::{
    AccessMode, ClaimPhase, PersistentVolumeClaim, Quantity, STORAGE, StorageClass, StorageDriver, convert,
    well_known::{FROM_BACKUP, MOVING_FROM, SELECTED_NODE},
};
use skep_client::{Context, ResourceId, errors::if_permitted, live, writes::write_options};
use skep_proto::{CreateRequest, VolumeOperation, exec_input::Input};
use tokio::io::AsyncReadExt;

use super::{
    check_node, claim_id,
    file::{self, Content},
    find, lost, open,
};
use crate::{
    commands::exec::stream::{PodStream, input, next},
    failures, output,
    write_args::{DryRun, Validate},
};

const CHUNK_BYTES: usize = 64 << 10;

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
    prepare(args, &id, &content, ctx).await?;
    let waits = format!(
        "claim {} still waits for its backup (repeat the command; with --replace for another size or node)",
        id.name
    );
    fill(ctx, &id, &args.file)
        .await
        .map_err(|error| failures::after(waits, &error))?;
    output::write(&format!(
        "claim {} restored: {} files, {}\n",
        id.name,
        content.files,
        output::size(content.bytes)
    ))
}

/// Uploads an archive into a claim that waits for one.
pub(crate) async fn fill(ctx: &Context, id: &ResourceId, archive: &Path) -> anyhow::Result<()> {
    let file = tokio::fs::File::open(archive).await?;
    let bar = output::progress(file.metadata().await?.len());
    let chunks = stream::try_unfold(file, |mut file| async {
        let mut chunk = Vec::with_capacity(CHUNK_BYTES);
        anyhow::Ok((file.read_buf(&mut chunk).await? > 0).then_some((chunk, file)))
    });
    upload(ctx, id, chunks, &bar).await?;
    finish(ctx, id).await
}

/// Waits until the claim is bound, and removes the annotations that it had for its upload.
pub(crate) async fn finish(ctx: &Context, id: &ResourceId) -> anyhow::Result<()> {
    wait(ctx, id, |claim| claim.status.phase == ClaimPhase::Bound).await?;
    let patch = json!({ "metadata": { "annotations": { FROM_BACKUP: null, MOVING_FROM: null, SELECTED_NODE: null } } });
    live::merge(ctx, id, "", patch).await.map(drop)
}

/// Makes the claim wait for a backup, unless it does since an earlier attempt.
async fn prepare(
    args: &RestoreArgs,
    id: &ResourceId,
    content: &Content,
    ctx: &Context,
) -> anyhow::Result<()> {
    let stored = find::<PersistentVolumeClaim>(ctx, id).await?;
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
    claim.spec.storage_class_name = class(args.class.as_deref(), &claim, ctx).await?;
    claim
        .spec
        .resources
        .requests
        .extend(args.size.map(|size| (STORAGE.to_owned(), size)));
    claim.spec.selector = None;
    claim.metadata.annotations.remove(MOVING_FROM);
    claim
        .metadata
        .annotations
        .insert(FROM_BACKUP.to_owned(), "true".to_owned());
    if let Some(node) = &args.node {
        check_node(ctx, node).await?;
        claim
            .metadata
            .annotations
            .insert(SELECTED_NODE.to_owned(), node.clone());
    }
    if stored.is_some() {
        return lost::abandon(ctx, claim).await.map(drop);
    }
    let request = CreateRequest {
        object: Some(convert::to_struct(&claim.into())),
        options: Some(write_options(Validate::Strict, DryRun::None)),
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

/// Checked before the claim gives up its volume, if the user may list the classes. `None` leaves the default to the server.
pub(super) async fn class(
    stated: Option<&str>,
    claim: &PersistentVolumeClaim,
    ctx: &Context,
) -> anyhow::Result<Option<String>> {
    let wanted = stated.unwrap_or(claim.spec.class());
    let Some(mut classes) = if_permitted(live::list_as::<StorageClass>(ctx, "", "").await)? else {
        return Ok(Some(wanted.to_owned()).filter(|wanted| !wanted.is_empty()));
    };
    classes.retain(|class| {
        class
            .driver()
            .is_some_and(|driver| driver != StorageDriver::Docker)
    });
    let found = classes
        .iter()
        .filter(|class| class.metadata.name == wanted || wanted.is_empty() && class.is_default());
    let found = found
        .max_by_key(|class| class.metadata.creation_timestamp)
        .with_context(|| {
            let names: Vec<&str> = classes.iter().map(|class| class.metadata.name.as_str()).collect();
            format!(
                "there is no class \"{wanted}\" that can be filled with data: pass --class with one of [{}]",
                names.join(", ")
            )
        })?;
    Ok(Some(found.metadata.name.clone()))
}

async fn wait(
    ctx: &Context,
    id: &ResourceId,
    is_done: fn(&PersistentVolumeClaim) -> bool,
) -> anyhow::Result<()> {
    let mut told = None;
    live::follow(ctx, id, async |document| {
        let Some(document) = document else {
            bail!("claim {} was deleted meanwhile", id.name)
        };
        let claim = live::typed::<PersistentVolumeClaim>(document.clone())?;
        let why = claim
            .waits_for()
            .filter(|_| claim.spec.volume_name.is_empty())
            .map(str::to_owned);
        if let Some(why) = why.filter(|why| told.as_ref() != Some(why)) {
            eprintln!("Waiting for claim {}: {why}", id.name);
            told = Some(why);
        }
        Ok(is_done(&claim).then_some(()))
    })
    .await
}

/// Sends an archive once the claim has a volume that waits for it. If the archive fails, the volume stays as it was.
pub(crate) async fn upload(
    ctx: &Context,
    id: &ResourceId,
    archive: impl Stream<Item = anyhow::Result<Vec<u8>>>,
    bar: &ProgressBar,
) -> anyhow::Result<()> {
    wait(ctx, id, |claim| !claim.spec.volume_name.is_empty()).await?;
    let PodStream { sender, mut answers } = open(ctx, id, VolumeOperation::Restore).await?;
    let send = async {
        let mut archive = std::pin::pin!(archive);
        while let Some(chunk) = archive.try_next().await? {
            bar.inc(chunk.len() as u64);
            // If the stream has ended, the answer says why.
            drop(sender.send(input(Input::Stdin(chunk))).await);
        }
        drop(sender.send(input(Input::StdinClosed(true))).await);
        anyhow::Ok(())
    };
    let sent = tokio::try_join!(send, async { Ok(next(&mut answers).await?) });
    bar.finish_and_clear();
    sent.map(drop)
}
