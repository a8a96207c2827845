//! Has a claim wait for an archive, and uploads it. The claim is bound only once all of it is on the disk.

use std::path::Path;

use anyhow::{Context as _, bail};
use futures::{Stream, TryStreamExt, stream};
use serde_json::json;
use skep_api::{
    ClaimPhase, PersistentVolumeClaim, Quantity, STORAGE, StorageClass, StorageDriver,
    well_known::{FROM_BACKUP, MOVING_FROM, SELECTED_NODE},
};
use skep_client::{
    Context, ResourceId,
    errors::if_permitted,
    live,
    stream::{PodStream, input, next},
};
use skep_proto::{
    ArchiveForm, ExecInput, VolumeOperation, VolumeStart, exec_input::Input, exec_output::Output,
};
use tokio::{io::AsyncReadExt, sync::mpsc};

use super::{check_node, start};

const CHUNK_BYTES: usize = 64 << 10;

/// Overrides of a claim's node, class and size for its next volume.
#[derive(Clone, Debug, Default)]
pub struct Target {
    /// The name of the node.
    pub node: Option<String>,
    /// The name of the storage class.
    pub class: Option<String>,
    /// The requested capacity.
    pub size: Option<Quantity>,
}

/// Sends files to the node of a volume that waits for its data.
pub(super) struct Uploader<'a> {
    ctx: &'a Context,
    label: &'a str,
    sender: mpsc::Sender<ExecInput>,
}

impl Target {
    /// Edits a claim, without writing it, so that its next volume is this one and waits for an archive.
    ///
    /// # Errors
    /// If the class or the node cannot take the data.
    pub async fn await_data(&self, ctx: &Context, claim: &mut PersistentVolumeClaim) -> anyhow::Result<()> {
        claim.spec.storage_class_name = class(self.class.as_deref(), claim, ctx).await?;
        claim
            .spec
            .resources
            .requests
            .extend(self.size.map(|size| (STORAGE.to_owned(), size)));
        claim.spec.selector = None;
        let annotations = &mut claim.metadata.annotations;
        annotations.remove(MOVING_FROM);
        annotations.insert(FROM_BACKUP.to_owned(), "true".to_owned());
        if let Some(node) = &self.node {
            check_node(ctx, node).await?;
            annotations.insert(SELECTED_NODE.to_owned(), node.clone());
        }
        Ok(())
    }
}

/// Uploads an archive into a claim that waits for one.
///
/// # Errors
/// If the file cannot be read, or the node refuses it.
pub async fn fill(ctx: &Context, id: &ResourceId, archive: &Path) -> anyhow::Result<()> {
    let file = tokio::fs::File::open(archive).await?;
    let total = file.metadata().await?.len();
    let chunks = stream::try_unfold(file, |mut file| async {
        let mut chunk = Vec::with_capacity(CHUNK_BYTES);
        anyhow::Ok((file.read_buf(&mut chunk).await? > 0).then_some((chunk, file)))
    });
    upload(ctx, id, ArchiveForm::Whole, async |node| {
        node.send(chunks, total).await
    })
    .await?;
    finish(ctx, id).await
}

/// Waits until the claim is bound, and removes the annotations that it had for its upload.
///
/// # Errors
/// If the claim is deleted meanwhile.
pub(super) async fn finish(ctx: &Context, id: &ResourceId) -> anyhow::Result<()> {
    wait(ctx, id, |claim| claim.status.phase == ClaimPhase::Bound).await?;
    let patch = json!({ "metadata": { "annotations": { FROM_BACKUP: null, MOVING_FROM: null, SELECTED_NODE: null } } });
    live::merge(ctx, id, "", patch).await.map(drop)
}

/// Checked before the claim gives up its volume, if the user may list the classes. `None` leaves the default to the server.
async fn class(
    stated: Option<&str>,
    claim: &PersistentVolumeClaim,
    ctx: &Context,
) -> anyhow::Result<Option<String>> {
    let wanted = stated.unwrap_or(claim.spec.class());
    let Some(mut classes) = if_permitted(live::list_as::<StorageClass>(ctx, "", "").await)? else {
        return Ok(Some(wanted.to_owned()).filter(|wanted| !wanted.is_empty()));
    };
    // A class of Docker's may stand for one volume with a given name, which a move would copy onto itself.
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

pub(super) async fn wait(
    ctx: &Context,
    id: &ResourceId,
    is_done: fn(&PersistentVolumeClaim) -> bool,
) -> anyhow::Result<PersistentVolumeClaim> {
    let mut reported = None;
    live::follow(ctx, id, async |document| {
        let Some(document) = document else {
            bail!("claim {} was deleted meanwhile", id.name)
        };
        let claim = live::typed::<PersistentVolumeClaim>(document.clone())?;
        let why = claim
            .waits_for()
            .filter(|_| claim.spec.volume_name.is_empty())
            .map(str::to_owned);
        if let Some(why) = why.filter(|why| reported.as_ref() != Some(why)) {
            ctx.note(format_args!("Waiting for claim {}: {why}", id.name));
            reported = Some(why);
        }
        Ok(Some(claim).filter(is_done))
    })
    .await
}

/// Has `send` send the files of this form, once the claim has a volume that waits for them.
///
/// # Errors
/// If `send` or the node fails; the volume then stays as it was.
pub(super) async fn upload(
    ctx: &Context,
    id: &ResourceId,
    form: ArchiveForm,
    send: impl AsyncFnOnce(&Uploader<'_>) -> anyhow::Result<()>,
) -> anyhow::Result<()> {
    wait(ctx, id, |claim| !claim.spec.volume_name.is_empty()).await?;
    upload_to(ctx, start(id, VolumeOperation::Restore, form), &id.name, send).await
}

/// As [`upload`], for any restore; `label` names it in messages.
pub(super) async fn upload_to(
    ctx: &Context,
    start: VolumeStart,
    label: &str,
    send: impl AsyncFnOnce(&Uploader<'_>) -> anyhow::Result<()>,
) -> anyhow::Result<()> {
    let PodStream { sender, mut answers } = PodStream::open(ctx, Input::Volume(start)).await?;
    let uploader = Uploader { ctx, label, sender };
    let outcome = async {
        while let Output::Stderr(aside) = next(&mut answers).await? {
            ctx.warn(format_args!(
                "the former files of {label} are now in {}: remove them once you are sure",
                String::from_utf8_lossy(&aside)
            ));
        }
        Ok(())
    };
    tokio::try_join!(send(&uploader), outcome).map(drop)
}

impl Uploader<'_> {
    /// `total` is the file's size, or 0 if that is not known.
    pub(super) async fn send(
        &self,
        file: impl Stream<Item = anyhow::Result<Vec<u8>>>,
        total: u64,
    ) -> anyhow::Result<()> {
        let mut file = std::pin::pin!(file);
        let mut meter = self.ctx.meter(self.label);
        let mut done = 0;
        while let Some(chunk) = file.try_next().await? {
            done += chunk.len() as u64;
            meter(done, total);
            // If the stream has ended, the response has the cause.
            drop(self.sender.send(input(Input::Stdin(chunk))).await);
        }
        drop(self.sender.send(input(Input::StdinClosed(true))).await);
        Ok(())
    }
}
