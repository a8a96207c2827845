//! The directory `OUTPUT.parts`, where blobs wait for the tar file. It survives an interruption, so downloads resume.

use std::{
    fs::{self, DirBuilder, File},
    io::{self, Read},
    os::unix::fs::DirBuilderExt,
    path::{Path, PathBuf},
};

use skep_image_registry::{Descriptor, Digest, Error, Result, Store, media_type};
use skep_sys::file::{Durability, rename};

use crate::{blocking, gzip, hashing::Hashing};

/// Also marks the directory as one that may be removed.
const LOCK: &str = "skep-bundle.lock";

/// Blobs that a run computes. No later run reads them, so they are not synced, and mostly never reach the disk.
const COMPUTED: &str = "computed";

pub(super) struct Staging {
    /// Downloaded blobs.
    pub(super) store: Store,
    _lock: File,
}

impl Staging {
    pub(super) fn open(output: &Path) -> Result<Self> {
        let directory = output.with_added_extension("parts");
        if !directory.join(LOCK).exists() {
            DirBuilder::new()
                .mode(0o700)
                .create(&directory)
                .map_err(Error::disk(&directory))?;
        }
        let lock = File::create(directory.join(LOCK)).map_err(Error::disk(&directory))?;
        if let Err(fs::TryLockError::WouldBlock) = lock.try_lock() {
            return Err(Error::Disk(format!(
                "another process is writing {}",
                output.display()
            )));
        }
        let staging = Self {
            store: Store::new(directory),
            _lock: lock,
        };
        let computed = staging.computed();
        if computed.exists() {
            fs::remove_dir_all(&computed).map_err(Error::disk(&computed))?;
        }
        fs::create_dir(&computed).map_err(Error::disk(&computed))?;
        Ok(staging)
    }

    /// True for the output of [`Staging::write`].
    pub(super) fn has_computed(&self, digest: Digest) -> bool {
        self.computed().join(digest.hex()).exists()
    }

    /// The file of a computed or downloaded blob.
    pub(super) fn path(&self, digest: Digest) -> PathBuf {
        if self.has_computed(digest) {
            self.computed().join(digest.hex())
        } else {
            self.store.path(digest)
        }
    }

    /// The file that is being written.
    pub(super) fn scratch(&self) -> PathBuf {
        self.store.root().join("scratch")
    }

    /// Stores the output of a blocking function as a blob.
    pub(super) async fn write<T: Send + 'static>(
        &mut self,
        produce: impl FnOnce(&mut Hashing<File>) -> io::Result<T> + Send + 'static,
    ) -> Result<(Descriptor, T)> {
        let path = self.scratch();
        let (blob, result) = blocking(move || {
            let mut output = Hashing::new(File::create(&path).map_err(Error::disk(&path))?);
            let result =
                produce(&mut output).map_err(|error| error.downcast().unwrap_or_else(Error::disk(&path)))?;
            Ok((
                Descriptor::new(media_type::OCTETS, output.digest(), output.size),
                result,
            ))
        })
        .await?;
        let path = self.computed().join(blob.digest.hex());
        rename(self.scratch(), &path, Durability::Cached).map_err(Error::disk(&path))?;
        Ok((blob, result))
    }

    pub(super) async fn compress(&mut self, input: impl Read + Send + 'static) -> Result<Descriptor> {
        let (blob, ()) = self.write(|output| gzip::compress(input, output)).await?;
        Ok(Descriptor::new(media_type::LAYER_GZIP, blob.digest, blob.size))
    }

    pub(super) fn remove(self) -> Result<()> {
        let directory = self.store.root().to_owned();
        // On NFS and FUSE, an open file keeps its directory from being removed.
        drop(self);
        fs::remove_dir_all(&directory).map_err(Error::disk(&directory))
    }

    fn computed(&self) -> PathBuf {
        self.store.root().join(COMPUTED)
    }
}

impl Drop for Staging {
    /// No later run resumes these files, which may have filled the disk.
    fn drop(&mut self) {
        let _ = fs::remove_file(self.scratch());
        let _ = fs::remove_dir_all(self.computed());
    }
}
