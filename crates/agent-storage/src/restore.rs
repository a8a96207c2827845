//! Fills volumes and paths from tar archives: whole, or not at all.

use std::{
    path::{Path, PathBuf},
    sync::Arc,
};

use futures::{Stream, TryStreamExt, stream};
use skep_agent_node::spec::label;
use skep_agent_runtime::blocking::blocking;
use skep_api::{PersistentVolume, VolumeData};
use skep_observe_evidence::place::{Moment, Places};
use skep_proto::{ExistingFiles, VolumeContent};
use skep_sys::file::{Durability, Mode, replace};

use super::{
    Result, Source, Storage, StorageError,
    archive::{self, Piece},
    backend::{Backend, engine},
    changes,
    error::At,
    id,
    in_place::{self, Staging},
    manage::manage,
    mounts::Opened,
    populate::{commit, draft, is_awaited, mark},
    source::{docker_directory, resolve},
};

/// The messages of a client.
pub trait Pieces: Stream<Item = Result<Piece>> + Unpin {}

impl<S: Stream<Item = Result<Piece>> + Unpin> Pieces for S {}

/// The files that a client sends.
pub struct Upload<S> {
    /// The client's messages.
    pub pieces: S,
    /// True for a base and its changes; false for one archive.
    pub has_changes: bool,
    /// The treatment of files that are at the target already.
    pub existing: ExistingFiles,
}

/// Provisions a volume that waits for its data. Returns the new place of files that a Docker volume had.
pub async fn restore(
    storage: &Arc<Storage>,
    volume: &PersistentVolume,
    upload: Upload<impl Pieces>,
) -> Result<Option<PathBuf>> {
    let has_data = || StorageError::NotNow("the volume has data already".to_owned());
    let alone = storage.lock(id(volume)).await;
    let mut aside = None;
    match Backend::of(&storage.data_dir, volume)? {
        _ if volume.status.data != VolumeData::Pending => return Err(has_data()),
        Backend::Directory(directory) => {
            let location = directory.clone();
            if blocking(move || location.exists()).await? {
                return Err(has_data());
            }
            let draft = draft(storage, volume, &directory).await?;
            let filled = upload.unpack(&draft.data.path).await;
            commit(storage, volume, &directory, draft, filled).await?;
        }
        Backend::Docker(_) if is_awaited(storage, volume) => {
            aside = fill(storage, &Source::Volume(Box::new(volume.clone())), upload).await?;
            let mark = mark(storage, volume);
            blocking(move || replace(&mark, "", Mode::Umask, Durability::Synced).at("write", &mark)).await?;
        }
        _ => return Err(has_data()),
    }
    drop(alone);
    manage(storage, volume).await;
    Ok(aside)
}

/// Fills a path, or a volume that people manage. Returns the new place of the files that it had.
pub async fn restore_in_place(
    storage: &Storage,
    source: &Source,
    upload: Upload<impl Pieces>,
) -> Result<Option<PathBuf>> {
    let _alone = storage.lock(&source.id()).await;
    fill(storage, source, upload).await
}

async fn fill(storage: &Storage, source: &Source, upload: Upload<impl Pieces>) -> Result<Option<PathBuf>> {
    source.check_place(storage, Moment::Start).await?;
    let target = target(storage, source).await?;
    let path = target.path.clone();
    let existing = upload.existing;
    if existing == ExistingFiles::Keep && in_place::content(&path)? == VolumeContent::Files {
        return Ok(None);
    }
    let staging = blocking(move || Staging::begin(path)).await?;
    let unpacked = upload.unpack(&staging.data()).await;
    let writer = source.writers(storage).await?.pop();
    let writer = writer.map(|one| one.labels.get(label::POD_NAME).cloned().unwrap_or(one.id));
    let (places, path) = (Places::of_agent(&storage.data_dir), source.node_path(storage));
    blocking(move || {
        let aside = unpacked.and_then(|()| staging.commit(existing, writer))?;
        if let Some(path) = &path {
            places.accept(path).at("update the record of", path)?;
        }
        Ok(aside)
    })
    .await
}

/// The place of the files, which need not exist.
async fn target(storage: &Storage, source: &Source) -> Result<Opened> {
    let mut path = source.node_path(storage);
    if let Source::Volume(volume) = source
        && let Backend::Docker(own) = Backend::of(&storage.data_dir, volume)?
    {
        engine(storage)?.create_volume(&own).await?;
        path = Some(docker_directory(storage, &own.name).await?);
    }
    let Some(path) = path else {
        return source.open(storage).await;
    };
    match resolve(&path, &storage.data_dir) {
        Err(StorageError::Missing(_)) if !path.is_symlink() => Ok(Opened::plain(path)),
        resolved => resolved.map(Opened::plain),
    }
}

impl<S: Pieces> Upload<S> {
    async fn unpack(mut self, empty: &Path) -> Result<()> {
        if !self.has_changes {
            return archive::unpack(empty, file(&mut self.pieces)).await;
        }
        archive::unpack_live(empty, file(&mut self.pieces)).await?;
        changes::apply(empty, file(&mut self.pieces)).await
    }
}

/// The next file of a transfer.
fn file(pieces: impl Pieces) -> impl Stream<Item = Result<Vec<u8>>> {
    stream::try_unfold(pieces, |mut pieces| async {
        match pieces.try_next().await?.ok_or(StorageError::BrokenOff)? {
            Piece::Data(chunk) => Ok(Some((chunk, pieces))),
            Piece::End | Piece::Copied => Ok(None),
        }
    })
}
