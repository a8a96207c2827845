//! The gate: the entry point of a pod's containers.
//!
//! `gate REPORT COMMAND [ARGUMENT...]` waits until [`attach`](crate::Dataplane::attach) has connected the pod, then executes the
//! command in its own place: same process, user, environment and working directory. The network and its rules are there before
//! the first instruction of the image. Where the command cannot be executed, one line explains why, on standard error and in the
//! file `REPORT` (empty: none), and the exit status is 127 for a command that is not there, else 126.
//!
//! The gate is statically linked, and needs neither privileges nor a writable file.

use std::{
    fs,
    io::{self, Write},
    path::{Path, PathBuf},
};

use sha2::{Digest, Sha256};
use skep_sys::{
    file::{Draft, Durability, Mode},
    noexec,
};

/// The executable, for the target of this crate.
pub const PROGRAM: &[u8] = include_bytes!(concat!(env!("OUT_DIR"), "/gate"));

const PREFIX: &str = "gate-";

/// Writes the executable into a directory from which containers can mount it, and returns its path. Each version has a file of its
/// own, so that existing containers can restart.
pub fn install(directory: &Path) -> io::Result<PathBuf> {
    let digest = Sha256::digest(PROGRAM);
    let file = directory.join(format!(
        "{PREFIX}{:02x}{:02x}{:02x}{:02x}",
        digest[0], digest[1], digest[2], digest[3]
    ));
    if !fs::read(&file).is_ok_and(|there| there == PROGRAM) {
        fs::create_dir_all(directory)?;
        let mut draft = Draft::at(
            file.with_extension(std::process::id().to_string()),
            Mode::Exact(0o755),
        )?;
        draft.file().write_all(PROGRAM)?;
        draft.commit(&file, Durability::Cached)?;
    }
    // Containers inherit the flags of the mount.
    noexec::exempt(&file)?;
    Ok(file)
}

/// Removes all versions of the executable from a directory.
pub fn remove(directory: &Path) -> io::Result<()> {
    let entries = match fs::read_dir(directory) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
        entries => entries?,
    };
    for entry in entries {
        let entry = entry?;
        if entry
            .file_name()
            .as_encoded_bytes()
            .starts_with(PREFIX.as_bytes())
        {
            noexec::unmount(&entry.path());
            fs::remove_file(entry.path())?;
        }
    }
    Ok(())
}
