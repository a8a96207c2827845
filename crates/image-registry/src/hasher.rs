//! SHA-256 digests of content.

use std::io::{self, Write};

use ring::digest::{Context, SHA256};

use crate::Digest;

/// Computes a digest incrementally.
#[derive(Clone)]
pub struct Hasher(Context);

impl Default for Hasher {
    fn default() -> Self {
        Self(Context::new(&SHA256))
    }
}

impl Hasher {
    /// Appends content.
    pub fn update(&mut self, content: &[u8]) {
        self.0.update(content);
    }

    /// The digest of the content so far.
    pub fn finish(&self) -> Digest {
        let mut digest = Digest::default();
        digest.0.copy_from_slice(self.0.clone().finish().as_ref());
        digest
    }
}

impl Write for Hasher {
    fn write(&mut self, content: &[u8]) -> io::Result<usize> {
        self.update(content);
        Ok(content.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// SHA-256 of content in memory.
pub fn digest_of(content: &[u8]) -> Digest {
    let mut hasher = Hasher::default();
    hasher.update(content);
    hasher.finish()
}
