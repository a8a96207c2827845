//! The steps that provisioning and restoring share to populate a new volume.

use std::{fs, path::PathBuf};

use skep_agent_runtime::blocking::blocking;
use skep_api::{PersistentVolume, well_known::FROM_BACKUP};
use skep_sys::Locked;

use super::{
    Result, Storage, StorageError,
    directory::{Directory, Draft},
    id, size_bytes,
};

pub(super) async fn draft(
    storage: &Storage,
    volume: &PersistentVolume,
    directory: &Directory,
) -> Result<Draft> {
    let layout = storage
        .layouts
        .locked()
        .get(id(volume))
        .copied()
        .unwrap_or_default();
    let bytes = size_bytes(volume);
    let directory = directory.clone();
    blocking(move || directory.draft(bytes, layout)).await
}

/// Commits the draft if it was `filled`; otherwise discards it, and notes the layout that could make the files fit.
pub(super) async fn commit(
    storage: &Storage,
    volume: &PersistentVolume,
    directory: &Directory,
    draft: Draft,
    mut filled: Result<()>,
) -> Result<()> {
    let layout = storage.layouts.locked().remove(id(volume)).unwrap_or_default();
    if filled.is_err()
        && directory.is_loop()
        && let Some(next) = layout.after_failure(&draft.data.path)
    {
        storage.layouts.locked().insert(id(volume).to_owned(), next);
        filled = Err(StorageError::NextLayout);
    }
    blocking(move || filled.and_then(|()| draft.commit())).await
}

/// True while a new Docker volume waits for its backup. Its existence in the engine does not prove that it is filled.
pub(super) fn is_awaited(storage: &Storage, volume: &PersistentVolume) -> bool {
    volume.metadata.annotations.contains_key(FROM_BACKUP) && !mark(storage, volume).exists()
}

/// Called once the volume's status records that it is filled.
pub(super) fn remove_mark(storage: &Storage, volume: &PersistentVolume) {
    // Most volumes have none.
    drop(fs::remove_file(mark(storage, volume)));
}

pub(super) fn mark(storage: &Storage, volume: &PersistentVolume) -> PathBuf {
    storage
        .data_dir
        .join(format!("node.filled-{}", volume.metadata.uid))
}
