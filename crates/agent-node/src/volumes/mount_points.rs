//! Finds mount points without the mount table, which grows with every container of the machine.
//!
//! With `RESOLVE_NO_XDEV`, openat2(2) refuses to enter a mount, also a bind mount of the same file system. So the mounted file
//! system is never asked, and its server may be gone.

use std::{
    ffi::OsStr,
    os::fd::OwnedFd,
    path::{Path, PathBuf},
};

use nix::{
    errno::Errno,
    fcntl::{OFlag, OpenHow, ResolveFlag, open, openat2},
    sys::stat::Mode,
};

use super::walk;

/// The most directory entries that a search visits: containers can create any number.
pub(super) const ENTRIES_MAX: usize = 256;

/// Whether something is mounted at the path; `None` if only the mount table can tell.
pub(super) fn is_one(path: &Path) -> Option<bool> {
    is_entry_mounted(&open_directory(path.parent()?)?, path.file_name()?)
}

/// The mount points at or below a path that lie within no other of them; `None` if only the mount table can tell.
pub(super) fn outermost(path: &Path) -> Option<Vec<PathBuf>> {
    if is_one(path)? {
        return Some(vec![path.to_owned()]);
    }
    let base = path.parent()?;
    let parent = open_directory(base)?;
    let mut found = Vec::new();
    let mut entries_left = ENTRIES_MAX;
    let mut waiting = vec![PathBuf::from(path.file_name()?)];
    while let Some(relative) = waiting.pop() {
        let directory = match walk::open_below(&parent, &relative) {
            Err(Errno::ENOTDIR) => continue,
            opened => opened.ok()?,
        };
        for entry in walk::list(&directory).ok()? {
            entries_left = entries_left.checked_sub(1)?;
            let entry = entry.ok()?;
            let name = entry.file_name();
            if is_entry_mounted(&directory, &name)? {
                found.push(base.join(&relative).join(name));
            } else if entry.file_type().ok()?.is_dir() {
                waiting.push(relative.join(name));
            }
        }
    }
    Some(found)
}

fn open_directory(path: &Path) -> Option<OwnedFd> {
    open(
        path,
        OFlag::O_PATH | OFlag::O_DIRECTORY | OFlag::O_CLOEXEC,
        Mode::empty(),
    )
    .ok()
}

fn is_entry_mounted(directory: &OwnedFd, name: &OsStr) -> Option<bool> {
    let flags = OFlag::O_PATH | OFlag::O_NOFOLLOW | OFlag::O_CLOEXEC;
    let how = OpenHow::new().flags(flags).resolve(ResolveFlag::RESOLVE_NO_XDEV);
    match openat2(directory, name, how) {
        Ok(_) | Err(Errno::ENOENT) => Some(false),
        Err(Errno::EXDEV) => Some(true),
        Err(_) => None,
    }
}
