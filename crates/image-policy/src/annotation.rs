//! [`Signatures`]: the annotation in which pods and workloads carry the signatures of their images.

use std::collections::{BTreeMap, BTreeSet};

use skep_api::ObjectMeta;
use skep_api::marks::IMAGE_SIGNATURES;
use skep_image_registry::Digest;

use crate::Signature;

/// Bounds the verifications that a forged annotation can cause.
const PER_DIGEST_MAX: usize = 16;

/// Signatures by the digest of their image. Not verified: any client can write the annotation.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Signatures(BTreeMap<Digest, BTreeSet<Signature>>);

impl Signatures {
    /// The signatures that an object carries for a digest; none if the annotation is malformed.
    pub fn read(meta: &ObjectMeta, digest: Digest) -> Vec<Signature> {
        let text = meta
            .annotations
            .get(IMAGE_SIGNATURES)
            .filter(|text| text.contains(&digest.hex()));
        let mut all = Self(
            text.and_then(|text| serde_json::from_str(text).ok())
                .unwrap_or_default(),
        );
        all.0
            .remove(&digest)
            .into_iter()
            .flatten()
            .take(PER_DIGEST_MAX)
            .collect()
    }

    /// Adds signatures of one image.
    pub fn add(&mut self, digest: Digest, signatures: Vec<Signature>) {
        for signature in signatures {
            self.0.entry(digest).or_default().insert(signature);
        }
    }

    /// Replaces the annotation, or removes it if there are no signatures.
    pub fn write(&self, meta: &mut ObjectMeta) {
        if self.0.is_empty() {
            meta.annotations.remove(IMAGE_SIGNATURES);
        } else {
            let text = serde_json::to_string(&self.0).expect("digests serialize as strings");
            meta.annotations.insert(IMAGE_SIGNATURES.to_owned(), text);
        }
    }
}
