//! Reads a secret from a file of this server.

use std::{
    fs::File,
    io::{self, Read},
    path::{Path, PathBuf},
};

use skep_api::validate::CONFIG_BYTES_MAX;

/// The content of a file below `directory`. With all symlinks resolved, it has to be in an allowed directory. Blocks.
pub(crate) fn read(allowed: &[PathBuf], directory: &Path, path: &str) -> io::Result<Vec<u8>> {
    // Before any access, or errors would reveal which files exist elsewhere.
    if !allowed.iter().any(|root| directory.starts_with(root)) {
        return Err(io::Error::other(format!(
            "the directory is not allowed: start every server with --secret-directory {}",
            directory.display()
        )));
    }
    let file = directory.join(path).canonicalize()?;
    if !allowed
        .iter()
        .any(|root| root.canonicalize().is_ok_and(|root| file.starts_with(root)))
    {
        return Err(io::Error::other(
            "is a symlink that leaves the directories of --secret-directory",
        ));
    }
    if !file.is_file() {
        return Err(io::Error::other("is not a regular file"));
    }
    let mut content = Vec::new();
    File::open(file)?
        .take(CONFIG_BYTES_MAX as u64 + 1)
        .read_to_end(&mut content)?;
    if content.len() > CONFIG_BYTES_MAX {
        return Err(too_long());
    }
    Ok(content)
}

pub(crate) fn too_long() -> io::Error {
    io::Error::other(format!("is longer than {CONFIG_BYTES_MAX} bytes"))
}
