//! [`Spool`]: a bounded queue of batches on disk, one file each.

use std::{
    collections::BTreeMap,
    fs::{self, DirBuilder},
    io,
    os::unix::fs::DirBuilderExt,
    path::PathBuf,
};

use skep_sys::file::{self, Durability, Mode};
use tokio::task::JoinHandle;

use crate::{
    batch::{BYTES_MAX, Batch},
    wire::SendOutcome,
};

/// The least space that a file takes.
const BLOCK_BYTES: u64 = 4096;

/// The files are named by a number that counts up. The directory is created with the first one.
pub(crate) struct Spool {
    directory: PathBuf,
    /// The space of each file, by its number.
    files: BTreeMap<u64, u64>,
    next: u64,
    pub bytes: u64,
    /// The batches that were evicted, damaged or could not be written.
    pub dropped: u64,
    /// The requests that had no answer yet when their batches were queued, by the file's number.
    pub in_flight: BTreeMap<u64, JoinHandle<SendOutcome>>,
}

impl Spool {
    pub(crate) fn open(directory: PathBuf) -> Self {
        let entries = fs::read_dir(&directory).into_iter().flatten().flatten();
        let files = BTreeMap::from_iter(entries.filter_map(|entry| {
            Some((
                entry.file_name().to_str()?.parse::<u64>().ok()?,
                space(entry.metadata().ok()?.len()),
            ))
        }));
        Self {
            next: files.last_key_value().map_or(0, |(number, _)| number + 1),
            bytes: files.values().sum(),
            dropped: 0,
            in_flight: BTreeMap::new(),
            directory,
            files,
        }
    }

    /// Evicts the oldest batches to stay within `bytes_max`. Returns the file's number.
    pub(crate) fn push(&mut self, batch: &Batch, bytes_max: u64) -> io::Result<u64> {
        let needed = space(batch.0.len() as u64);
        while self.bytes + needed > bytes_max
            && let Some((&oldest, _)) = self.files.first_key_value()
        {
            self.remove_through(oldest);
            self.dropped += 1;
        }
        let written = DirBuilder::new()
            .recursive(true)
            .mode(0o700)
            .create(&self.directory)
            .and_then(|()| file::replace(&self.path(self.next), &batch.0, Mode::PRIVATE, Durability::Synced));
        written.inspect_err(|_| self.dropped += 1)?;
        self.files.insert(self.next, needed);
        self.next += 1;
        self.bytes += needed;
        Ok(self.next - 1)
    }

    /// The oldest batches as one, with the number of the last: concatenated Protobuf messages have the items of all.
    /// A batch with a number below `merge_from` is returned alone.
    ///
    /// A damaged file is dropped. One that cannot be read now, as for want of descriptors, is an error and stays.
    pub(crate) fn front(&mut self, merge_from: u64) -> io::Result<Option<(Batch, u64)>> {
        let mut request = Vec::new();
        let mut last = None;
        while let Some((&number, _)) = self.files.range(last.map_or(0, |last| last + 1)..).next() {
            let content = match fs::read(self.path(number)) {
                Err(error) if error.kind() == io::ErrorKind::NotFound => None,
                bytes => Batch(bytes?.into()).decompress().ok(),
            };
            match content {
                Some(more) if last.is_none() || request.len() + more.len() <= BYTES_MAX => {
                    request.extend(more);
                    last = Some(number);
                    if number < merge_from {
                        break;
                    }
                }
                None if last.is_none() => {
                    self.remove_through(number);
                    self.dropped += 1;
                }
                _ => break,
            }
        }
        Ok(last.map(|last| (Batch::compress(&request), last)))
    }

    pub(crate) fn remove_through(&mut self, last: u64) {
        while let Some((&number, _)) = self.files.range(..=last).next() {
            self.remove(number);
        }
    }

    pub(crate) fn remove(&mut self, number: u64) {
        if let Some(bytes) = self.files.remove(&number) {
            // A file that stays is sent again after a restart.
            fs::remove_file(self.path(number)).ok();
            self.bytes -= bytes;
        }
    }

    fn path(&self, number: u64) -> PathBuf {
        self.directory.join(format!("{number:012}"))
    }
}

fn space(length: u64) -> u64 {
    length.max(1).next_multiple_of(BLOCK_BYTES)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_oldest_and_the_damaged_are_dropped_and_the_rest_survives_a_restart() {
        let directory = tempfile::tempdir().unwrap();
        let mut spool = Spool::open(directory.path().join("logs"));
        for text in ["a", "b", "c", "d", "e"] {
            spool
                .push(&Batch::compress(text.as_bytes()), 4 * BLOCK_BYTES)
                .unwrap();
        }
        assert_eq!((spool.bytes, spool.dropped), (4 * BLOCK_BYTES, 1));
        fs::write(spool.path(3), "damaged").unwrap();

        let mut spool = Spool::open(directory.path().join("logs"));
        let mut sent = Vec::new();
        while let Some((batch, last)) = spool.front(0).unwrap() {
            sent.push(String::from_utf8(batch.decompress().unwrap()).unwrap());
            spool.remove_through(last);
        }
        assert_eq!(sent, ["bc", "e"]);
        assert_eq!((spool.bytes, spool.dropped), (0, 1));
    }
}
