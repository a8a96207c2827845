//! File access at offsets, off the async threads.

use std::{
    fs::{self, DirBuilder, File},
    io,
    os::unix::fs::{DirBuilderExt, FileExt},
    path::Path,
    sync::Arc,
};

use bytes::Bytes;
use skep_image_registry::{Error, Result};

/// The space left on the file system of a path, which need not exist yet.
pub fn free_bytes(path: &Path) -> u64 {
    let mut directories = path.ancestors().chain([Path::new(".")]);
    let stats = directories.find_map(|directory| nix::sys::statvfs::statvfs(directory).ok());
    stats.map_or(0, |stats| {
        stats.blocks_available().saturating_mul(stats.fragment_size())
    })
}

pub(super) fn require_free_space(path: &Path, bytes: u64) -> Result<()> {
    let free = free_bytes(path);
    if free >= bytes {
        return Ok(());
    }
    let path = path.display();
    let needed = bytes.div_ceil(1_000_000);
    let free = free / 1_000_000;
    Err(Error::Disk(format!(
        "{path}: {needed} MB are needed, {free} MB are free: make room, or run `skep image prune`"
    )))
}

/// 0 for a missing file.
pub(super) fn length(path: &Path) -> u64 {
    fs::metadata(path).map_or(0, |file| file.len())
}

pub(super) fn open_for_writing(path: &Path) -> io::Result<File> {
    DirBuilder::new()
        .recursive(true)
        .mode(0o700)
        .create(path.parent().unwrap_or(path))?;
    File::options()
        .write(true)
        .create(true)
        .truncate(false)
        .open(path)
}

/// Removes the file if the write fails, so that it does not keep the disk full.
pub(super) async fn write_at(path: &Path, offset: u64, data: Bytes) -> Result<()> {
    let owned = path.to_owned();
    let written = blocking(move || open_for_writing(&owned)?.write_all_at(&data, offset)).await;
    written.inspect_err(|_| discard(path)).map_err(Error::disk(path))
}

pub(super) async fn read_at(file: Arc<File>, offset: u64, length: u32) -> io::Result<Vec<u8>> {
    let mut data = vec![0; length as usize];
    blocking(move || file.read_exact_at(&mut data, offset).map(|()| data)).await
}

/// Removes a partial file; if that fails, the store's collection does.
pub(super) fn discard(path: &Path) {
    drop(fs::remove_file(path));
}

pub(super) async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> io::Result<T> + Send + 'static,
) -> io::Result<T> {
    tokio::task::spawn_blocking(work).await?
}
