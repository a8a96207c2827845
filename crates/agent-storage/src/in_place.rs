//! Puts restored files at a path that skep does not own. Nothing there is erased or overwritten: other files are refused, or renamed.
//! All calls block.

use std::{
    ffi::OsString,
    fs::{self, File},
    os::unix::fs::{MetadataExt, chown},
    path::{Path, PathBuf},
    process::Stdio,
};

use nix::unistd::syncfs;
use skep_agent_node::volumes::{
    tmpfs::mounts_below,
    walk::{self, there},
};
use skep_proto::{ExistingFiles, VolumeContent};
use skep_sys::file::{Durability, rename};

use super::{Result, StorageError, directory::Scratch, error::At, program};

/// The only entry of the archive of a path that is a file.
pub(super) const SINGLE_FILE: &str = ".skep-single-file";

/// A mount point cannot be renamed, so its files are unpacked into this directory inside it.
pub(super) const STAGING: &str = ".skep-restore";

const ASIDE: &str = ".before-restore-";
const LOST_AND_FOUND: &str = "lost+found";

/// Unpacked files on the disk of their target. Dropping it discards them.
pub(super) struct Staging {
    target: PathBuf,
    is_mount_point: bool,
    scratch: Scratch,
}

impl Staging {
    pub(super) fn begin(target: PathBuf) -> Result<Self> {
        let parent = target.parent().unwrap_or(&target);
        fs::create_dir_all(parent).at("create", parent)?;
        let is_mount_point = target.is_dir() && mounts_below(&target)?.contains(&target);
        let scratch = if is_mount_point {
            let inside = target.join(STAGING);
            walk::remove(&inside).at("remove", &inside)?;
            Scratch::within(&inside)?
        } else {
            Scratch::beside(&target, &STAGING[1..])?
        };
        let staging = Self {
            target,
            is_mount_point,
            scratch,
        };
        fs::create_dir(staging.data()).at("create", &staging.data())?;
        Ok(staging)
    }

    /// The empty directory to unpack into.
    pub(super) fn data(&self) -> PathBuf {
        self.scratch.path.join("data")
    }

    /// Returns the new place of the target's files, if it had others. `writer` is a running pod that has the target.
    pub(super) fn commit(self, existing: ExistingFiles, writer: Option<String>) -> Result<Option<PathBuf>> {
        let target = &self.target;
        let mut staged = self.data();
        let single = staged.join(SINGLE_FILE);
        if entries(&staged)? == [SINGLE_FILE] && single.symlink_metadata().is_ok_and(|meta| meta.is_file()) {
            staged = single;
        }
        let has_files = !matches!(content(target)?, VolumeContent::Empty | VolumeContent::Missing);
        if (has_files || writer.is_some()) && are_equal(&staged, target) {
            return Ok(None);
        }
        let refusal = |why: String| Err(StorageError::NotNow(format!("{} {why}", target.display())));
        if has_files && existing != ExistingFiles::SetAside {
            return refusal("has other files than the backup: pass --replace to set them aside, or --keep-existing to go on with them".to_owned());
        }
        if let Some(pod) = writer {
            return refusal(format!("is in use by pod {pod}: stop that first"));
        }
        if target.is_dir()
            && let Some(inner) = mounts_below(target)?.into_iter().find(|point| point != target)
        {
            return refusal(format!(
                "has another file system at {}: unmount that first",
                inner.display()
            ));
        }
        let flush = |path: &Path| syncfs(File::open(path).at("open", path)?).at("flush", path);
        flush(&staged)?;
        let aside = has_files.then(|| self.free_name());
        if self.is_mount_point {
            swap_entries(&staged, target, aside.as_deref())?;
        } else {
            swap(&staged, target, aside.as_deref())?;
        }
        flush(target).map(|()| aside)
    }

    fn free_name(&self) -> PathBuf {
        let name = |number: u32| {
            let mut path = OsString::from(&self.target);
            path.push(if self.is_mount_point { "/" } else { "" });
            path.push(format!("{ASIDE}{number}"));
            PathBuf::from(path)
        };
        (1..u32::MAX)
            .map(name)
            .find(|path| path.symlink_metadata().is_err())
            .expect("a directory has fewer entries")
    }
}

/// A file without bytes counts as empty: the agent creates one for `FileOrCreate`.
pub(super) fn content(path: &Path) -> Result<VolumeContent> {
    let is_empty = match there(fs::metadata(path)).at("look at", path)? {
        None => return Ok(VolumeContent::Missing),
        Some(meta) if meta.is_dir() => names(path)?.next().transpose()?.is_none(),
        Some(meta) if meta.is_file() => meta.len() == 0,
        Some(_) => return Ok(VolumeContent::Special),
    };
    Ok(if is_empty {
        VolumeContent::Empty
    } else {
        VolumeContent::Files
    })
}

fn swap(staged: &Path, target: &Path, aside: Option<&Path>) -> Result<()> {
    match aside {
        Some(aside) => move_to(target, aside)?,
        None if target.is_dir() => {
            drop(fs::remove_dir(target.join(LOST_AND_FOUND)));
            fs::remove_dir(target).at("replace", target)?;
        }
        None => drop(there(fs::remove_file(target)).at("replace", target)?),
    }
    move_to(staged, target)
}

fn swap_entries(staged: &Path, target: &Path, aside: Option<&Path>) -> Result<()> {
    let new = entries(staged)?;
    if let Some(aside) = aside {
        let old = entries(target)?;
        fs::create_dir(aside).at("create", aside)?;
        old.iter()
            .try_for_each(|name| move_to(&target.join(name), &aside.join(name)))?;
    }
    new.iter()
        .try_for_each(|name| move_to(&staged.join(name), &target.join(name)))?;
    let meta = fs::metadata(staged).at("look at", staged)?;
    chown(target, Some(meta.uid()), Some(meta.gid())).at("set the owner of", target)?;
    fs::set_permissions(target, meta.permissions()).at("set the mode of", target)
}

fn move_to(from: &Path, to: &Path) -> Result<()> {
    rename(from, to, Durability::Cached).at("create", to)
}

fn entries(directory: &Path) -> Result<Vec<OsString>> {
    names(directory)?.collect()
}

/// Without the entries of the file system and of restores.
fn names(directory: &Path) -> Result<impl Iterator<Item = Result<OsString>>> {
    let all = fs::read_dir(directory).at("list", directory)?;
    let all = all.map(|entry| Ok(entry.at("list", directory)?.file_name()));
    Ok(all.filter(|name: &Result<OsString>| {
        !name.as_ref().is_ok_and(|name| {
            name == STAGING || name == LOST_AND_FOUND || name.to_string_lossy().starts_with(ASIDE)
        })
    }))
}

/// Compares names and bytes; false in doubt.
fn are_equal(one: &Path, other: &Path) -> bool {
    let mut diff = program::command("diff");
    diff.args([
        "--recursive",
        "--brief",
        "--no-dereference",
        "-x",
        STAGING,
        "-x",
        LOST_AND_FOUND,
        "-x",
    ]);
    diff.arg(format!("{ASIDE}*"))
        .arg("--")
        .args([one, other])
        .stdout(Stdio::null());
    one.is_dir() == other.is_dir() && program::run(&mut diff).is_ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn restore(
        target: &Path,
        name: &str,
        existing: ExistingFiles,
        writer: Option<&str>,
    ) -> Result<Option<PathBuf>> {
        let staging = Staging::begin(target.to_owned())?;
        fs::write(staging.data().join(name), "saved").unwrap();
        staging.commit(existing, writer.map(str::to_owned))
    }

    #[test]
    fn other_files_are_refused_or_set_aside_and_equal_ones_pass() {
        let dir = tempfile::tempdir().unwrap();
        let target = dir.path().join("shop/data");
        for writer in [None, Some("db-0")] {
            assert_eq!(
                restore(&target, "rows", ExistingFiles::Refuse, writer).unwrap(),
                None
            );
        }
        fs::write(target.join("rows"), "newer").unwrap();
        restore(&target, "rows", ExistingFiles::Refuse, None).unwrap_err();
        restore(&target, "rows", ExistingFiles::SetAside, Some("db-0")).unwrap_err();
        assert_eq!(entries(&dir.path().join("shop")).unwrap(), ["data"]);

        let aside = restore(&target, "rows", ExistingFiles::SetAside, None)
            .unwrap()
            .unwrap();
        assert_eq!(fs::read(aside.join("rows")).unwrap(), b"newer");
        assert_eq!(fs::read(target.join("rows")).unwrap(), b"saved");
    }

    #[test]
    fn a_file_replaces_the_directory_that_a_pod_has_created() {
        let dir = tempfile::tempdir().unwrap();
        let target = dir.path().join("app.db");
        fs::create_dir(&target).unwrap();
        restore(&target, SINGLE_FILE, ExistingFiles::Refuse, None).unwrap();
        assert_eq!(fs::read(target).unwrap(), b"saved");
    }

    #[test]
    fn a_mount_point_keeps_its_former_files_inside() {
        let dir = tempfile::tempdir().unwrap();
        let target = dir.path().join("disk");
        fs::create_dir_all(target.join(LOST_AND_FOUND)).unwrap();
        fs::write(target.join("old"), "").unwrap();
        let mut staging = Staging::begin(target.clone()).unwrap();
        staging.is_mount_point = true;
        fs::write(staging.data().join("new"), "").unwrap();
        let aside = staging.commit(ExistingFiles::SetAside, None).unwrap().unwrap();
        assert_eq!(entries(&target).unwrap(), ["new"]);
        assert!(aside.starts_with(&target) && aside.join("old").exists());
    }
}
