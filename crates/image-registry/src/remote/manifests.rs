//! [`ManifestCache`]: manifests that registries have sent. Docker Hub counts each GET of one as a pull, and no HEAD.

use std::{
    collections::VecDeque,
    sync::{Arc, Mutex},
};

use bytes::Bytes;
use skep_sys::Locked;

use crate::{Digest, Manifest, Reference};

/// The bytes of all cached manifests; a usual one has a few thousand.
const BYTES_MAX: usize = 2 << 20;

/// The manifest that each name had last, the newest at the back. An entry is used only after the registry has confirmed its digest
/// to the same request, so clients with different credentials can share a cache. Clones share their entries.
#[derive(Clone, Debug, Default)]
pub struct ManifestCache(Arc<Mutex<VecDeque<(Reference, Digest, Bytes)>>>);

impl ManifestCache {
    pub(super) fn get(&self, image: &Reference) -> Option<(Digest, Bytes)> {
        let name = image.key();
        let entries = self.0.locked();
        let (_, digest, bytes) = entries.iter().find(|(known, ..)| *known == name)?;
        Some((*digest, bytes.clone()))
    }

    pub(super) fn insert(&self, image: &Reference, manifest: &Manifest) {
        let name = image.key();
        let mut entries = self.0.locked();
        entries.retain(|(known, ..)| *known != name);
        entries.push_back((name, manifest.digest, manifest.bytes.clone()));
        while entries.iter().map(|(.., bytes)| bytes.len()).sum::<usize>() > BYTES_MAX {
            entries.pop_front();
        }
    }
}
