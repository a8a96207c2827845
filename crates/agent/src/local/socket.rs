//! The socket file, accessible only to its owner.

use std::{
    fs, io,
    os::unix::fs::PermissionsExt,
    path::{Path, PathBuf},
};

use skep_sys::file::{Durability, rename};
use tokio::net::UnixListener;

/// `sun_path` holds 108 bytes with the terminating zero; a few more are needed for the temporary name.
const PATH_BYTES_MAX: usize = 100;

/// The socket file; deleted when dropped.
#[derive(Debug)]
pub(super) struct SocketFile(PathBuf);

impl Drop for SocketFile {
    fn drop(&mut self) {
        // A leftover file is replaced by the next agent.
        drop(fs::remove_file(&self.0));
    }
}

/// Binds the path with mode 0600, replacing a stale socket: no other agent can use the data directory.
pub(super) fn bind(path: &Path) -> io::Result<(UnixListener, SocketFile)> {
    let bytes = path.as_os_str().len();
    if bytes > PATH_BYTES_MAX {
        let message = format!("the path of a socket may have {PATH_BYTES_MAX} bytes, this one has {bytes}");
        return Err(io::Error::new(io::ErrorKind::InvalidInput, message));
    }
    // Created under a temporary name, so that it is never accessible with a wider mode.
    let draft = path.with_extension("new");
    match fs::remove_file(&draft) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
        _ => {}
    }
    let listener = UnixListener::bind(&draft)?;
    fs::set_permissions(&draft, fs::Permissions::from_mode(0o600))?;
    rename(&draft, path, Durability::Cached)?;
    Ok((listener, SocketFile(path.to_owned())))
}
