//! Errors of sources and sinks.

use std::{io, path::Path};

/// The result of an operation on images.
pub type Result<T, E = Error> = std::result::Result<T, E>;

/// Why an image could not be read or written. The text is a complete message that names the image, registry or file.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// The source answered that it has no such name, manifest or blob.
    #[error("{0}")]
    NotFound(String),
    /// Credentials are missing, wrong or insufficient.
    #[error("{0}")]
    Denied(String),
    /// No connection, a timeout or a cut transfer; a retry may succeed.
    #[error("{0}")]
    Unavailable(String),
    /// Malformed, unsupported or above a limit.
    #[error("{0}")]
    Invalid(String),
    /// The content does not match its digest or size.
    #[error("{0}")]
    Corrupt(String),
    /// A local file cannot be read or written.
    #[error("{0}")]
    Disk(String),
}

impl Error {
    /// For `map_err` on an operation on this file.
    pub fn disk(path: &Path) -> impl Fn(io::Error) -> Self + '_ {
        move |error| Self::Disk(format!("{}: {error}", path.display()))
    }

    /// Turns [`Error::NotFound`] into `None`.
    pub fn optional<T>(result: Result<T>) -> Result<Option<T>> {
        match result {
            Err(Self::NotFound(_)) => Ok(None),
            other => other.map(Some),
        }
    }
}
