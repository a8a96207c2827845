//! The blobs of recently served manifests. Only these are served: the store also holds layers of private images.

use std::{collections::BTreeMap, sync::Mutex};

use skep_sys::Locked;

use crate::{Descriptor, Digest, Manifest, media_type};

const GENERATION_MAX: usize = 16_384;

/// Sizes by digest, in two generations: the older one is dropped when the newer one is full.
#[derive(Default)]
pub(super) struct Offers(Mutex<[BTreeMap<Digest, u64>; 2]>);

impl Offers {
    pub(super) fn add(&self, manifest: &Manifest) {
        let [newer, older] = &mut *self.0.locked();
        if newer.len() >= GENERATION_MAX {
            *older = std::mem::take(newer);
        }
        newer.extend(manifest.blobs().map(|blob| (blob.digest, blob.size)));
    }

    pub(super) fn get(&self, digest: Digest) -> Option<Descriptor> {
        let generations = self.0.locked();
        let size = generations.iter().find_map(|sizes| sizes.get(&digest))?;
        Some(Descriptor::new(media_type::OCTETS, digest, *size))
    }
}
