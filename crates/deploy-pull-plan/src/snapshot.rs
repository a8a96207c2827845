//! The place where a server and its processes find a snapshot.

use std::path::PathBuf;

use skep_api::image::{Digest, Reference};

use crate::protocol::PullSpec;

impl PullSpec {
    /// The digest of the source's snapshot, and the directory that has each of its blobs under its hexadecimal digest.
    pub fn snapshot(&self) -> Option<(Digest, PathBuf)> {
        let digest = self.source.snapshot.parse::<Reference>().ok()?.digest()?;
        Some((
            digest,
            self.directory
                .with_file_name(format!("skep-snapshot-{}", digest.hex())),
        ))
    }
}
