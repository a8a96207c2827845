//! Measures volumes, and streams them from and into tar archives.

use std::{path::PathBuf, pin::pin, sync::Arc};

use futures::{Stream, TryStreamExt, stream};
use skep_api::{PersistentVolume, VolumeData};
use skep_proto::VolumeUsage;
use tokio::sync::{OwnedRwLockWriteGuard, mpsc};

use super::{
    Result, Storage, StorageError,
    archive::{self, Compression, Selection},
    backend::Backend,
    changes::{self, Listing},
    error::At,
    folder::{self, Scratch},
    id,
    manage::manage,
    mounts::Opened,
    pause, size_bytes,
};
use crate::{blocking::blocking, runtime::Container};

/// The form of a backup: a whole archive, a base, or its changes; see [`changes`].
#[derive(Debug)]
pub(crate) enum Form {
    Whole(Compression),
    /// The base, [`Piece::End`], and its listing.
    Base,
    /// The changes since the base with this listing.
    Changes(Listing),
}

/// A message of a transfer, which may have two files.
#[derive(Debug)]
pub(crate) enum Piece {
    Data(Vec<u8>),
    /// Of a file.
    End,
}

/// A volume that is being backed up. No container starts with it while this lives.
struct Reading<'a> {
    storage: &'a Storage,
    data: Opened,
    alone: OwnedRwLockWriteGuard<()>,
    writers: Vec<Container>,
    /// Copies are made beside this path.
    place: PathBuf,
    out: &'a mpsc::Sender<Piece>,
}

impl From<Vec<u8>> for Piece {
    fn from(data: Vec<u8>) -> Self {
        Self::Data(data)
    }
}

pub(crate) async fn usage(storage: &Storage, volume: &PersistentVolume) -> Result<VolumeUsage> {
    if volume.external().is_some() {
        return super::csi::usage(storage, volume).await;
    }
    let backend = Backend::of(&storage.data_dir, volume)?;
    // Mounting must not coincide with another mount of a loop file, or with its expansion.
    let alone = storage.lock(id(volume)).await;
    blocking(move || {
        let data = backend.open()?;
        drop(alone);
        Ok(VolumeUsage {
            used_bytes: folder::used_bytes(&data.path)?,
            free_bytes: folder::free_bytes(&data.path)?,
            needs_pod: false,
        })
    })
    .await
}

/// The files of a volume in use are copied first, so that its pods are paused for the disk's time, not the network's.
pub(crate) async fn back_up(
    storage: &Arc<Storage>,
    volume: &PersistentVolume,
    form: Form,
    out: &mpsc::Sender<Piece>,
) -> Result<()> {
    let backend = Backend::of(&storage.data_dir, volume)?;
    let alone = storage.lock(id(volume)).await;
    let backup = storage.lock_of(&backup_lock(id(volume))).try_write_owned();
    let _backup =
        backup.map_err(|_| StorageError::NotNow("another backup of this volume is under way".to_owned()))?;
    let place = match &backend {
        Backend::Folder(folder) if folder.is_local() => folder.place()?.path.clone(),
        _ => storage.data_dir.join(super::FOLDER).join(id(volume)),
    };
    let reading = Reading {
        storage,
        data: blocking(move || backend.open()).await?,
        alone,
        writers: pause::writers(storage, id(volume)).await?,
        place,
        out,
    };
    match form {
        Form::Whole(compression) => reading.whole(compression).await,
        Form::Base => reading.base(id(volume)).await,
        Form::Changes(listing) => reading.changes(listing).await,
    }
}

pub(super) fn backup_lock(id: &str) -> String {
    format!("{id}/backup")
}

/// Breaks off the reading of a base, which may take hours while pods wait for the volume on another node. True once none is read.
pub(super) fn end_base(storage: &Storage, id: &str) -> bool {
    storage.handovers.send_replace(id.to_owned());
    storage.lock_of(&base_lock(id)).try_write().is_ok()
}

fn base_lock(id: &str) -> String {
    format!("{id}/base")
}

/// Provisions the volume from an archive, or from a base and its changes: whole, or not at all.
pub(crate) async fn restore(
    storage: &Arc<Storage>,
    volume: &PersistentVolume,
    files: impl Stream<Item = Result<Piece>>,
    has_changes: bool,
) -> Result<()> {
    let Backend::Folder(folder) = Backend::of(&storage.data_dir, volume)? else {
        return Err(StorageError::NotWithDocker("a restore"));
    };
    let alone = storage.lock(id(volume)).await;
    let (bytes, is_new) = (size_bytes(volume), volume.status.data == VolumeData::Pending);
    let draft = blocking(move || {
        if !is_new || folder.exists()? {
            return Err(StorageError::NotNow("the volume has data already".to_owned()));
        }
        folder.draft(bytes)
    })
    .await?;
    let mut files = pin!(files);
    let data = &draft.data.path;
    let filled = async {
        if !has_changes {
            return archive::unpack(data, file(&mut files)).await;
        }
        archive::unpack_live(data, file(&mut files)).await?;
        changes::apply(data, file(&mut files)).await
    }
    .await;
    blocking(move || filled.and_then(|()| draft.commit())).await?;
    drop(alone);
    manage(storage, volume).await;
    Ok(())
}

/// The next file of a transfer.
fn file(pieces: impl Stream<Item = Result<Piece>> + Unpin) -> impl Stream<Item = Result<Vec<u8>>> {
    stream::try_unfold(pieces, |mut pieces| async {
        match pieces.try_next().await?.ok_or(StorageError::BrokenOff)? {
            Piece::Data(chunk) => Ok(Some((chunk, pieces))),
            Piece::End => Ok(None),
        }
    })
}

impl Reading<'_> {
    async fn whole(self, compression: Compression) -> Result<()> {
        let (all, out) = (Selection::All(compression), self.out);
        if self.writers.is_empty() {
            return archive::pack(&self.data.path, all, out).await;
        }
        let scratch = self.scratch().await?;
        let sent = async {
            pause::copy(
                self.storage,
                self.writers,
                &self.data.path,
                &scratch.path,
                out.closed(),
            )
            .await?;
            drop((self.data, self.alone));
            archive::pack(&scratch.path, all, out).await
        }
        .await;
        blocking(move || drop(scratch)).await;
        sent
    }

    async fn base(self, id: &str) -> Result<()> {
        let (data, out) = (self.data.path.clone(), self.out);
        let list = blocking(move || Listing::of(&data));
        let before = if self.writers.is_empty() {
            list.await?
        } else {
            pause::during(self.storage, self.writers, out.closed(), list).await?
        };
        let mut handovers = self.storage.handovers.subscribe();
        let reading = self.storage.lock(&base_lock(id)).await;
        drop(self.alone);
        let (flushed, listed) = (self.data.path.clone(), self.data.path.clone());
        let read = async {
            blocking(move || Listing::flush(&flushed)).await?;
            archive::pack(&self.data.path, Selection::Live, out).await?;
            blocking(move || before.confirm(&listed)).await
        };
        let handed_over = async { while handovers.changed().await.is_ok() && *handovers.borrow() != id {} };
        let listing = tokio::select! {
            listing = read => listing?.to_bytes(),
            () = handed_over => return Err(StorageError::NotNow("the volume has gone to its other node meanwhile".to_owned())),
        };
        drop((self.data, reading));
        out.send(Piece::End).await.map_err(|_| StorageError::BrokenOff)?;
        archive::send(&listing[..], &self.place, out).await
    }

    async fn changes(self, listing: Listing) -> Result<()> {
        let (data, out) = (self.data.path.clone(), self.out);
        let compare = blocking({
            let data = data.clone();
            move || listing.unchanged(&data)
        });
        if self.writers.is_empty() {
            let unchanged = compare.await?;
            archive::send(unchanged.head(), &data, out).await?;
            return archive::pack(&data, Selection::Changed(&unchanged), out).await;
        }
        let scratch = self.scratch().await?;
        let copy = scratch.path.join("changes.tar");
        let copied = async {
            let unchanged = compare.await?;
            folder::check_room(&scratch.path, unchanged.other_bytes)?;
            archive::pack_to(&data, Selection::Changed(&unchanged), &copy).await?;
            Ok(unchanged)
        };
        let sent = async {
            let unchanged = pause::during(self.storage, self.writers, out.closed(), copied).await?;
            drop((self.data, self.alone));
            archive::send(unchanged.head(), &data, out).await?;
            archive::send(tokio::fs::File::open(&copy).await.at("open", &copy)?, &copy, out).await
        }
        .await;
        blocking(move || drop(scratch)).await;
        sent
    }

    async fn scratch(&self) -> Result<Scratch> {
        let place = self.place.clone();
        blocking(move || Scratch::beside(&place, "backup")).await
    }
}
