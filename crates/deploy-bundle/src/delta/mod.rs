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

impl Patch {
    /// The layers that it reads.
    pub(crate) fn inputs(&self) -> Vec<Digest> {
        match self {
            Self::Diff(diff) => diff.bases.iter().map(|base| base.digest).collect(),
            Self::Splice(splice) => splice.used_inputs().iter().map(|input| input.digest).collect(),
        }
    }
}
