//! Inspects the targets of a restore. That a claim exists does not mean that its data does.

use std::{pin::pin, time::Duration};

use anyhow::{Context as _, bail};
use futures::TryStreamExt;
use skep_api::{
    Kind, ObjectKey, PersistentVolume, PersistentVolumeClaim, format::NODE_DATA_SINCE,
    well_known::FROM_BACKUP,
};
use skep_client::{
    Context, Header, ResourceId,
    errors::{self, if_permitted, one_line},
    live::Deletion,
    reads,
    stream::{PodStream, next},
};
use skep_proto::{VolumeContent, VolumeOperation, VolumeUsage, exec_input::Input, exec_output::Output};
use skep_volume_backup::{Source, objects::Restored};
use tokio::time::Instant;

use super::{
    Restore,
    decision::{BackupContent, Lineage, TargetState},
    placement::Nodes,
};
use crate::volume::{find, volume_id};

/// Several times the usual grace period of a pod.
const DELETION_TIMEOUT: Duration = Duration::from_mins(2);

/// Waits until the namespaces and claims of the plan that are being deleted are gone.
pub(super) async fn await_deletions(ctx: &Context, plan: &[Restored<'_>]) -> anyhow::Result<()> {
    let deadline = Instant::now() + DELETION_TIMEOUT;
    let ids = plan
        .iter()
        .filter_map(|object| ResourceId::of_document(&object.document));
    for id in ids.filter(|id| matches!(id.kind, Kind::Namespace | Kind::PersistentVolumeClaim)) {
        let live = if_permitted(reads::find(ctx, &id).await)?
            .flatten()
            .unwrap_or_default();
        if !Header::of(&live).is_deleting() {
            continue;
        }
        ctx.note(format_args!("waiting for the deletion of {id}, which ends with its pods; for those of a dead node, run `skep node lost NODE`"));
        let gone = Deletion::of(&id, &live).wait(ctx, deadline).await;
        gone.with_context(|| format!("nothing was restored, as {id} is still being deleted"))?;
    }
    Ok(())
}

pub(super) fn claim_id(key: &ObjectKey) -> ResourceId {
    ResourceId::new(Kind::PersistentVolumeClaim, &key.namespace, &key.name)
}

/// The state of a claim, and the node of its volume if that is ready. `saved` is its volume in the backup.
pub(super) async fn claim(
    restore: Restore<'_>,
    nodes: &Nodes,
    key: &ObjectKey,
    saved: &PersistentVolume,
) -> anyhow::Result<(TargetState, Option<String>)> {
    let claim = find::<PersistentVolumeClaim>(restore.ctx, &claim_id(key)).await?;
    let Some(claim) = claim.filter(|claim| !claim.metadata.is_deleting()) else {
        return Ok((TargetState::Absent, None));
    };
    let volume = match claim.spec.volume_name.as_str() {
        "" => None,
        _ => find::<PersistentVolume>(restore.ctx, &volume_id(&claim)).await?,
    };
    let waits = claim.metadata.annotations.contains_key(FROM_BACKUP);
    let volume = match volume {
        _ if claim.is_moving() => return Ok((TargetState::Moving, None)),
        Some(volume) if volume.belongs_to(&claim.metadata) => volume,
        _ => return Ok((TargetState::Gone, None)),
    };
    let home = volume.home();
    let found = match home {
        Some(_) if volume.nodes().all(|node| nodes.get(node).is_none()) => TargetState::Gone,
        Some(node) if !nodes.is_ready(node) => TargetState::Unreachable(format!("node {node} is not ready")),
        _ if waits => TargetState::Waiting,
        _ if !volume.is_usable() => TargetState::Empty(Lineage::New),
        _ => {
            match data(restore, &Source::Claim(key.clone()), lineage(&volume, saved)).await {
                // The other copy may be whole.
                TargetState::Gone if volume.replication().is_some() => {
                    TargetState::Unreachable("its primary's copy is missing".to_owned())
                }
                found => found,
            }
        }
    };
    Ok((found, home.filter(|node| nodes.is_ready(node)).map(str::to_owned)))
}

/// How a claim's present volume relates to its volume in the backup.
pub(super) fn lineage(volume: &PersistentVolume, saved: &PersistentVolume) -> Lineage {
    let is_same_storage = match (volume.external(), saved.external()) {
        (Some(now), Some(then)) => now.driver == then.driver && now.volume_handle == then.volume_handle,
        (None, None) => volume.manager().is_none(),
        _ => false,
    };
    if is_same_storage
        || volume.metadata.uid == saved.metadata.uid
        || volume.metadata.annotations.contains_key(FROM_BACKUP)
    {
        Lineage::Continued
    } else {
        Lineage::New
    }
}

/// Asks the node of a claim or path.
pub(super) async fn data(restore: Restore<'_>, source: &Source, lineage: Lineage) -> TargetState {
    match inspect(restore, source).await.map(|found| found.content()) {
        Ok(VolumeContent::Missing) => TargetState::Gone,
        Ok(VolumeContent::Empty) => TargetState::Empty(lineage),
        Ok(VolumeContent::Files | VolumeContent::Special) => TargetState::Files(lineage),
        Err(error) => TargetState::Unreachable(one_line(&error)),
    }
}

/// True if the node has seen a pod begin with this path empty since the backup, as on a new machine of the same name.
pub(super) async fn has_begun_afresh(restore: Restore<'_>, path: &Source) -> bool {
    let began = inspect(restore, path).await.map_or(0, |found| found.began_millis);
    restore
        .backup
        .label
        .time()
        .is_some_and(|saved| began > saved.as_millis())
}

/// The free space on the disk of a path or claim; `None` if its node cannot tell.
pub(super) async fn free_bytes(restore: Restore<'_>, source: &Source) -> Option<u64> {
    Some(
        request(restore, source, VolumeOperation::Usage)
            .await
            .ok()?
            .free_bytes,
    )
}

/// The backup's content for a source. It is read only if the target is empty, as the difference matters only then.
pub(super) async fn saved(
    restore: Restore<'_>,
    source: &Source,
    found: &TargetState,
) -> anyhow::Result<BackupContent> {
    /// An archive without files is one record of tar.
    const EMPTY_BYTES_MAX: usize = 32 << 10;
    let part = match restore.backup.parts(source).pop() {
        _ if !restore.backup.has(source) => return Ok(BackupContent::Nothing),
        Some(part) if matches!(found, TargetState::Empty(_)) => part,
        _ => return Ok(BackupContent::Files),
    };
    let mut file = pin!(restore.read(&part)?);
    let mut head = Vec::new();
    while head.len() <= EMPTY_BYTES_MAX
        && let Some(chunk) = file.try_next().await?
    {
        head.extend(chunk);
    }
    // Changes begin with the unchanged paths, and an empty line.
    let archive = match restore.backup.base(source) {
        Some(_) => head
            .strip_prefix(b"./lost+found\n")
            .unwrap_or(&head)
            .strip_prefix(b"\n"),
        None => Some(&head[..]),
    };
    let Some(archive) = archive else {
        return Ok(BackupContent::Files);
    };
    let mut archive = tar::Archive::new(archive);
    let is_empty = archive.entries()?.all(|entry| {
        entry.is_ok_and(|entry| {
            entry.size() == 0
                && matches!(
                    &*entry.path_bytes(),
                    b"./" | b"./lost+found/" | b"./.skep-single-file"
                )
        })
    });
    Ok(if is_empty {
        BackupContent::Empty
    } else {
        BackupContent::Files
    })
}

/// Older servers and agents can only measure, which shows that the volume is there.
async fn inspect(restore: Restore<'_>, source: &Source) -> anyhow::Result<VolumeUsage> {
    if restore.format >= NODE_DATA_SINCE {
        match request(restore, source, VolumeOperation::Inspect).await {
            Err(error) if errors::is_unimplemented(&error) => {}
            answer => return answer,
        }
    }
    request(restore, source, VolumeOperation::Usage).await
}

async fn request(
    restore: Restore<'_>,
    source: &Source,
    operation: VolumeOperation,
) -> anyhow::Result<VolumeUsage> {
    let mut stream = PodStream::open(restore.ctx, Input::Volume(source.start(operation))).await?;
    match next(&mut stream.answers).await? {
        Output::Usage(usage) => Ok(usage),
        _ => bail!("the agent sent no figures"),
    }
}
