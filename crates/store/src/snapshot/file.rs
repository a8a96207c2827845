//! Snapshot files: a head, then the records of the state.

use std::{
    fs::File,
    io::{self, BufReader, BufWriter, Write},
    path::{Path, PathBuf},
};

use skep_state::{Restore, State};

use super::{
    Head,
    decode::for_each_record,
    frames::{FrameReader, FrameWriter, damaged},
    record::{read_record, write_record},
    sealed::{SealedReader, SealedWriter},
    throttle::{ThrottledWriter, WriteLimits},
};
use crate::{directory, vault::Seal};

const BUFFER_BYTES: usize = 64 * 1024;

/// Reads a file that may be encrypted.
pub(crate) type ClearFile = SealedReader<BufReader<File>>;

/// A snapshot on disk, as it is passed to the consensus library.
#[derive(Clone, Debug, Default)]
pub(crate) struct SnapshotFile {
    pub(crate) path: PathBuf,
    /// The content, if it was read already.
    pub(crate) contents: Option<Box<(Head, State)>>,
}

impl SnapshotFile {
    pub(crate) fn at(path: PathBuf) -> Self {
        Self { path, contents: None }
    }

    /// Reads and verifies a snapshot from elsewhere. Blocks.
    pub(crate) fn load(path: PathBuf, seal: &Seal) -> io::Result<Self> {
        let contents = Some(Box::new(read(&path, seal)?));
        Ok(Self { path, contents })
    }
}

/// Writes a snapshot atomically; returns its size in bytes.
///
/// Fails with `StorageFull` if less than the reserve stays free: the log needs the space more.
pub(crate) fn write(
    path: &Path,
    head: &Head,
    state: &State,
    seal: &Seal,
    limits: &WriteLimits,
) -> io::Result<u64> {
    let mut bytes = 0;
    directory::write_file(path, |file| {
        let out = ThrottledWriter::new(file, path.parent().unwrap_or(Path::new(".")), limits);
        bytes = encode(out, head, state, seal)?;
        Ok(())
    })?;
    Ok(bytes)
}

/// Writes a snapshot to any output; returns its size in bytes.
pub(crate) fn encode(out: impl Write, head: &Head, state: &State, seal: &Seal) -> io::Result<u64> {
    let out = SealedWriter::new(BufWriter::with_capacity(BUFFER_BYTES, out), seal)?;
    let mut frames = FrameWriter::new(out)?;
    write_record(&mut frames, &serde_json::to_vec(head)?)?;
    for record in state.records() {
        write_record(&mut frames, &record)?;
    }
    let (_, bytes) = frames.finish()?.finish()?;
    Ok(bytes)
}

/// Reads and verifies a snapshot.
pub(crate) fn read(path: &Path, seal: &Seal) -> io::Result<(Head, State)> {
    let mut frames = FrameReader::new(open(path, seal)?)?;
    let mut head = Vec::new();
    if !read_record(&mut frames, &mut head)? {
        return Err(damaged("it is empty"));
    }
    let head: Head = serde_json::from_slice(&head)?;
    let mut restore = Restore::default();
    for_each_record(&mut frames, |record| restore.take(record).map_err(invalid))?;
    frames.finish()?;
    Ok((head, restore.finish().map_err(invalid)?))
}

/// Opens a snapshot file for decrypted reading, without verifying it.
pub(crate) fn open(path: &Path, seal: &Seal) -> io::Result<ClearFile> {
    SealedReader::new(BufReader::with_capacity(BUFFER_BYTES, File::open(path)?), seal)
}

fn invalid(error: skep_state::RestoreError) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, error)
}
