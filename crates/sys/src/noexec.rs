//! Lets single programs run from a file system that is mounted `noexec`.

use std::{io, path::Path};

use nix::{
    mount::{MntFlags, MsFlags, mount, umount2},
    sys::statvfs::{FsFlags, statvfs},
};

/// True if the path is on a `noexec` mount.
pub fn applies_to(path: &Path) -> io::Result<bool> {
    Ok(statvfs(path)?.flags().contains(FsFlags::ST_NOEXEC))
}

/// Bind-mounts the file onto itself without `noexec`, if it needs that. The mount is writable, so that the file can be labelled.
pub fn exempt(file: &Path) -> io::Result<()> {
    const NOTHING: Option<&str> = None;
    if applies_to(file)? {
        mount(Some(file), file, NOTHING, MsFlags::MS_BIND, NOTHING)?;
        let flags = MsFlags::MS_BIND | MsFlags::MS_REMOUNT | MsFlags::MS_NOSUID | MsFlags::MS_NODEV;
        mount(NOTHING, file, NOTHING, flags, NOTHING)?;
    }
    Ok(())
}

/// Undoes [`exempt`], so that the file can be replaced or removed.
pub fn unmount(file: &Path) {
    // Fails where the file is no mount of its own.
    while umount2(file, MntFlags::MNT_DETACH).is_ok() {}
}
