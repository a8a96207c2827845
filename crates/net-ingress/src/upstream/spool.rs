//! Holds request bodies until they are complete: in memory, then in files without a name. Both have a budget for all requests;
//! what exceeds them is streamed instead.

use std::{
    fs::File,
    io::{self, Write},
    os::unix::fs::FileExt,
    path::PathBuf,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering::Relaxed},
    },
};

use bytes::Bytes;

/// The most of one body in memory: the default limit of a body, so that usual requests do not wear the disk.
const BODY_MEMORY_MAX: u64 = 1 << 20;
const MEMORY_MAX: u64 = 32 << 20;
const DISK_MAX: u64 = 512 << 20;

/// The bytes that are read from a file at a time.
const READ_BYTES: u64 = 64 << 10;

/// The room for bodies.
#[derive(Debug)]
pub(crate) struct Spool {
    directory: PathBuf,
    /// The bytes that are left of each budget.
    memory: Arc<AtomicU64>,
    disk: Arc<AtomicU64>,
}

/// A body, or its beginning. Files are read and written by the thread that serves the request, as in nginx: they rarely leave
/// the page cache.
#[derive(Debug)]
pub(super) struct Stored {
    file: Option<File>,
    file_bytes: u64,
    /// The bytes after those of the file.
    tail: Vec<u8>,
    memory: Share,
    disk: Share,
}

/// A part of a budget, which is given back on drop.
#[derive(Debug)]
struct Share {
    left: Arc<AtomicU64>,
    bytes: u64,
}

impl Spool {
    pub(crate) fn new(directory: PathBuf) -> Self {
        Self::with_budgets(directory, MEMORY_MAX, DISK_MAX)
    }

    fn with_budgets(directory: PathBuf, memory: u64, disk: u64) -> Self {
        Self {
            directory,
            memory: Arc::new(memory.into()),
            disk: Arc::new(disk.into()),
        }
    }

    /// An empty store for a body of at least this length; `None` if that has no room.
    pub(super) fn open(&self, length: u64) -> Option<Stored> {
        let share = |left: &Arc<AtomicU64>| Share {
            left: Arc::clone(left),
            bytes: 0,
        };
        (length <= self.disk.load(Relaxed).max(BODY_MEMORY_MAX)).then(|| Stored {
            file: None,
            file_bytes: 0,
            tail: Vec::new(),
            memory: share(&self.memory),
            disk: share(&self.disk),
        })
    }

    /// Appends bytes; false if there is no room for more after them.
    pub(super) fn push(&self, stored: &mut Stored, bytes: &[u8]) -> bool {
        stored.tail.extend_from_slice(bytes);
        let is_small = stored.file.is_none() && stored.len() <= BODY_MEMORY_MAX;
        if is_small && stored.memory.grow(bytes.len() as u64) {
            return true;
        }
        let written = stored
            .disk
            .grow(stored.tail.len() as u64)
            .then(|| self.spill(stored));
        if let Some(Err(error)) = &written {
            tracing::debug!(
                "cannot keep a request's body in {}: {error}",
                self.directory.display()
            );
        }
        matches!(written, Some(Ok(())))
    }

    fn spill(&self, stored: &mut Stored) -> io::Result<()> {
        let file = match &mut stored.file {
            Some(file) => file,
            none => none.insert(tempfile::tempfile_in(&self.directory)?),
        };
        file.write_all(&stored.tail)?;
        stored.file_bytes += std::mem::take(&mut stored.tail).len() as u64;
        stored.memory.release();
        Ok(())
    }
}

impl Stored {
    pub(super) fn len(&self) -> u64 {
        self.file_bytes + self.tail.len() as u64
    }

    /// Some of the bytes from an offset, which is less than the length.
    pub(super) fn read(&self, offset: u64) -> io::Result<Bytes> {
        let count = |end: u64| (end - offset).min(READ_BYTES) as usize;
        if let Some(file) = self.file.as_ref().filter(|_| offset < self.file_bytes) {
            let mut bytes = vec![0; count(self.file_bytes)];
            file.read_exact_at(&mut bytes, offset)?;
            return Ok(bytes.into());
        }
        let rest = &self.tail[(offset - self.file_bytes) as usize..];
        Ok(Bytes::copy_from_slice(&rest[..count(self.len())]))
    }
}

impl Share {
    fn grow(&mut self, bytes: u64) -> bool {
        let taken = self
            .left
            .try_update(Relaxed, Relaxed, |left| left.checked_sub(bytes));
        self.bytes += taken.map_or(0, |_| bytes);
        taken.is_ok()
    }

    fn release(&mut self) {
        self.left.fetch_add(std::mem::take(&mut self.bytes), Relaxed);
    }
}

impl Drop for Share {
    fn drop(&mut self) {
        self.release();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Stores chunks of ten bytes until there is no room; returns the store, whose content is checked.
    fn fill(spool: &Spool) -> Stored {
        let mut stored = spool.open(0).unwrap();
        let mut sent = Vec::new();
        for number in 0.. {
            sent.extend([number; 10]);
            if !spool.push(&mut stored, &[number; 10]) {
                break;
            }
        }
        let mut read = Vec::new();
        while (read.len() as u64) < stored.len() {
            read.extend(stored.read(read.len() as u64).unwrap());
        }
        assert_eq!(read, sent);
        stored
    }

    #[test]
    fn bodies_share_the_budgets_and_give_them_back() {
        let directory = tempfile::tempdir().unwrap();
        let spool = Spool::with_budgets(directory.path().to_owned(), 30, 100);
        let first = fill(&spool);
        assert_eq!((first.file_bytes, first.tail.len()), (100, 10));
        let second = fill(&spool);
        assert_eq!((second.file_bytes, second.tail.len()), (0, 40));
        assert!(spool.open(2 << 20).is_none());
        drop((first, second));
        assert_eq!((spool.memory.load(Relaxed), spool.disk.load(Relaxed)), (30, 100));
    }

    #[test]
    fn nothing_is_lost_where_no_file_can_be_written() {
        let spool = Spool::with_budgets("/nowhere".into(), 30, 100);
        assert_eq!(fill(&spool).len(), 40);
    }
}
