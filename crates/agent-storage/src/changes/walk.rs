//! Reads the directories of a volume in the order of their names, with a fingerprint of each entry. No symlink is followed. All calls block.

use std::{
    ffi::OsStr,
    fs::{self, File, Metadata},
    io,
    os::{
        fd::OwnedFd,
        unix::{ffi::OsStrExt, fs::MetadataExt},
    },
    path::Path,
};

use nix::errno::Errno;
use sha2::{Digest, Sha256};
use skep_agent_node::volumes::walk::{BLOCK_BYTES, at, list, open_below, there};

/// Deeper directories and longer paths always count as changed.
const DEPTH_MAX: usize = 64;
const PATH_BYTES_MAX: usize = 2048;

/// A file or directory.
pub(super) struct Entry {
    /// As tar names it: `./photos/cat.jpg`.
    pub(super) path: Vec<u8>,
    /// Differs after any change of the entry itself; `None` if that cannot be relied on.
    pub(super) fingerprint: Option<u64>,
    /// On disk.
    pub(super) bytes: u64,
    directory: Option<OwnedFd>,
    device: u64,
    depth: usize,
}

impl Entry {
    pub(super) fn root(data: &Path) -> io::Result<Self> {
        let directory = File::open(data)?;
        let meta = directory.metadata()?;
        Ok(Self {
            path: b".".to_vec(),
            fingerprint: fingerprint(b".", &meta),
            bytes: 0,
            directory: Some(directory.into()),
            device: meta.dev(),
            depth: 0,
        })
    }

    /// Visits the entries of a directory. One that has gone meanwhile is left out.
    pub(super) fn for_each_child(&self, mut visit: impl FnMut(Self) -> io::Result<()>) -> io::Result<()> {
        let Some(directory) = &self.directory else {
            return Ok(());
        };
        let names = there(list(directory))?.into_iter().flatten();
        let mut names = names
            .map(|entry| Ok(entry?.file_name()))
            .collect::<io::Result<Vec<_>>>()?;
        names.sort_unstable();
        for name in names {
            if let Some(meta) = there(fs::symlink_metadata(at(directory, &name)))? {
                visit(self.child(directory, &name, &meta)?)?;
            }
        }
        Ok(())
    }

    fn child(&self, directory: &OwnedFd, name: &OsStr, meta: &Metadata) -> io::Result<Self> {
        let mut child = Self {
            path: [&self.path[..], name.as_bytes()].join(&b'/'),
            fingerprint: None,
            bytes: meta.blocks() * BLOCK_BYTES,
            directory: None,
            device: self.device,
            depth: self.depth + 1,
        };
        let is_in_reach =
            meta.dev() == self.device && child.depth <= DEPTH_MAX && child.path.len() <= PATH_BYTES_MAX;
        if !is_in_reach || !fits_a_line(name.as_bytes()) {
            return Ok(child);
        }
        if meta.is_dir() {
            match open_below(directory, Path::new(name)) {
                Ok(opened) => child.directory = Some(opened),
                // Gone, replaced by something else, or a mount point.
                Err(Errno::ENOENT | Errno::ENOTDIR | Errno::ELOOP | Errno::EXDEV) => return Ok(child),
                Err(error) => return Err(error.into()),
            }
        }
        // The names of a hard link have to be in one archive.
        if meta.is_dir() || (meta.is_file() || meta.is_symlink()) && meta.nlink() == 1 {
            child.fingerprint = fingerprint(&child.path, meta);
        }
        Ok(child)
    }
}

/// tar trims white space from the end of the lines of `--exclude-from`.
fn fits_a_line(name: &[u8]) -> bool {
    !name.iter().any(u8::is_ascii_control) && !name.ends_with(b" ")
}

/// Programs cannot set the time of the last status change. A file system that has it in whole seconds can hide a write.
fn fingerprint(path: &[u8], meta: &Metadata) -> Option<u64> {
    let times = [meta.mtime(), meta.mtime_nsec(), meta.ctime(), meta.ctime_nsec()];
    let digest = Sha256::new()
        .chain_update([meta.ino(), meta.len()].map(u64::to_le_bytes).as_flattened())
        .chain_update(times.map(i64::to_le_bytes).as_flattened())
        .chain_update(path)
        .finalize();
    let first = digest.first_chunk().filter(|_| meta.ctime_nsec() != 0);
    first.copied().map(u64::from_le_bytes)
}
