//! Private temporary directories for processes and uploads.

use std::{
    fs::{self, DirBuilder},
    io,
    os::unix::fs::DirBuilderExt,
    path::PathBuf,
    time::Duration,
};

use crate::{client_process::scratch_root, failure::Failure, stamp::uid};

const PREFIX: &str = "skep-dashboard-";

/// No process or upload lasts this long.
const ABANDONED_AFTER: Duration = Duration::from_hours(13);

/// A directory that is deleted when this is dropped.
pub(in crate::dashboard) struct Scratch(pub PathBuf);

impl Scratch {
    pub(in crate::dashboard) fn create() -> Result<Self, Failure> {
        let path = scratch_root().join(format!("{PREFIX}{}", uid()));
        DirBuilder::new().mode(0o700).create(&path).map_err(unusable)?;
        Ok(Self(path))
    }
}

impl Drop for Scratch {
    fn drop(&mut self) {
        fs::remove_dir_all(&self.0).ok();
    }
}

/// Deletes the directories that a killed server has left.
pub(in crate::dashboard) fn sweep() {
    let entries = fs::read_dir(scratch_root()).into_iter().flatten().flatten();
    for entry in entries.filter(|entry| entry.file_name().to_string_lossy().starts_with(PREFIX)) {
        let modified = entry.metadata().and_then(|metadata| metadata.modified());
        if modified.is_ok_and(|time| time.elapsed().is_ok_and(|age| age > ABANDONED_AFTER)) {
            fs::remove_dir_all(entry.path()).ok();
        }
    }
}

pub(in crate::dashboard) fn unusable(error: impl Into<io::Error>) -> Failure {
    let root = scratch_root();
    Failure::Internal(format!(
        "the server cannot write to {}: {}: start it with another TMPDIR",
        root.display(),
        error.into()
    ))
}
