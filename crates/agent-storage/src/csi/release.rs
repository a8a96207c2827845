//! Has a driver undo a publication, once the pod's containers have ended.

use std::{path::Path, sync::Arc};

use nix::mount::{MntFlags, umount2};
use skep_agent_node::volumes::tmpfs::is_mount_point;
use skep_agent_runtime::blocking::blocking;
use skep_sys::Locked;
use skep_volume_csi::{CallError, messages::Teardown};

use super::{
    Slot, directory,
    publication::{Progress, Publication},
};
use crate::{
    Result, Storage,
    users::{self, Use},
};

/// Releases all CSI volumes of the pod with this uid; idempotent. One driver's failure does not hold the volumes of another.
pub async fn release_pod(storage: &Arc<Storage>, uid: &str) -> Result<()> {
    let slots = Vec::from_iter(
        storage
            .csi
            .state
            .locked()
            .publications
            .keys()
            .filter(|(pod, _)| pod == uid)
            .cloned(),
    );
    if slots.is_empty() {
        return Ok(());
    }
    // Two volumes of the pod may be one at the driver.
    let volumes = storage.volumes.clone();
    let unmounted = slots.clone();
    blocking(move || {
        unmounted
            .iter()
            .try_for_each(|(uid, name)| volumes.unmount(uid, name))
    })
    .await?;
    let mut result = Ok(());
    for slot in &slots {
        result = result.and(release(storage, slot).await);
    }
    result
}

/// Unmounts what drivers have mounted for this agent, without them; for a node that is reset. Blocks.
pub fn unmount_all(data_dir: &Path) {
    let records = users::all(data_dir).unwrap_or_default().into_iter();
    for publication in records.filter_map(|(_, record)| record.csi) {
        for path in [&publication.target].into_iter().chain(&publication.staging) {
            let _ = umount2(path, MntFlags::MNT_DETACH | MntFlags::UMOUNT_NOFOLLOW);
            drop(directory::remove(path, &publication.driver));
        }
    }
}

async fn release(storage: &Arc<Storage>, slot: &Slot) -> Result<()> {
    let data_dir = storage.data_dir.clone();
    let (uid, name) = slot.clone();
    let record = blocking(move || Use::read(&data_dir, &uid, &name)).await?;
    // A backup may be reading the target.
    let _no_reader = storage.lock_shared(&record.unwrap_or_default().volume_id).await;
    let Some(name) = storage.csi.publication(slot).map(|one| one.unique_name()) else {
        return Ok(());
    };
    let _alone = storage.lock(&name).await;
    let Some(publication) = storage.csi.publication(slot) else {
        return Ok(());
    };
    let socket = || storage.csi.socket(&publication.driver);
    if publication.progress == Progress::Published || is_mounted(&publication.target).await? {
        undone(
            &publication,
            socket()?.unpublish(undo(&publication, &publication.target)).await,
        )?;
    }
    remove(&publication, &publication.target).await?;
    if let Some(path) = publication
        .staging
        .as_ref()
        .filter(|_| is_last(storage, slot, &publication))
    {
        storage.csi.state.locked().staged.remove(path);
        if publication.progress >= Progress::Staged || is_mounted(path).await? {
            undone(&publication, socket()?.unstage(undo(&publication, path)).await)?;
        }
        remove(&publication, path).await?;
    }
    let storage = Arc::clone(storage);
    let slot = slot.clone();
    blocking(move || {
        Use::remove(&storage.data_dir, &slot.0, &slot.1)?;
        storage.csi.update(|state| drop(state.publications.remove(&slot)));
        Ok(())
    })
    .await
}

/// True if no other publication depends on the staging path.
fn is_last(storage: &Storage, slot: &Slot, own: &Publication) -> bool {
    let state = storage.csi.state.locked();
    let mut others = state.publications.iter().filter(|(other, _)| *other != slot);
    !others.any(|(_, one)| one.staging == own.staging && one.progress >= Progress::Staged)
}

/// A call may have mounted the volume before it failed.
async fn is_mounted(path: &Path) -> Result<bool> {
    let path = path.to_owned();
    Ok(blocking(move || is_mount_point(&path)).await?)
}

fn undo(publication: &Publication, path: &Path) -> Teardown {
    Teardown {
        volume_id: publication.handle.clone(),
        path: path.display().to_string(),
    }
}

/// A volume that the driver does not know is given up, if nothing is mounted.
fn undone(publication: &Publication, answer: std::result::Result<(), CallError>) -> Result<()> {
    match answer {
        Err(error) if !error.is_not_found() => Err(publication.failed(error)),
        _ => Ok(()),
    }
}

async fn remove(publication: &Publication, path: &Path) -> Result<()> {
    let driver = publication.driver.clone();
    let path = path.to_owned();
    blocking(move || directory::remove(&path, &driver)).await
}
