//! Streams the volume that a claim has given up into its new one, and replaces its pods on the way.

use anyhow::ensure;
use futures::{Stream, TryStreamExt, stream};
use skep_api::{ClaimPhase, PersistentVolumeClaim, Pod, PodPhase, format::VOLUME_CHANGES_SINCE};
use skep_client::{
    Context, ResourceId, errors, live,
    stream::{PodStream, input, next},
};
use skep_proto::{ArchiveForm, VolumeOperation, VolumeStart, exec_input::Input, exec_output::Output};

use super::{
    abandon::{replace_and_wait, replaceable_pods},
    cluster_format,
    fill::{Uploader, upload},
    start,
};

/// `pods` have the old volume. They stop only for the files that change during the copy, if they are on one node, and servers and agents
/// are new enough.
pub(super) async fn copy(ctx: &Context, id: &ResourceId, pods: &[Pod]) -> anyhow::Result<()> {
    let is_in_use = pods.iter().any(|pod| pod.status.phase == PodPhase::Running);
    let has_one_node = pods
        .iter()
        .all(|pod| pod.spec.node_name == pods[0].spec.node_name);
    if is_in_use && has_one_node && cluster_format(ctx).await? >= VOLUME_CHANGES_SINCE {
        let send = async |node: &Uploader<'_>| send_base_and_changes(ctx, id, node).await;
        match upload(ctx, id, ArchiveForm::Changes, send).await {
            Err(error) if errors::is_unimplemented(&error) => {
                ctx.note("A node has an older agent: the pods stop for the whole copy");
            }
            copied => return copied,
        }
    }
    stop_pods(ctx, id).await?;
    let send = async |node: &Uploader<'_>| {
        node.send(file(&mut read(ctx, id, ArchiveForm::Whole).await?), 0)
            .await
    };
    upload(ctx, id, ArchiveForm::Whole, send).await
}

async fn send_base_and_changes(ctx: &Context, id: &ResourceId, node: &Uploader<'_>) -> anyhow::Result<()> {
    ctx.note("Copying while the pods run");
    let mut base = read(ctx, id, ArchiveForm::Base).await?;
    node.send(file(&mut base), 0).await?;
    let listing: Vec<_> = file(&mut base).try_collect().await?;
    stop_pods(ctx, id).await?;
    ctx.note("Copying the files that have changed meanwhile");
    let mut changes = read(ctx, id, ArchiveForm::Changes).await?;
    for message in listing
        .into_iter()
        .map(Input::Stdin)
        .chain([Input::StdinClosed(true)])
    {
        // If the stream has ended, the response has the cause.
        drop(changes.sender.send(input(message)).await);
    }
    node.send(file(&mut changes), 0).await
}

/// Returns once nothing writes to the old volume any more; the successors wait for the new one.
async fn stop_pods(ctx: &Context, id: &ResourceId) -> anyhow::Result<()> {
    let claim = live::get_as::<PersistentVolumeClaim>(ctx, id).await?;
    ensure!(awaits_copy(&claim), "another command has ended the move");
    let pods = replaceable_pods(ctx, &claim).await?;
    replace_and_wait(ctx, &pods).await
}

async fn read(ctx: &Context, id: &ResourceId, form: ArchiveForm) -> anyhow::Result<PodStream> {
    let first = VolumeStart {
        abandoned: true,
        uncompressed: true,
        ..start(id, VolumeOperation::Backup, form)
    };
    PodStream::open(ctx, Input::Volume(first)).await
}

/// The node's next file.
pub(crate) fn file(source: &mut PodStream) -> impl Stream<Item = anyhow::Result<Vec<u8>>> {
    stream::try_unfold(source, |source| async {
        match next(&mut source.answers).await? {
            Output::Stdout(chunk) => Ok(Some((chunk, source))),
            _ => Ok(None),
        }
    })
}

/// True from the start of a move until its new volume has the data, or it is undone.
pub(super) fn awaits_copy(claim: &PersistentVolumeClaim) -> bool {
    claim.is_moving() && (claim.status.phase != ClaimPhase::Bound || claim.spec.volume_name.is_empty())
}
