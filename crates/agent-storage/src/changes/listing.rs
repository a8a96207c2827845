//! The files that a base has whole. All calls that take a directory block.

use std::{fs::File, io, path::Path};

use nix::{
    sys::statfs::{TMPFS_MAGIC, statfs},
    unistd::syncfs,
};

use super::{unchanged::Unchanged, walk::Entry};
use crate::{Result, error::At};

/// Further files always count as changed.
const FILES_MAX: usize = skep_proto::LISTING_BYTES_MAX / size_of::<u64>();

/// The fingerprints of files and directories, sorted. Stored in backups as 8 bytes each, little-endian.
#[derive(Debug, Default)]
pub struct Listing(Vec<u64>);

impl Listing {
    /// The first step of a base, while its pods are paused: a write sets the file's times when it begins, not when it ends.
    pub(crate) fn of(data: &Path) -> Result<Self> {
        // tmpfs sets no times for writes to mapped files.
        if statfs(data).at("look at", data)?.filesystem_type() == TMPFS_MAGIC {
            return Ok(Self::default());
        }
        let mut found = Self::default();
        let walked = Entry::root(data).and_then(|root| found.add_all(&root));
        found.0.sort_unstable();
        walked.at("list", data).map(|()| found)
    }

    /// The second step, before the archive is read. A write to a mapped page sets the file's times only if the page is clean.
    pub(crate) fn flush(data: &Path) -> Result<()> {
        syncfs(File::open(data).at("open", data)?).at("flush", data)
    }

    /// The last step, after the archive is read: the entries that have stayed as and where they were meanwhile.
    pub(crate) fn confirm(&self, data: &Path) -> Result<Self> {
        let mut stayed = Self::default();
        let walked = Entry::root(data).and_then(|root| stayed.add_stayed(self, &root));
        stayed.0.sort_unstable();
        walked.at("list", data).map(|()| stayed)
    }

    /// Compares the directory with its base, while its pods are paused.
    pub(crate) fn unchanged(&self, data: &Path) -> Result<Unchanged> {
        let mut unchanged = Unchanged::default();
        let walked = Entry::root(data).and_then(|root| self.compare(&root, &mut unchanged));
        walked.at("list", data).map(|_| unchanged)
    }

    /// Reads fingerprints of eight bytes each, and ignores a remainder.
    pub fn from_bytes(bytes: &[u8]) -> Self {
        let mut all = Vec::from_iter(bytes.as_chunks().0.iter().copied().map(u64::from_le_bytes));
        all.sort_unstable();
        Self(all)
    }

    pub(crate) fn to_bytes(&self) -> Vec<u8> {
        self.0.iter().flat_map(|one| one.to_le_bytes()).collect()
    }

    fn has(&self, entry: &Entry) -> bool {
        entry
            .fingerprint
            .is_some_and(|one| self.0.binary_search(&one).is_ok())
    }

    fn add_all(&mut self, entry: &Entry) -> io::Result<()> {
        if self.0.len() == FILES_MAX {
            return Ok(());
        }
        self.0.extend(entry.fingerprint);
        entry.for_each_child(|child| self.add_all(&child))
    }

    /// A directory may have been moved away and back, so that tar has missed its files. That changes both the directory and its parent.
    fn add_stayed(&mut self, before: &Self, entry: &Entry) -> io::Result<()> {
        let is_same = before.has(entry);
        self.0.extend(entry.fingerprint.filter(|_| is_same));
        entry.for_each_child(|child| {
            if is_same || before.has(&child) {
                self.add_stayed(before, &child)?;
            }
            Ok(())
        })
    }

    /// True if the entry is unchanged with all that it contains; it then has one line for all.
    fn compare(&self, entry: &Entry, unchanged: &mut Unchanged) -> io::Result<bool> {
        let mut is_whole = self.has(entry);
        let start = unchanged.lines().len();
        entry.for_each_child(|child| {
            is_whole &= self.compare(&child, unchanged)?;
            Ok(())
        })?;
        let is_kept = is_whole && entry.path != b"." && unchanged.replace_from(start, &entry.path);
        unchanged.other_bytes += if is_kept { 0 } else { entry.bytes };
        Ok(is_kept)
    }
}
