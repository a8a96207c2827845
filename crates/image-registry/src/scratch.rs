//! Temporary files of the size of images. They have no name, so a killed process leaves none behind.

use std::{fs::File, io, path::PathBuf};

use futures::TryStreamExt;
use tokio::io::{AsyncWriteExt, BufWriter};

use crate::{ByteStream, Error, Result, stream::CHUNK_BYTES};

/// `TMPDIR`, or else `/var/tmp`, because `/tmp` is often in memory.
pub fn directory() -> PathBuf {
    let on_disk = PathBuf::from("/var/tmp");
    if std::env::var_os("TMPDIR").is_none() && on_disk.is_dir() {
        on_disk
    } else {
        std::env::temp_dir()
    }
}

/// An empty file in [`directory`].
pub fn file() -> Result<File> {
    tempfile::tempfile_in(directory()).map_err(|cause| error(&cause))
}

/// Writes at the file's position. If the stream fails, the file has all bytes before the failure.
pub async fn append(file: &File, mut content: ByteStream) -> Result<()> {
    let failed = |cause| error(&cause);
    let file = tokio::fs::File::from_std(file.try_clone().map_err(failed)?);
    // Each write is handed to another thread, and a socket delivers small chunks.
    let mut file = BufWriter::with_capacity(CHUNK_BYTES, file);
    loop {
        match content.try_next().await {
            Ok(Some(chunk)) => file.write_all(&chunk).await.map_err(failed)?,
            end => return file.flush().await.map_err(failed).and(end.map(drop)),
        }
    }
}

/// A failed write, with the directory and the remedy.
pub fn error(cause: &io::Error) -> Error {
    Error::Disk(format!(
        "cannot write a temporary file in {}: {cause}; TMPDIR chooses another directory",
        directory().display()
    ))
}
