//! `patches.json`: changed layers as patches against older ones, which the cluster has.
//!
//! A patch restores the compressed layer bit for bit, so the receiver verifies it by the layer's digest.

mod overlay;
mod splice;

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use skep_image_registry::{Descriptor, Digest};

pub use self::overlay::Overlay;
use self::splice::Splice;
use crate::Bundle;

/// By the digest of the layer that the patch produces.
pub(crate) type Patches = BTreeMap<Digest, Patch>;

#[derive(Clone, Debug, Deserialize)]
#[serde(untagged)]
pub(crate) enum Patch {
    Diff(Diff),
    Splice(Splice),
}

/// The output of [`skep_image_delta::diff`]; since bundle format 2.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Diff {
    /// The older layers, in the order in which their chunks are numbered.
    pub(crate) bases: Vec<Descriptor>,
    /// A blob of this bundle.
    pub(crate) patch: Digest,
}

impl Bundle {
    /// The blobs of the base without which an [`Overlay`] cannot produce this one.
    pub fn prerequisites<'a>(&'a self, blob: &'a Descriptor) -> Vec<&'a Descriptor> {
        let mut inputs = match self.patches.get(&blob.digest) {
            None => vec![blob],
            Some(Patch::Diff(diff)) => diff.bases.iter().collect(),
            Some(Patch::Splice(splice)) => splice.used_inputs(),
        };
        inputs.retain(|input| self.stored_blob(input.digest).is_none());
        inputs
    }
}
