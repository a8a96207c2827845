//! [`SnapshotCopy`]: the blobs of a source's snapshot on the server's disk. The account of a pull may not read the registry.

use std::{
    fs::{self, DirBuilder, Permissions},
    io::Write,
    os::unix::fs::{DirBuilderExt, MetadataExt, PermissionsExt, chown},
    path::PathBuf,
};

use futures::TryStreamExt;
use rustix::process::geteuid;
use skep_image_registry::{
    ByteStream, Digest, Error, Manifest, Reference, Result, Source, bytes_stream, fetch_manifest, media_type,
    verified,
};
use skep_sys::file::{Draft, Durability, Mode};

use crate::client_process::NOBODY;

/// The directory; dropping this deletes it.
pub(super) struct SnapshotCopy(pub PathBuf);

impl SnapshotCopy {
    /// Fetches the blobs that are missing.
    pub(super) async fn complete(&self, registry: &dyn Source, name: &str, digest: Digest) -> Result<()> {
        self.prepare().map_err(Error::disk(&self.0))?;
        let image = name
            .parse::<Reference>()
            .map_err(|error| Error::Invalid(error.to_string()))?;
        if !self.path(digest).exists() {
            self.write(
                digest,
                bytes_stream(fetch_manifest(registry, &image).await?.bytes),
            )
            .await?;
        }
        let manifest = Manifest::parse(fs::read(self.path(digest)).map_err(Error::disk(&self.0))?)?;
        if manifest.artifact_type.as_deref() != Some(media_type::SNAPSHOT) {
            return Err(Error::Invalid(format!("{name} is no snapshot")));
        }
        for blob in manifest.blobs() {
            if !self.path(blob.digest).exists() {
                let content = registry.blob(&image, blob, 0).await?;
                self.write(blob.digest, verified(content, blob)).await?;
            }
        }
        Ok(())
    }

    /// The parent is open to all. Only the processes of pulls may read the directory.
    fn prepare(&self) -> std::io::Result<()> {
        DirBuilder::new().recursive(true).mode(0o700).create(&self.0)?;
        let found = fs::symlink_metadata(&self.0)?;
        if !found.is_dir() || found.uid() != geteuid().as_raw() {
            return Err(std::io::Error::other("it is another user's: delete it"));
        }
        if geteuid().is_root() && found.mode() & 0o777 != 0o750 {
            chown(&self.0, None, Some(NOBODY))?;
            fs::set_permissions(&self.0, Permissions::from_mode(0o750))?;
        }
        Ok(())
    }

    async fn write(&self, digest: Digest, mut content: ByteStream) -> Result<()> {
        let path = self.path(digest);
        let mut draft = Draft::unique(&path, Mode::Exact(0o644)).map_err(Error::disk(&path))?;
        while let Some(bytes) = content.try_next().await? {
            draft.write_all(&bytes).map_err(Error::disk(&path))?;
        }
        let commit = move || {
            draft
                .commit(&path, Durability::Synced)
                .map_err(Error::disk(&path))
        };
        let committed = tokio::task::spawn_blocking(commit).await;
        committed.map_err(|error| Error::Disk(error.to_string()))?
    }

    fn path(&self, digest: Digest) -> PathBuf {
        self.0.join(digest.hex())
    }
}

impl Drop for SnapshotCopy {
    fn drop(&mut self) {
        fs::remove_dir_all(&self.0).ok();
    }
}
