//! The head of a volume's changes: the paths that are the same in the base.

use std::{
    ffi::OsStr,
    fs::{self, File},
    io,
    os::unix::ffi::OsStrExt,
    path::{Path, PathBuf},
};

use futures::{Stream, TryStreamExt};
use skep_agent_node::volumes::walk;
use skep_sys::file::{Durability, rename};
use tokio::io::{AsyncRead, AsyncReadExt};

use crate::{Result, StorageError, error::At};

/// Paths that do not fit count as changed.
const LINES_BYTES_MAX: usize = 128 << 20;

/// The files and whole directories that are the same in the base.
#[derive(Debug, Default)]
pub(crate) struct Unchanged {
    /// A path on each.
    lines: Vec<u8>,
    /// The size of all other files on disk.
    pub(crate) other_bytes: u64,
}

impl Unchanged {
    pub(crate) fn lines(&self) -> &[u8] {
        &self.lines
    }

    /// The start of the changes, before their archive.
    pub(crate) fn head(&self) -> impl AsyncRead + Unpin {
        AsyncReadExt::chain(self.lines(), &b"\n"[..])
    }

    /// Puts one path in the place of the lines from this byte on; false if there is no room for it.
    pub(super) fn replace_from(&mut self, start: usize, path: &[u8]) -> bool {
        let fits = start + path.len() < LINES_BYTES_MAX;
        if fits {
            self.lines.truncate(start);
            self.lines.extend(path.iter().chain(b"\n"));
        }
        fits
    }

    /// Returns the bytes after the head too.
    pub(super) async fn read(
        changes: &mut (impl Stream<Item = Result<Vec<u8>>> + Unpin),
    ) -> Result<(Self, Vec<u8>)> {
        let mut head = Self::default();
        while head.lines.len() <= LINES_BYTES_MAX
            && let Some(chunk) = changes.try_next().await?
        {
            for (index, byte) in chunk.iter().enumerate() {
                if *byte == b'\n' && head.lines.last().is_none_or(|last| last == byte) {
                    return Ok((head, chunk[index + 1..].to_vec()));
                }
                head.lines.push(*byte);
            }
        }
        Err(StorageError::NotNow(
            "the changes are damaged: their list of paths has no end".to_owned(),
        ))
    }

    /// Each path, and its place while it is set aside.
    fn paths(&self, aside: &Path) -> impl Iterator<Item = (&Path, PathBuf)> {
        let lines = self.lines.split(|byte| *byte == b'\n');
        let lines = lines.filter(|line| !line.is_empty()).enumerate();
        lines.map(move |(index, line)| (Path::new(OsStr::from_bytes(line)), aside.join(index.to_string())))
    }

    /// Leaves `data` empty.
    pub(super) fn set_aside(&self, data: &Path, aside: &Path) -> Result<()> {
        fs::create_dir(aside).at("create", aside)?;
        let root = File::open(data).at("open", data)?;
        for (path, location) in self.paths(aside) {
            in_parent(&root, path, |entry| rename(entry, &location, Durability::Cached))
                .at("take from the base", path)?;
        }
        walk::remove(data).at("remove", data)?;
        fs::create_dir(data).at("create", data)
    }

    pub(super) fn put_back(&self, data: &Path, aside: &Path) -> Result<()> {
        let root = File::open(data).at("open", data)?;
        for (path, location) in self.paths(aside) {
            in_parent(&root, path, |entry| rename(&location, entry, Durability::Cached))
                .at("restore", path)?;
        }
        fs::remove_dir(aside).at("remove", aside)
    }
}

/// Changes an entry of a directory below `root`, which keeps its time.
fn in_parent(root: &File, path: &Path, change: impl FnOnce(&Path) -> io::Result<()>) -> io::Result<()> {
    let (parent, name) = path
        .parent()
        .zip(path.file_name())
        .ok_or(io::ErrorKind::InvalidFilename)?;
    let parent = walk::open_below(root, parent)?;
    let entry = walk::at(&parent, name);
    let parent = File::from(parent);
    let modified = parent.metadata()?.modified()?;
    change(&entry)?;
    parent.set_modified(modified)
}
