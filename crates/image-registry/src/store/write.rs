//! Writes blobs: resumable, verified, and durable before they are visible.

use std::{
    fs::{self, DirBuilder, File},
    io,
    os::unix::fs::{DirBuilderExt, FileExt},
    path::Path,
    sync::{Arc, Weak},
};

use bytes::Bytes;
use futures::TryStreamExt;
use skep_sys::{
    Locked,
    file::{Durability, rename},
};
use tokio::sync::OwnedMutexGuard;

use super::Store;
use crate::{
    BlobState, ByteStream, Descriptor, Digest, Error, Hasher, Result, bytes_stream, file_stream,
    stream::{blocking, corrupt, cut},
};

/// A partial blob. It moves into each blocking write, so a cancelled transfer holds the lock until that write ends.
struct Writer {
    file: Arc<File>,
    hasher: Hasher,
    position: u64,
    _lock: OwnedMutexGuard<()>,
}

impl Store {
    /// Writes a blob from `offset` on. The bytes of a cut transfer stay for the next one; wrong content is dropped.
    pub async fn write(&self, blob: &Descriptor, offset: u64, content: ByteStream) -> Result<()> {
        let lock = self.lock(blob.digest).await;
        match self.state(blob) {
            BlobState::Complete => return Ok(()),
            BlobState::Partial(stored) if stored < offset => return Err(cut(blob.digest, stored, blob.size)),
            BlobState::Partial(_) => {}
        }
        let partial = self.partial_path(blob.digest);
        let path = self.path(blob.digest);
        let writer = Writer::open(&partial, offset, lock)
            .await?
            .append(&partial, blob.size, content)
            .await?;
        if writer.position < blob.size {
            return Err(cut(blob.digest, writer.position, blob.size));
        }
        if writer.position > blob.size || writer.hasher.finish() != blob.digest {
            fs::remove_file(&partial).map_err(Error::disk(&partial))?;
            return Err(corrupt(blob.digest));
        }
        blocking(move || {
            let _locked = writer;
            install(&partial, &path).map_err(Error::disk(&path))
        })
        .await
    }

    /// Stores content from memory.
    pub async fn put_bytes(&self, media_type: &str, content: impl Into<Bytes>) -> Result<Descriptor> {
        let content: Bytes = content.into();
        let blob = Descriptor::of(media_type, &content);
        self.write(&blob, 0, bytes_stream(content)).await?;
        Ok(blob)
    }

    /// Verifies a file on the store's file system, and moves it in. A file with another digest stays where it is.
    pub async fn adopt(&self, path: &Path, digest: Digest) -> Result<()> {
        let file = File::open(path).map_err(Error::disk(path))?;
        let from = path.to_owned();
        let to = self.path(digest);
        blocking(move || {
            if Hasher::of_file(file).map_err(Error::disk(&from))?.finish() != digest {
                return Err(corrupt(digest));
            }
            install(&from, &to).map_err(Error::disk(&to))
        })
        .await
    }

    /// Creates an empty partial blob, for content whose digest is not known yet.
    pub(crate) fn create_partial(&self, id: Digest) -> Result<File> {
        let path = self.partial_path(id);
        create_parent(&path)
            .and_then(|()| File::create_new(&path))
            .map_err(Error::disk(&path))
    }

    async fn lock(&self, digest: Digest) -> OwnedMutexGuard<()> {
        let lock = {
            let mut writers = self.writers.locked();
            writers.retain(|_, lock| lock.strong_count() > 0);
            let lock = writers.get(&digest).and_then(Weak::upgrade).unwrap_or_default();
            writers.insert(digest, Arc::downgrade(&lock));
            lock
        };
        lock.lock_owned().await
    }
}

impl Writer {
    async fn open(path: &Path, offset: u64, lock: OwnedMutexGuard<()>) -> Result<Self> {
        let open = |()| {
            File::options()
                .read(true)
                .write(true)
                .create(true)
                .truncate(false)
                .open(path)
        };
        let file = Arc::new(create_parent(path).and_then(open).map_err(Error::disk(path))?);
        file.set_len(offset).map_err(Error::disk(path))?;
        let hasher = Hasher::of(file_stream(Arc::clone(&file), 0, offset)).await?;
        Ok(Self {
            file,
            hasher,
            position: offset,
            _lock: lock,
        })
    }

    /// Stops at the end of the content, or once it exceeds `size`.
    async fn append(mut self, path: &Path, size: u64, mut content: ByteStream) -> Result<Self> {
        while self.position <= size
            && let Some(chunk) = content.try_next().await?
        {
            let path = path.to_owned();
            self = blocking(move || {
                if let Err(error) = self.file.write_all_at(&chunk, self.position) {
                    // A blob that does not fit must not keep the disk full.
                    let _ = fs::remove_file(&path);
                    return Err(Error::disk(&path)(error));
                }
                self.hasher.update(&chunk);
                self.position += chunk.len() as u64;
                Ok(self)
            })
            .await?;
        }
        Ok(self)
    }
}

/// Directories are private: images may be.
pub(super) fn create_parent(path: &Path) -> io::Result<()> {
    DirBuilder::new()
        .recursive(true)
        .mode(0o700)
        .create(path.parent().unwrap_or(path))
}

/// Renames a file durably.
pub(super) fn install(from: &Path, to: &Path) -> io::Result<()> {
    File::open(from)?.sync_all()?;
    create_parent(to)?;
    rename(from, to, Durability::Synced)
}
