//! Tells a read-only file system from a read-only mount of it, which statvfs(3) does not. Reads only the mount table.

use std::{fs, path::Path};

use skep_sys::mountinfo::{self, mount_of};

/// The file systems that the kernel makes read-only after an error.
const READ_ONLY_AFTER_ERROR: [&str; 7] = ["ext2", "ext3", "ext4", "btrfs", "f2fs", "vfat", "exfat"];

/// The state of a file system.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Access {
    /// Some of its mounts may take writes.
    Writable,
    /// None takes writes.
    ReadOnly,
    /// None takes writes, although one was mounted for that.
    Failed,
}

/// True if the files at this path cannot change, whichever mount of them a pod has. Blocks.
pub(super) fn is_immutable(path: &Path) -> bool {
    let (Ok(path), Ok(mounts)) = (path.canonicalize(), mountinfo::read()) else {
        return false;
    };
    mount_of(&mounts, &path).is_some_and(|mount| access(&table(), &mount.device) != Access::Writable)
}

/// The mount table; empty if it cannot be read.
pub(super) fn table() -> String {
    String::from_utf8_lossy(&fs::read(mountinfo::PATH).unwrap_or_default()).into_owned()
}

/// The state of the file system on `MAJOR:MINOR`.
pub(super) fn access(table: &str, device: &str) -> Access {
    let own = table
        .lines()
        .filter(|line| line.split(' ').nth(2) == Some(device));
    own.filter_map(access_by_line).max().unwrap_or(Access::Writable)
}

fn access_by_line(line: &str) -> Option<Access> {
    let (mount, file_system) = line.split_once(" - ")?;
    let has = |options: &str, wanted: &str| options.split(',').any(|option| option == wanted);
    let kind = file_system.split(' ').next()?;
    let options = file_system.rsplit(' ').next()?;
    // Since Linux 6.15, ext4 stays `rw` after an error, and shows this option.
    Some(if !has(options, "ro") && !has(options, "emergency_ro") {
        Access::Writable
    } else if has(mount.split(' ').nth(5)?, "rw") && READ_ONLY_AFTER_ERROR.contains(&kind) {
        Access::Failed
    } else {
        Access::ReadOnly
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_file_systems_own_options_make_it_read_only() {
        for (rest, expected) in [
            (
                "rw,noatime - ext4 /dev/sda rw,errors=remount-ro",
                Access::Writable,
            ),
            ("ro,noatime - ext4 /dev/sda rw", Access::Writable),
            ("ro shared:1 - ext4 /dev/sda ro", Access::ReadOnly),
            ("rw - squashfs /dev/sda ro", Access::ReadOnly),
            ("rw - ext4 /dev/sda ro,errors=remount-ro", Access::Failed),
            ("rw - ext4 /dev/sda rw,emergency_ro", Access::Failed),
        ] {
            let table = format!("1 0 8:1 / / rw - ext4 /dev/sdb ro\n2 1 8:0 / /srv {rest}\n");
            assert_eq!(access(&table, "8:0"), expected, "{rest}");
        }
    }
}
