//! Follows the changes of the token file.

use std::{
    fs,
    os::unix::fs::MetadataExt,
    path::{Path, PathBuf},
    sync::{Arc, Mutex},
};

use skep_access::{TokenFile, TokenFileError, User};
use skep_sys::Locked;

const FILE_BYTES_MAX: u64 = 4 << 20;

/// Inode, size and time of the last change.
type Version = (u64, u64, i64, i64);

pub(super) struct WatchedTokenFile {
    path: PathBuf,
    loaded: Mutex<(Option<Version>, TokenFile)>,
}

impl WatchedTokenFile {
    pub(super) fn open(path: PathBuf) -> Result<Self, String> {
        let loaded = Mutex::new((version(&path), read(&path)?));
        Ok(Self { path, loaded })
    }

    /// The user of a token. A file that has become invalid admits nobody: the edit may have been meant to remove a user.
    pub(super) fn user(&self, fingerprint: &str) -> Option<Arc<User>> {
        let version = version(&self.path);
        let mut loaded = self.loaded.locked();
        if loaded.0 != version {
            let file = read(&self.path).inspect_err(|why| tracing::warn!(why, "no static token is accepted"));
            *loaded = (version, file.unwrap_or_default());
        }
        loaded.1.user(fingerprint).cloned()
    }
}

fn version(path: &Path) -> Option<Version> {
    let file = fs::metadata(path).ok()?;
    Some((file.ino(), file.len(), file.ctime(), file.ctime_nsec()))
}

fn read(path: &Path) -> Result<TokenFile, String> {
    let failed = |why: String| format!("--token-auth-file {}: {why}", path.display());
    if fs::metadata(path).is_ok_and(|file| !file.is_file() || file.len() > FILE_BYTES_MAX) {
        return Err(failed(format!(
            "must be a regular file of at most {} MiB",
            FILE_BYTES_MAX >> 20
        )));
    }
    let bytes = fs::read(path).map_err(|error| failed(error.to_string()))?;
    let text = skep_api::yaml::decode(&bytes).map_err(failed)?;
    text.parse()
        .map_err(|error: TokenFileError| failed(error.to_string()))
}
