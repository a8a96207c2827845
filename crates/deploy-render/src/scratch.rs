//! Temporary directories for files that may hold passwords.

use std::{
    fs::{self, Permissions},
    os::unix::fs::{MetadataExt, PermissionsExt},
    path::Path,
    time::Duration,
};

use anyhow::Context as _;
use tempfile::TempDir;

const MEMORY: &str = "/dev/shm";
const PREFIX: &str = "skep-private-";

/// Longer than any pull.
const ABANDONED_AFTER: Duration = Duration::from_hours(4);

/// Only this user can read it. Its path is canonical.
///
/// # Errors
/// If it cannot be created.
pub fn private_directory() -> anyhow::Result<TempDir> {
    create_in(&tempfile::env::temp_dir())
}

/// In memory, if the machine allows that. Also removes those that killed processes have left there.
pub(crate) fn directory_in_memory() -> anyhow::Result<TempDir> {
    let Ok(directory) = create_in(Path::new(MEMORY)) else {
        return private_directory();
    };
    let user = fs::metadata(&directory)?.uid();
    for entry in fs::read_dir(MEMORY).into_iter().flatten().flatten() {
        let own = entry.metadata().ok().filter(|found| found.uid() == user);
        let age = own.and_then(|found| found.modified().ok()?.elapsed().ok());
        if age > Some(ABANDONED_AFTER) && entry.file_name().to_string_lossy().starts_with(PREFIX) {
            fs::remove_dir_all(entry.path()).ok();
        }
    }
    Ok(directory)
}

fn create_in(parent: &Path) -> anyhow::Result<TempDir> {
    let mut builder = tempfile::Builder::new();
    builder.prefix(PREFIX).permissions(Permissions::from_mode(0o700));
    let created = parent
        .canonicalize()
        .and_then(|parent| builder.tempdir_in(parent));
    created.with_context(|| format!("cannot create a temporary directory in {}", parent.display()))
}
