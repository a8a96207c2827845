//! Content-addressed blobs in a directory. Manifests are blobs too.
//!
//! `blobs/sha256/HEX` is verified and synced, `partial/HEX` is the start of a blob, and `names.json` maps names to digests.

mod names;
mod sweep;
mod write;

use std::{
    collections::{BTreeMap, BTreeSet},
    fs::{self, File},
    io,
    path::{Path, PathBuf},
    sync::{Arc, Mutex, Weak},
    time::SystemTime,
};

use async_trait::async_trait;
use futures::{StreamExt, TryStreamExt};

pub use self::sweep::{Sweep, SweepOutcome};
use crate::{
    BlobState, ByteStream, Descriptor, Digest, Error, MANIFEST_BYTES_MAX, Manifest, Reference, Result, Sink,
    Source, file_stream,
    stream::{blocking, collect},
    verified,
};

const BLOBS: &str = "blobs/sha256";
const PARTIAL: &str = "partial";

/// A directory of blobs, created by the first write. Clones share their locks; one process uses a directory at a time.
#[derive(Clone, Debug)]
pub struct Store {
    root: Arc<Path>,
    writers: Arc<Mutex<BTreeMap<Digest, Weak<tokio::sync::Mutex<()>>>>>,
    naming: Arc<Mutex<()>>,
}

/// A file of the store.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StoredBlob {
    /// The digest of the complete blob.
    pub digest: Digest,
    /// Bytes on disk.
    pub size: u64,
    /// When it was last written, or passed to [`Store::touch`].
    pub used: SystemTime,
}

impl Store {
    /// Does not access the disk.
    pub fn new(root: impl Into<PathBuf>) -> Self {
        Self {
            root: root.into().into(),
            writers: Arc::default(),
            naming: Arc::default(),
        }
    }

    /// The directory, which may not exist yet.
    pub fn root(&self) -> &Path {
        &self.root
    }

    /// The file of a complete blob, for reading.
    pub fn path(&self, digest: Digest) -> PathBuf {
        self.root.join(BLOBS).join(digest.hex())
    }

    /// The file of an incomplete blob. It grows during [`Store::write`], and is then renamed.
    pub fn partial_path(&self, digest: Digest) -> PathBuf {
        self.root.join(PARTIAL).join(digest.hex())
    }

    /// The size of a complete blob; `None` if the store lacks it.
    pub fn size(&self, digest: Digest) -> Option<u64> {
        fs::metadata(self.path(digest)).ok().map(|file| file.len())
    }

    /// True if the manifest's config and layers are all stored.
    pub fn has_blobs(&self, manifest: &Manifest) -> bool {
        manifest
            .blobs()
            .all(|blob| self.size(blob.digest) == Some(blob.size))
    }

    /// Where a transfer of this blob resumes.
    pub fn state(&self, blob: &Descriptor) -> BlobState {
        if self.size(blob.digest) == Some(blob.size) {
            return BlobState::Complete;
        }
        let partial = fs::metadata(self.partial_path(blob.digest)).map_or(0, |file| file.len());
        // Registries refuse an empty range.
        BlobState::Partial(partial.min(blob.size.saturating_sub(1)))
    }

    /// Reads a blob. From offset 0 it is verified, and removed if it is damaged, so that it is fetched again.
    pub fn read(&self, digest: Digest, offset: u64) -> Result<ByteStream> {
        let (content, size) = self.open_blob(digest, offset)?;
        if offset > 0 {
            return Ok(content);
        }
        let path = self.path(digest);
        let discard = move |error: &Error| {
            if matches!(error, Error::Corrupt(_)) && fs::remove_file(&path).is_ok() {
                tracing::warn!(path = %path.display(), "removed a damaged blob");
            }
        };
        Ok(verified(content, &Descriptor::new("", digest, size))
            .inspect_err(discard)
            .boxed())
    }

    /// Reads a blob for a receiver that checks its digest.
    pub fn read_unverified(&self, digest: Digest, offset: u64) -> Result<ByteStream> {
        Ok(self.open_blob(digest, offset)?.0)
    }

    /// The content from `offset` on, and the whole size. Both are of the open file, which a removal does not affect.
    fn open_blob(&self, digest: Digest, offset: u64) -> Result<(ByteStream, u64)> {
        let path = self.path(digest);
        let file = File::open(&path).map_err(|error| match error.kind() {
            io::ErrorKind::NotFound => Error::NotFound(format!("{digest} is not stored here")),
            _ => Error::disk(&path)(error),
        })?;
        let size = file.metadata().map_err(Error::disk(&path))?.len();
        Ok((
            file_stream(Arc::new(file), offset, size.saturating_sub(offset)),
            size,
        ))
    }

    /// Checks a blob, and removes it if it is damaged.
    pub async fn verify(&self, digest: Digest) -> Result<()> {
        let mut content = self.read(digest, 0)?;
        while content.try_next().await?.is_some() {}
        Ok(())
    }

    /// Reads and verifies a manifest.
    pub async fn read_manifest(&self, digest: Digest) -> Result<Manifest> {
        Manifest::parse(collect(self.read(digest, 0)?, MANIFEST_BYTES_MAX, "the manifest").await?)
    }

    /// The digests of these manifests and of all that they refer to, as far as the manifests are stored.
    pub async fn reachable(&self, mut manifests: Vec<Digest>) -> Result<BTreeSet<Digest>> {
        let mut visited = BTreeSet::new();
        let mut blobs = BTreeSet::new();
        while let Some(digest) = manifests.pop() {
            if visited.insert(digest)
                && let Some(manifest) = Error::optional(self.read_manifest(digest).await)?
            {
                blobs.extend(manifest.blobs().map(|blob| blob.digest));
                manifests.extend(manifest.manifests.iter().map(|entry| entry.digest));
            }
        }
        blobs.append(&mut visited);
        Ok(blobs)
    }

    /// The complete blobs. Files with other names are not the store's.
    pub fn blobs(&self) -> Result<Vec<StoredBlob>> {
        self.list(BLOBS)
    }

    /// The incomplete blobs.
    pub fn partials(&self) -> Result<Vec<StoredBlob>> {
        self.list(PARTIAL)
    }

    /// Marks a blob as recently used, which delays its collection.
    pub fn touch(&self, digest: Digest) {
        // A missing blob is reported by the read that follows.
        let _ = File::open(self.path(digest)).and_then(|file| file.set_modified(SystemTime::now()));
    }

    /// Removes a blob, complete or not. Open readers continue.
    pub fn remove(&self, digest: Digest) -> Result<()> {
        for path in [self.path(digest), self.partial_path(digest)] {
            if_exists(fs::remove_file(&path)).map_err(Error::disk(&path))?;
        }
        Ok(())
    }

    fn list(&self, directory: &str) -> Result<Vec<StoredBlob>> {
        let directory = self.root.join(directory);
        let entries = if_exists(fs::read_dir(&directory)).map_err(Error::disk(&directory))?;
        let describe = |entry: fs::DirEntry| {
            let file = entry.metadata().ok()?;
            Some(StoredBlob {
                digest: Digest::from_hex(entry.file_name().to_str()?).ok()?,
                size: file.len(),
                used: file.modified().ok()?,
            })
        };
        Ok(entries
            .into_iter()
            .flatten()
            .flatten()
            .filter_map(describe)
            .collect())
    }
}

#[async_trait]
impl Source for Store {
    async fn manifest(&self, image: &Reference) -> Result<Manifest> {
        let digest = match image.digest() {
            Some(digest) => Some(digest),
            None => self.names()?.remove(image),
        };
        self.read_manifest(
            digest.ok_or_else(|| Error::NotFound(format!("{} is not stored here", image.familiar())))?,
        )
        .await
    }

    async fn blob(&self, _: &Reference, blob: &Descriptor, offset: u64) -> Result<ByteStream> {
        self.read(blob.digest, offset)
    }
}

#[async_trait]
impl Sink for Store {
    async fn blob_state(&self, _: &Reference, blob: &Descriptor) -> Result<BlobState> {
        self.touch(blob.digest);
        Ok(self.state(blob))
    }

    async fn put_blob(
        &self,
        _: &Reference,
        blob: &Descriptor,
        offset: u64,
        content: ByteStream,
    ) -> Result<()> {
        self.write(blob, offset, content).await
    }

    async fn put_name(&self, name: &Reference, manifest: &Manifest) -> Result<()> {
        let store = self.clone();
        let name = name.key();
        let digest = manifest.digest;
        blocking(move || {
            store.update_names(|names| {
                names.insert(name, digest);
            })
        })
        .await
    }
}

fn if_exists<T>(result: io::Result<T>) -> io::Result<Option<T>> {
    match result {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        other => other.map(Some),
    }
}
