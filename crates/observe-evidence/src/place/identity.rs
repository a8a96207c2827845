//! [`Identity`]: the disk and the directory that a path leads to, and the one comparison of two.

use std::{
    fs,
    os::unix::fs::MetadataExt,
    path::{Path, PathBuf},
};

use nix::sys::{
    stat::{major, minor},
    statvfs::statvfs,
};
use serde::{Deserialize, Serialize};
use skep_sys::mountinfo::{self, Mount};

/// Their `f_fsid` comes from their UUID. That of others comes from the device's number, which changes between boots.
const WITH_STABLE_ID: [&str; 5] = ["ext2", "ext3", "ext4", "btrfs", "zfs"];

/// They are empty after each boot.
const VOLATILE: [&str; 4] = ["tmpfs", "ramfs", "devtmpfs", "hugetlbfs"];

/// When a path is compared with its record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Moment {
    /// A new user begins. Whoever has deleted the directory before that wants a fresh start.
    Start,
    /// The same user starts again, after a crash or a reboot.
    Restart,
    /// Its users run, and keep the directory that they have got, whatever is mounted over it.
    InUse,
}

/// How a path differs from its record. Each has the mount point that matters.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Mismatch {
    /// Its disk is late, or gone.
    #[error("its data is on the disk at {0}, which is not mounted")]
    NotMounted(PathBuf),
    /// The disks were swapped.
    #[error("another disk than that with its data is mounted at {0}")]
    OtherDisk(PathBuf),
    /// Its data is hidden.
    #[error("a disk has been mounted at {0}, over the data that was in use")]
    Covered(PathBuf),
    /// It was moved or deleted between two runs of one user.
    #[error("the directory with its data is gone")]
    Gone,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct Identity {
    mount_point: PathBuf,
    /// The type of the file system, without its version.
    kind: String,
    /// Of the file system; empty if it has none that outlasts a boot.
    id: String,
    /// The source of a bind mount.
    root: PathBuf,
    /// 0 if the path does not exist.
    inode: u64,
    /// Set for a path that a boot may clean.
    boot: String,
    #[serde(skip)]
    pub(super) has_files: bool,
}

impl Identity {
    /// `None` if the mounts cannot be read.
    pub(super) fn of(path: &Path) -> Option<Self> {
        // First, as it triggers an automount.
        let has_files = match fs::read_dir(path) {
            Ok(entries) => entries.flatten().any(|entry| entry.file_name() != "lost+found"),
            Err(_) => fs::metadata(path).is_ok_and(|found| found.len() > 0),
        };
        let resolved = mountinfo::without_symlinks(path);
        let mounts = mountinfo::read().ok()?;
        let mount = mountinfo::mount_of(&mounts, &resolved)?;
        let is_temporary = ["/tmp", "/var/tmp"].iter().any(|root| resolved.starts_with(root));
        Some(Self {
            mount_point: mount.point.clone(),
            kind: mount.kind.trim_end_matches(char::is_numeric).to_owned(),
            id: file_system_id(mount).unwrap_or_default(),
            root: mount.root.clone(),
            inode: fs::metadata(path).map_or(0, |found| found.ino()),
            boot: if is_temporary {
                skep_sys::boot_id().to_owned()
            } else {
                String::new()
            },
            has_files,
        })
    }

    pub(super) fn is_volatile(&self) -> bool {
        VOLATILE.contains(&self.kind.as_str())
    }

    pub(super) fn is_same(&self, other: &Self) -> bool {
        *self
            == Self {
                has_files: self.has_files,
                ..other.clone()
            }
    }

    /// The root file system is never late, and an update of the system may replace it.
    fn is_on_disk_of(&self, other: &Self) -> bool {
        let is_same_id = self.id == other.id || self.id.is_empty() || other.id.is_empty();
        self.mount_point == Path::new("/")
            || (is_same_id && self.kind == other.kind && self.root == other.root)
    }
}

/// `is_copy` is true if the records have been copied to another disk too, with the whole machine.
pub(super) fn judge(known: &Identity, found: &Identity, moment: Moment, is_copy: bool) -> Option<Mismatch> {
    if is_copy && found.has_files {
        return None;
    }
    if !found.mount_point.starts_with(&known.mount_point) {
        return Some(Mismatch::NotMounted(known.mount_point.clone()));
    }
    if found.mount_point != known.mount_point {
        // The data has been moved to a disk of its own.
        let is_moved = found.has_files && moment != Moment::InUse;
        return (!is_moved).then(|| Mismatch::Covered(found.mount_point.clone()));
    }
    if !found.is_on_disk_of(known) {
        return Some(Mismatch::OtherDisk(found.mount_point.clone()));
    }
    let is_gone = !found.has_files && found.inode != known.inode && found.boot == known.boot && !is_copy;
    (is_gone && moment == Moment::Restart).then_some(Mismatch::Gone)
}

fn file_system_id(mount: &Mount) -> Option<String> {
    if WITH_STABLE_ID.contains(&mount.kind.as_str()) {
        // musl passes on only the lower half.
        return Some(format!(
            "{:08x}",
            statvfs(&mount.point).ok()?.filesystem_id() & 0xffff_ffff
        ));
    }
    let is_device = |link: &fs::DirEntry| {
        fs::metadata(link.path())
            .is_ok_and(|found| format!("{}:{}", major(found.rdev()), minor(found.rdev())) == mount.device)
    };
    let link = fs::read_dir("/dev/disk/by-uuid")
        .ok()?
        .flatten()
        .find(is_device)?;
    link.file_name().into_string().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn on(mount_point: &str, id: &str, inode: u64, has_files: bool) -> Identity {
        Identity {
            mount_point: mount_point.into(),
            id: id.to_owned(),
            inode,
            has_files,
            ..Identity::default()
        }
    }

    /// At a start, at a restart, and in use.
    fn verdicts(known: &Identity, found: &Identity, is_copy: bool) -> String {
        let letter = |moment| match judge(known, found, moment, is_copy) {
            None => '.',
            Some(Mismatch::NotMounted(_)) => 'n',
            Some(Mismatch::OtherDisk(_)) => 'o',
            Some(Mismatch::Covered(_)) => 'c',
            Some(Mismatch::Gone) => 'g',
        };
        [Moment::Start, Moment::Restart, Moment::InUse]
            .into_iter()
            .map(letter)
            .collect()
    }

    #[test]
    fn a_path_is_refused_only_where_its_data_is_elsewhere() {
        let ssd = on("/ssd", "a", 7, true);
        let root = on("/", "r", 7, true);
        for (story, known, found, expected) in [
            ("unchanged", &ssd, on("/ssd", "a", 7, true), "..."),
            ("emptied by its user", &ssd, on("/ssd", "a", 7, false), "..."),
            ("replaced by a copy", &ssd, on("/ssd", "a", 8, true), "..."),
            ("deleted", &ssd, on("/ssd", "a", 0, false), ".g."),
            ("udev is late", &ssd, on("/ssd", "", 7, true), "..."),
            ("late", &ssd, on("/", "r", 0, false), "nnn"),
            ("late, with leftovers below", &ssd, on("/", "r", 9, true), "nnn"),
            ("swapped", &ssd, on("/ssd", "b", 7, true), "ooo"),
            ("a new disk", &ssd, on("/ssd", "b", 0, false), "ooo"),
            ("moved to a disk", &root, on("/ssd", "a", 8, true), "..c"),
            ("hidden by an empty disk", &root, on("/ssd", "a", 0, false), "ccc"),
            ("a new root file system", &root, on("/", "s", 8, true), "..."),
        ] {
            assert_eq!(verdicts(known, &found, false), expected, "{story}");
        }
    }

    #[test]
    fn a_machine_that_was_copied_goes_on_with_the_data_that_came_along() {
        let known = on("/home", "a", 7, true);
        assert_eq!(verdicts(&known, &on("/home", "b", 8, true), true), "...");
        assert_eq!(verdicts(&known, &on("/", "r", 0, false), true), "nnn");
    }

    #[test]
    fn a_boot_may_clean_a_temporary_directory() {
        let of_boot = |boot: &str, identity| Identity {
            boot: boot.to_owned(),
            ..identity
        };
        let known = of_boot("1", on("/", "r", 7, true));
        assert_eq!(
            verdicts(&known, &of_boot("1", on("/", "r", 8, false)), false),
            ".g."
        );
        assert_eq!(
            verdicts(&known, &of_boot("2", on("/", "r", 8, false)), false),
            "..."
        );
    }
}
