//! A path by which any user can run this very program.

use std::{
    fs::{self, File, Permissions},
    io,
    os::{
        fd::AsRawFd,
        unix::fs::{MetadataExt, PermissionsExt},
    },
    path::PathBuf,
    sync::Mutex,
};

use nix::{
    errno::Errno,
    sys::memfd::{MFdFlags, memfd_create},
};
use rustix::process::geteuid;
use skep_sys::Locked;

use crate::blocking::long;

/// Valid also after an upgrade has replaced the file, and where only root may enter its directory.
const OWN: &str = "/proc/self/exe";

/// A pull also reads the program, to compare it with that of a bundle.
const OTHERS_READ_AND_EXECUTE: u32 = 0o005;

/// Stays open once it is made.
static COPY: Mutex<Option<File>> = Mutex::new(None);

/// The program's file, or a copy in memory if other users may not run that. The file's mode is the administrator's, and stays.
///
/// The path is valid in this process, and in a child until its `exec`.
pub(super) fn path() -> PathBuf {
    let is_private = |file: fs::Metadata| file.mode() & OTHERS_READ_AND_EXECUTE != OTHERS_READ_AND_EXECUTE;
    if !geteuid().is_root() || !fs::metadata(OWN).is_ok_and(is_private) {
        return OWN.into();
    }
    long(path_of_copy).unwrap_or_else(|error| {
        tracing::warn!(%error, "other users cannot run the program skep, and it cannot be copied: `chmod 755` it");
        OWN.into()
    })
}

fn path_of_copy() -> io::Result<PathBuf> {
    let mut kept = COPY.locked();
    let copy = kept.take().map_or_else(copy_to_memory, Ok)?;
    Ok(format!("/proc/self/fd/{}", kept.insert(copy).as_raw_fd()).into())
}

fn copy_to_memory() -> io::Result<File> {
    // Linux knows the flag from 6.3 on, and needs it if `vm.memfd_noexec` is 1.
    let executable = MFdFlags::from_bits_retain(nix::libc::MFD_EXEC);
    let mut copy = File::from(match memfd_create("skep", MFdFlags::MFD_CLOEXEC | executable) {
        Err(Errno::EINVAL) => memfd_create("skep", MFdFlags::MFD_CLOEXEC),
        created => created,
    }?);
    // It begins writable for all, and a child reaches it through its own `/proc/self/exe`.
    copy.set_permissions(Permissions::from_mode(0o555))?;
    io::copy(&mut File::open(OWN)?, &mut copy)?;
    tracing::info!(
        "other users cannot run the program skep, so a copy stays in memory: `chmod 755` it to save that"
    );
    Ok(copy)
}
