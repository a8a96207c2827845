//! Files with secrets: mode 0600, replaced atomically, and sealed to the TPM if their data directory is.

use std::{fs, io, path::Path};

use crate::{TrustError, tpm};

/// Replaces a file atomically, with mode 0600: after a power cut it has either the old or the new content.
pub(crate) fn write_private(path: &Path, bytes: &[u8]) -> Result<(), TrustError> {
    tpm::write(path, bytes).map_err(|source| TrustError::File {
        path: path.to_owned(),
        source,
    })
}

/// Removes a file if it exists.
pub(crate) fn remove(path: &Path) -> Result<(), TrustError> {
    gone(fs::remove_file(path)).map_err(|source| TrustError::File {
        path: path.to_owned(),
        source,
    })
}

fn gone(removed: io::Result<()>) -> io::Result<()> {
    match removed {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        other => other,
    }
}

/// The file's bytes; `None` if the file does not exist.
pub(crate) fn read(path: &Path) -> Result<Option<Vec<u8>>, TrustError> {
    match tpm::read(path) {
        Ok(bytes) => Ok(Some(bytes)),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(source) => Err(TrustError::File {
            path: path.to_owned(),
            source,
        }),
    }
}

/// The file's text; `None` if the file does not exist.
pub(crate) fn read_text(path: &Path) -> Result<Option<String>, TrustError> {
    let text = |bytes| {
        String::from_utf8(bytes).map_err(|error| TrustError::File {
            path: path.to_owned(),
            source: io::Error::new(io::ErrorKind::InvalidData, error),
        })
    };
    read(path)?.map(text).transpose()
}

/// Creates a directory with mode 0700 if it does not exist.
pub(crate) fn make_private_directory(path: &Path) -> Result<(), TrustError> {
    use std::os::unix::fs::DirBuilderExt;
    fs::DirBuilder::new()
        .recursive(true)
        .mode(0o700)
        .create(path)
        .map_err(|source| TrustError::File {
            path: path.to_owned(),
            source,
        })
}
