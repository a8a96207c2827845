//! Streams of a blob's bytes, and their verification.

use std::{
    fs::File,
    io::{self, BufReader},
    os::unix::fs::FileExt,
    sync::Arc,
};

use bytes::Bytes;
use futures::{
    StreamExt, TryStreamExt,
    stream::{self, BoxStream},
};

use crate::{Descriptor, Digest, Error, Hasher, Result};

pub(crate) const CHUNK_BYTES: usize = 256 << 10;

/// The content of a blob.
pub type ByteStream = BoxStream<'static, Result<Bytes>>;

impl Hasher {
    /// Reads a file from its position to its end. Blocks.
    pub fn of_file(file: File) -> io::Result<Self> {
        let mut hasher = Self::default();
        io::copy(&mut BufReader::with_capacity(CHUNK_BYTES, file), &mut hasher)?;
        Ok(hasher)
    }

    pub(crate) async fn of(mut content: ByteStream) -> Result<Self> {
        let mut hasher = Self::default();
        while let Some(chunk) = content.try_next().await? {
            hasher.update(&chunk);
        }
        Ok(hasher)
    }
}

/// Content in memory, as one chunk.
pub fn bytes_stream(content: impl Into<Bytes>) -> ByteStream {
    stream::iter([Ok(content.into())]).boxed()
}

/// `length` bytes of a file from `start`, in chunks of at most 256 KiB. Streams can share the file.
pub fn file_stream(file: Arc<File>, start: u64, length: u64) -> ByteStream {
    let end = start.saturating_add(length);
    let read = move |at: u64| {
        let file = Arc::clone(&file);
        blocking(move || {
            let mut chunk = vec![0; (end - at).min(CHUNK_BYTES as u64) as usize];
            file.read_exact_at(&mut chunk, at).map_err(|error| {
                Error::Disk(match error.kind() {
                    io::ErrorKind::UnexpectedEof => {
                        "cannot read a blob: its file has become shorter; copy it again".to_owned()
                    }
                    _ => format!("cannot read a blob: {error}"),
                })
            })?;
            Ok(Bytes::from(chunk))
        })
    };
    stream::iter((start..end).step_by(CHUNK_BYTES)).then(read).boxed()
}

/// Checks a whole blob as it passes. The last chunk is withheld unless the digest matches.
pub fn verified(content: ByteStream, blob: &Descriptor) -> ByteStream {
    let digest = blob.digest;
    let size = blob.size;
    let step = move |(mut content, mut hasher, seen): (ByteStream, Hasher, u64)| async move {
        let chunk = content.try_next().await?;
        let bytes = chunk.as_deref().unwrap_or_default();
        hasher.update(bytes);
        let seen = seen + bytes.len() as u64;
        if seen > size || (seen == size && hasher.finish() != digest) {
            return Err(corrupt(digest));
        }
        if chunk.is_none() && seen < size {
            return Err(cut(digest, seen, size));
        }
        Ok(chunk.map(|chunk| (chunk, (content, hasher, seen))))
    };
    stream::try_unfold((content, Hasher::default(), 0), step).boxed()
}

/// Drops the first `skip` bytes, and ends after `length` more.
pub(crate) fn slice(content: ByteStream, skip: u64, length: u64) -> ByteStream {
    let step = |(mut content, skip, left): (ByteStream, u64, u64)| async move {
        if left == 0 {
            return Ok(None);
        }
        Ok(content.try_next().await?.map(|chunk| {
            let skipped = skip.min(chunk.len() as u64);
            let taken = left.min(chunk.len() as u64 - skipped);
            (
                chunk.slice(skipped as usize..(skipped + taken) as usize),
                (content, skip - skipped, left - taken),
            )
        }))
    };
    stream::try_unfold((content, skip, length), step).boxed()
}

/// Reads a stream into memory. `what` names it in the error for more than `bytes_max`.
pub(crate) async fn collect(mut content: ByteStream, bytes_max: usize, what: &str) -> Result<Bytes> {
    let mut all = Vec::new();
    while let Some(chunk) = content.try_next().await? {
        if all.len() + chunk.len() > bytes_max {
            return Err(Error::Invalid(format!("{what} is larger than {bytes_max} bytes")));
        }
        all.extend_from_slice(&chunk);
    }
    Ok(all.into())
}

pub(crate) async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> Result<T> + Send + 'static,
) -> Result<T> {
    tokio::task::spawn_blocking(work)
        .await
        .map_err(|error| Error::Disk(error.to_string()))?
}

pub(crate) fn corrupt(digest: Digest) -> Error {
    Error::Corrupt(format!("the content of {digest} does not match its digest"))
}

pub(crate) fn cut(digest: Digest, seen: u64, size: u64) -> Error {
    Error::Unavailable(format!(
        "the transfer of {digest} ended after {seen} of {size} bytes"
    ))
}
