//! Throttled writes of large files, which keep the disk responsive.
//!
//! The file is synced in slices with pauses in between, so that writes to the log never queue behind the whole file.

use std::{
    fs::File,
    io::{self, Write},
    path::Path,
    sync::atomic::{AtomicBool, Ordering::Relaxed},
    thread,
    time::{Duration, Instant},
};

use crate::space;

/// Bytes per sync.
const SLICE_BYTES: usize = 4 * 1024 * 1024;

/// The pause after a slice is as long as its sync took, up to this limit.
const PAUSE_MAX: Duration = Duration::from_millis(250);

/// Limits for writing large files.
#[derive(Debug)]
pub(crate) struct WriteLimits {
    /// Bytes of disk space that have to stay free.
    pub(crate) reserve: u64,
    closing: AtomicBool,
}

impl WriteLimits {
    pub(crate) fn new(reserve: u64) -> Self {
        Self {
            reserve,
            closing: AtomicBool::new(false),
        }
    }

    /// Aborts all files that are being written.
    pub(super) fn close(&self) {
        self.closing.store(true, Relaxed);
    }
}

/// Writes to a file in slices while enough disk space stays free.
pub(super) struct ThrottledWriter<'a> {
    file: &'a mut File,
    dir: &'a Path,
    limits: &'a WriteLimits,
    /// Bytes written since the last sync.
    waiting: usize,
}

impl<'a> ThrottledWriter<'a> {
    /// `dir` is the directory of the file.
    pub(super) fn new(file: &'a mut File, dir: &'a Path, limits: &'a WriteLimits) -> Self {
        Self {
            file,
            dir,
            limits,
            waiting: 0,
        }
    }

    fn check(&self, bytes: usize) -> io::Result<()> {
        if self.limits.closing.load(Relaxed) {
            return Err(io::Error::other("the store is being shut down"));
        }
        let reserve = self.limits.reserve;
        match space::free_bytes(self.dir) {
            Some(free) if free < reserve + bytes as u64 => Err(io::Error::new(
                io::ErrorKind::StorageFull,
                format!(
                    "{} are free and {} are kept in reserve: free some space",
                    space::mib(free),
                    space::mib(reserve)
                ),
            )),
            _ => Ok(()),
        }
    }

    fn end_slice(&mut self) -> io::Result<()> {
        self.waiting = 0;
        let start = Instant::now();
        self.file.sync_data()?;
        thread::park_timeout(start.elapsed().min(PAUSE_MAX));
        Ok(())
    }
}

impl Write for ThrottledWriter<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.check(bytes.len())?;
        let written = self.file.write(bytes)?;
        self.waiting += written;
        if self.waiting >= SLICE_BYTES {
            self.end_slice()?;
        }
        Ok(written)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.file.flush()
    }
}
