//! Digests of content that blocking code writes.

use std::{
    fs::File,
    io::{self, Write},
    path::Path,
};

use skep_image_registry::{Digest, Error, Hasher, Result};

/// A writer that hashes and counts the bytes that pass.
pub(crate) struct Hashing<W> {
    inner: W,
    hasher: Hasher,
    pub(crate) size: u64,
}

impl<W> Hashing<W> {
    pub(crate) fn new(inner: W) -> Self {
        Self {
            inner,
            hasher: Hasher::default(),
            size: 0,
        }
    }

    pub(crate) fn digest(&self) -> Digest {
        self.hasher.finish()
    }
}

impl<W: Write> Write for Hashing<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let count = self.inner.write(bytes)?;
        self.hasher.update(&bytes[..count]);
        self.size += count as u64;
        Ok(count)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.inner.flush()
    }
}

pub(crate) fn hash_file(path: &Path) -> Result<Digest> {
    let hasher = File::open(path).and_then(Hasher::of_file);
    Ok(hasher.map_err(Error::disk(path))?.finish())
}
