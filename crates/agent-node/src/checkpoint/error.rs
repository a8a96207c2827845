//! Errors of the checkpoint.

use std::{
    io::{self, ErrorKind},
    path::PathBuf,
};

/// Why a checkpoint cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum CheckpointError {
    /// A file operation has failed.
    #[error("cannot use {path}")]
    File {
        /// The file or directory.
        path: PathBuf,
        /// The cause.
        #[source]
        source: io::Error,
    },
    /// The node's key is unusable.
    #[error("its key cannot be used")]
    Key(#[source] skep_pki::SealError),
    /// An error of sled.
    #[error("the store failed")]
    Store(#[source] sled::Error),
    /// sled still holds its lock; a retry will succeed.
    #[error("the store is still being closed")]
    Busy,
    /// With the free bytes.
    #[error("the disk has {0} bytes left: free some space")]
    DiskFull(u64),
}

impl From<sled::Error> for CheckpointError {
    fn from(error: sled::Error) -> Self {
        match &error {
            // sled releases its file a moment after it was dropped, and has no specific error for that.
            sled::Error::Io(io) if io.to_string().contains("could not acquire lock") => Self::Busy,
            _ => Self::Store(error),
        }
    }
}

impl CheckpointError {
    pub(super) fn file(path: &std::path::Path) -> impl FnOnce(io::Error) -> Self {
        let path = path.to_owned();
        move |source| Self::File { path, source }
    }
}

/// True if another attempt would fail in the same way.
pub(super) fn is_damage(error: &CheckpointError) -> bool {
    match error {
        CheckpointError::Store(sled::Error::Io(error)) => {
            matches!(error.kind(), ErrorKind::UnexpectedEof | ErrorKind::InvalidData)
        }
        CheckpointError::Store(_) => true,
        _ => false,
    }
}
