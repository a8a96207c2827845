//! The directories of servers, and their copies: what remains on a disk after a crash.

use std::{
    fs, io,
    path::{Path, PathBuf},
};

use tempfile::TempDir;

/// A directory in memory if possible: these tests are not about disks.
pub fn fast_directory() -> TempDir {
    TempDir::new_in("/dev/shm").unwrap_or_else(|_| tempfile::tempdir().unwrap())
}

/// Copies a directory with its content, except for sockets.
///
/// # Panics
/// If a file cannot be copied or disappears: then a thread of a crashed server is still running.
pub fn copy(from: &Path, to: &Path) {
    copy_all(from, to).unwrap_or_else(|(path, error)| panic!("{} cannot be copied: {error}", path.display()));
}

fn copy_all(from: &Path, to: &Path) -> Result<(), (PathBuf, io::Error)> {
    let at = |path: &Path| {
        let path = path.to_owned();
        move |error| (path, error)
    };
    fs::create_dir_all(to).map_err(at(to))?;
    for entry in fs::read_dir(from).map_err(at(from))? {
        let entry = entry.map_err(at(from))?;
        let path = entry.path();
        let to = to.join(entry.file_name());
        let kind = entry.file_type().map_err(at(&path))?;
        if kind.is_dir() {
            copy_all(&path, &to)?;
        } else if kind.is_file() {
            fs::copy(&path, to).map_err(at(&path))?;
        }
    }
    Ok(())
}
