//! Brings the data of one volume in line with its object: provisions, expands or erases it.

use std::sync::Arc;

use skep_agent_runtime::blocking::blocking;
use skep_api::{
    PersistentVolume, PersistentVolumeStatus, Struct, VolumeData, VolumeLimit, VolumePhase, well_known,
};
use skep_proto::VolumeReport;

use super::{
    Result, Storage, StorageError,
    backend::{Backend, check_docker, engine},
    directory::Directory,
    id, pause, populate, replication, size_bytes,
    strays::{self, Label},
    users,
};

/// The longest error that is reported.
const ERROR_BYTES_MAX: usize = 1024;

/// Reconciles the volume with its status, and reports the result. True if there is nothing left to do or to report.
pub(super) async fn manage(storage: &Arc<Storage>, volume: &PersistentVolume) -> bool {
    let _alone = storage.lock(id(volume)).await;
    let mut status = PersistentVolumeStatus {
        error: String::new(),
        ..volume.status.clone()
    };
    if let Err(error) = advance(storage, volume, &mut status).await {
        status.error = error.to_string();
        status
            .error
            .truncate(status.error.floor_char_boundary(ERROR_BYTES_MAX));
    }
    if status == volume.status {
        // The report after a restore may be lost with the session.
        return status.error.is_empty() && status.data != VolumeData::Pending && !is_growing(volume);
    }
    storage.outbox.volume(VolumeReport {
        name: volume.metadata.name.clone(),
        uid: volume.metadata.uid.clone(),
        status: Struct::of(&status).ok(),
        copy: None,
    });
    false
}

async fn advance(
    storage: &Arc<Storage>,
    volume: &PersistentVolume,
    status: &mut PersistentVolumeStatus,
) -> Result<()> {
    let is_new = status.data == VolumeData::Pending;
    status.limit = match (status.data, Backend::of(&storage.data_dir, volume)?) {
        (VolumeData::Erased, _) => return Ok(()),
        // Each copy is erased by a task of its own.
        (VolumeData::Erasing, _) if volume.replication().is_some() => return Ok(()),
        (VolumeData::Erasing, backend) => {
            return erase(storage, volume, backend)
                .await
                .map(|()| status.data = VolumeData::Erased);
        }
        (_, Backend::Docker(_)) if is_new && populate::is_awaited(storage, volume) => return Ok(()),
        (_, Backend::Docker(own)) if is_new => engine(storage)?
            .create_volume(&own)
            .await
            .map(|()| VolumeLimit::None)?,
        (_, Backend::Docker(own)) => {
            populate::remove_mark(storage, volume);
            check_docker(storage, volume, &own)
                .await
                .map(|()| VolumeLimit::None)?
        }
        (_, Backend::Directory(directory)) => {
            if is_new && !provision(storage, volume, &directory).await? {
                return Ok(());
            }
            let Some(limit) = resize(volume, &directory).await? else {
                return Ok(());
            };
            tidy(storage, volume, directory).await?;
            limit
        }
        _ => return Ok(()),
    };
    (status.data, status.capacity) = (VolumeData::Provisioned, Some(volume.size()));
    Ok(())
}

/// Returns how the size is enforced; `None` while a replicated volume waits for its other copy.
async fn resize(volume: &PersistentVolume, directory: &Directory) -> Result<Option<VolumeLimit>> {
    let volume = volume.clone();
    let directory = directory.clone();
    blocking(move || {
        if !directory.is_replicated() {
            return directory.resize(size_bytes(&volume)).map(Some);
        }
        let is_done = !is_growing(&volume) || replication::grow(&directory, &volume)?;
        Ok(is_done.then_some(VolumeLimit::Loop))
    })
    .await
}

fn is_growing(volume: &PersistentVolume) -> bool {
    volume.status.data == VolumeData::Provisioned && volume.provided_size() < volume.size()
}

/// Labels the volume's directory, and removes the copy of an interrupted backup. A full disk does not keep a volume from its pods.
async fn tidy(storage: &Storage, volume: &PersistentVolume, directory: Directory) -> Result<()> {
    let label = Label::of(volume);
    let location = blocking(move || {
        let location = directory.location()?;
        if let Some(Err(error)) = label.map(|label| label.write(&location.path)) {
            tracing::warn!(%error, "cannot label a volume's directory");
        }
        Ok::<_, StorageError>(location.path.clone())
    });
    strays::remove_backup(storage, id(volume), &location.await?).await;
    Ok(())
}

/// False while the volume waits for a backup.
async fn provision(storage: &Arc<Storage>, volume: &PersistentVolume, directory: &Directory) -> Result<bool> {
    let location = directory.clone();
    let exists = blocking(move || location.exists()).await?;
    if exists || volume.metadata.annotations.contains_key(well_known::FROM_BACKUP) {
        return Ok(exists);
    }
    let draft = populate::draft(storage, volume, directory).await?;
    let filled = match volume.metadata.annotations.get(well_known::COPY_OF) {
        Some(name) => copy(storage, name, &draft.data.path).await,
        None => Ok(()),
    };
    populate::commit(storage, volume, directory, draft, filled)
        .await
        .map(|()| true)
}

async fn copy(storage: &Arc<Storage>, name: &str, to: &std::path::Path) -> Result<()> {
    let source = storage
        .objects
        .volume(name)
        .filter(|source| source.status.data != VolumeData::Pending);
    let source = source
        .ok_or_else(|| StorageError::NotNow(format!("its source, volume {name}, is not on this node")))?;
    let backend = Backend::of(&storage.data_dir, &source)?;
    let _alone = storage.lock(id(&source)).await;
    let from = blocking(move || backend.open()).await?;
    pause::copy(
        storage,
        pause::writers(storage, id(&source)).await?,
        &from.path,
        to,
    )
    .await
}

async fn erase(storage: &Storage, volume: &PersistentVolume, backend: Backend) -> Result<()> {
    let copies = |other: &&Arc<PersistentVolume>| {
        other.status.data == VolumeData::Pending
            && other.metadata.annotations.get(well_known::COPY_OF) == Some(&volume.metadata.name)
    };
    if let Some(copy) = storage.assigned.borrow().iter().find(copies) {
        return Err(StorageError::NotNow(format!(
            "it is erased once it has been copied to volume {}",
            copy.metadata.name
        )));
    }
    // A Docker volume with a given name outlives the restore of its claim, and then has a second object.
    let shares_data = |other: &Arc<PersistentVolume>| {
        id(other) == id(volume)
            && other.status.data == VolumeData::Provisioned
            && other.status.phase == VolumePhase::Bound
    };
    if matches!(backend, Backend::Docker(_)) && storage.assigned.borrow().iter().any(shares_data) {
        return Ok(());
    }
    let _no_backup = storage.lock(&super::backup::backup_lock(id(volume))).await;
    let data_dir = storage.data_dir.clone();
    let id = id(volume).to_owned();
    if let Some(user) = blocking(move || users::of(&data_dir, &id)).await?.pop() {
        return Err(StorageError::InUse(user.pod_name));
    }
    match backend {
        Backend::Directory(directory) => blocking(move || directory.erase()).await,
        Backend::Docker(own) => Ok(engine(storage)?.remove_volume(&own).await?),
        _ => Ok(()),
    }
}
