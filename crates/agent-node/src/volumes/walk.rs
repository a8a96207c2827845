//! Measures and removes directories filled by containers, whatever is in them: nested deeper than the limits on path length or
//! open files, or changing meanwhile. Symlinks are not followed, and few files are open at a time.

use std::{
    ffi::{OsStr, OsString},
    fs::{self, File, ReadDir},
    io,
    os::{
        fd::{AsRawFd, OwnedFd},
        unix::fs::MetadataExt,
    },
    path::{Path, PathBuf},
    rc::Rc,
};

use nix::{
    errno::Errno,
    fcntl::{OFlag, OpenHow, ResolveFlag, openat2},
    sys::stat::Mode,
};
use skep_sys::file::{Durability, rename};

/// The unit of `st_blocks`.
pub const BLOCK_BYTES: u64 = 512;

/// The most directories queued for measuring; each takes some memory.
const WAITING_MAX: usize = 1_000_000;

/// The size of a directory.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Usage {
    /// Bytes on disk.
    Bytes(u64),
    /// Too many or too deep directories to measure, which only serves to hide something.
    Hidden,
}

/// A subdirectory that is still to be measured; its path is built only when it is opened.
struct Directory {
    parent: Option<Rc<Directory>>,
    name: OsString,
}

impl Directory {
    fn path(&self) -> PathBuf {
        let mut names = vec![&self.name];
        let mut next = self.parent.as_deref();
        while let Some(directory) = next {
            names.push(&directory.name);
            next = directory.parent.as_deref();
        }
        names.into_iter().rev().collect()
    }
}

/// Bytes on disk below a directory. Files that disappear meanwhile do not count.
pub fn usage(dir: &Path) -> io::Result<Usage> {
    let bytes = sum(dir, |meta| {
        if meta.is_dir() {
            0
        } else {
            meta.blocks() * BLOCK_BYTES
        }
    })?;
    Ok(bytes.map_or(Usage::Hidden, Usage::Bytes))
}

/// The number of files and directories below a directory; `None` in the case of [`Usage::Hidden`]. Each hard link counts.
pub fn inodes(dir: &Path) -> io::Result<Option<u64>> {
    sum(dir, |_| 1)
}

fn sum(dir: &Path, weight: impl Fn(&fs::Metadata) -> u64) -> io::Result<Option<u64>> {
    let Some(root) = there(File::open(dir))? else {
        return Ok(Some(0));
    };
    let mut total = 0;
    let mut waiting: Vec<Option<Rc<Directory>>> = vec![None];
    while let Some(directory) = waiting.pop() {
        let opened = match &directory {
            None => Ok(root.try_clone()?.into()),
            Some(directory) => open_below(&root, &directory.path()),
        };
        let opened = match opened {
            Ok(opened) => opened,
            Err(Errno::ENAMETOOLONG) => return Ok(None),
            // Gone, replaced by something else, or on another file system.
            Err(Errno::ENOENT | Errno::ENOTDIR | Errno::ELOOP | Errno::EXDEV) => continue,
            Err(error) => return Err(error.into()),
        };
        for entry in list(&opened)? {
            let entry = entry?;
            let Some(meta) = there(entry.metadata())? else {
                continue;
            };
            total += weight(&meta);
            if !meta.is_dir() {
                continue;
            }
            if waiting.len() >= WAITING_MAX {
                return Ok(None);
            }
            waiting.push(Some(Rc::new(Directory {
                parent: directory.clone(),
                name: entry.file_name(),
            })));
        }
    }
    Ok(Some(total))
}

/// Removes a directory with its content. Nested directories are moved up first, so that nothing is ever deep.
pub fn remove(dir: &Path) -> io::Result<()> {
    let Some(root) = there(File::open(dir))? else {
        return Ok(());
    };
    let root = OwnedFd::from(root);
    let mut moved = 0;
    loop {
        let mut is_empty = true;
        for entry in list(&root)? {
            let entry = entry?;
            is_empty = false;
            let name = entry.file_name();
            if entry.file_type()?.is_dir() {
                let inner = open_below(&root, Path::new(&name))?;
                empty(&inner, &root, &mut moved)?;
                there(fs::remove_dir(at(&root, &name)))?;
            } else {
                there(fs::remove_file(at(&root, &name)))?;
            }
        }
        if is_empty {
            there(fs::remove_dir(dir))?;
            return Ok(());
        }
    }
}

/// Removes the files in a directory, and moves its directories to `root`.
fn empty(directory: &OwnedFd, root: &OwnedFd, moved: &mut u64) -> io::Result<()> {
    for entry in list(directory)? {
        let entry = entry?;
        let from = at(directory, &entry.file_name());
        if !entry.file_type()?.is_dir() {
            there(fs::remove_file(from))?;
            continue;
        }
        loop {
            *moved += 1;
            let to = at(root, &OsString::from(format!("..moved-{moved}")));
            match there(rename(&from, to, Durability::Cached)) {
                Ok(_) => break,
                // The name is in use.
                Err(error) if matches!(raw(&error), Errno::ENOTEMPTY | Errno::EEXIST | Errno::ENOTDIR) => {}
                Err(error) => return Err(error),
            }
        }
    }
    Ok(())
}

fn raw(error: &io::Error) -> Errno {
    Errno::from_raw(error.raw_os_error().unwrap_or_default())
}

/// Opens a directory on the same file system, through no symlink.
pub fn open_below(root: &impl std::os::fd::AsFd, path: &Path) -> nix::Result<OwnedFd> {
    let flags = OFlag::O_RDONLY | OFlag::O_DIRECTORY | OFlag::O_CLOEXEC;
    let resolve =
        ResolveFlag::RESOLVE_BENEATH | ResolveFlag::RESOLVE_NO_SYMLINKS | ResolveFlag::RESOLVE_NO_XDEV;
    openat2(
        root,
        path,
        OpenHow::new().flags(flags).mode(Mode::empty()).resolve(resolve),
    )
}

/// Lists a directory that is open already.
pub fn list(directory: &OwnedFd) -> io::Result<ReadDir> {
    fs::read_dir(at(directory, &OsString::new()))
}

/// A short path to an entry of an open directory, however deep that is.
pub fn at(directory: &OwnedFd, name: &OsStr) -> PathBuf {
    PathBuf::from(format!("/proc/self/fd/{}", directory.as_raw_fd())).join(name)
}

/// `None` if the file no longer exists.
pub fn there<T>(result: io::Result<T>) -> io::Result<Option<T>> {
    match result {
        Ok(found) => Ok(Some(found)),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(error),
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::symlink;

    use nix::sys::stat::mkdirat;

    use super::*;

    /// Nested directories, with a file of 64 KiB in the innermost one.
    fn nest(dir: &Path, depth: usize) {
        let mut directory = OwnedFd::from(File::open(dir).unwrap());
        for _ in 0..depth {
            mkdirat(&directory, "d", Mode::from_bits_truncate(0o755)).unwrap();
            directory = open_below(&directory, Path::new("d")).unwrap();
        }
        fs::write(at(&directory, "file".as_ref()), vec![1; 64 * 1024]).unwrap();
    }

    #[test]
    fn a_tree_too_deep_for_a_path_is_noticed_and_removed() {
        let dir = tempfile::tempdir().unwrap();
        let volume = dir.path().join("volume");
        fs::create_dir(&volume).unwrap();
        nest(&volume, 100);
        let Usage::Bytes(bytes) = usage(&volume).unwrap() else {
            panic!("a hundred directories can be measured")
        };
        assert!((64 * 1024..1024 * 1024).contains(&bytes), "{bytes}");
        rename(volume.join("d"), volume.join("e"), Durability::Cached).unwrap();
        nest(&volume, 5000);
        assert_eq!(usage(&volume).unwrap(), Usage::Hidden);
        fs::write(volume.join("..moved-1"), "in the way").unwrap();
        remove(&volume).unwrap();
        remove(&volume).unwrap();
        assert!(!volume.exists());
    }

    #[test]
    fn no_symlink_is_followed() {
        let dir = tempfile::tempdir().unwrap();
        let volume = dir.path().join("volume");
        let other = dir.path().join("other");
        fs::create_dir_all(volume.join("a/b")).unwrap();
        fs::create_dir(&other).unwrap();
        fs::write(other.join("file"), vec![1; 64 * 1024]).unwrap();
        symlink(&other, volume.join("link")).unwrap();
        symlink(&other, volume.join("a/b/link")).unwrap();
        let Usage::Bytes(bytes) = usage(&volume).unwrap() else {
            panic!("three directories can be measured")
        };
        assert!(bytes < 64 * 1024, "{bytes}");
        remove(&volume).unwrap();
        assert!(other.join("file").exists());
    }
}
