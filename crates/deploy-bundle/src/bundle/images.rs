//! A bundle as a source of images.

use std::collections::BTreeSet;

use async_trait::async_trait;
use skep_image_registry::{
    ByteStream, CopyOptions, Descriptor, Digest, Error, Manifest, Plan, Reference, Result, Source,
    bytes_stream, digest_of,
};

use super::{Bundle, programs::EMPTY_CONFIG};
use crate::layout::{Member, blob_name};

impl Bundle {
    /// The manifests, blobs and signatures of each image. A delta has all manifests, but not all layers.
    pub async fn plans(&self) -> Result<Vec<Plan>> {
        let options = CopyOptions {
            platforms: Vec::new(),
            signatures: true,
        };
        let mut plans = Vec::new();
        for image in &self.contents.images {
            plans.push(Plan::read(self, &image.name, &options).await?);
        }
        Ok(plans)
    }

    /// True if a cluster with the images and programs of `base` has all that this delta leaves out.
    pub async fn builds_on(&self, base: &Self) -> Result<bool> {
        let layers = |plans: Vec<Plan>| {
            BTreeSet::from_iter(plans.iter().flat_map(|plan| &plan.blobs).map(|blob| blob.digest))
        };
        let present = layers(base.plans().await?);
        let is_there = |digest: &Digest| self.stored_blob(*digest).is_some() || present.contains(digest);
        let can_be_had = |digest: &Digest| {
            is_there(digest)
                || self
                    .patches
                    .get(digest)
                    .is_some_and(|patch| patch.inputs().iter().all(is_there))
        };
        let has_programs = self.base_with_programs().is_none() || self.contents.tools == base.contents.tools;
        Ok(has_programs && layers(self.plans().await?).iter().all(can_be_had))
    }

    pub(crate) fn stored_blob(&self, digest: Digest) -> Option<&Member> {
        self.members.get(&blob_name(digest))
    }

    fn lacks(&self, part: impl std::fmt::Display) -> Error {
        Error::NotFound(format!("{} does not contain {part}", self.path.display()))
    }
}

#[async_trait]
impl Source for Bundle {
    async fn manifest(&self, image: &Reference) -> Result<Manifest> {
        let digest = image.digest().or_else(|| self.names.get(image).copied());
        if let Some(digest) = digest.filter(|digest| self.stored_blob(*digest).is_some()) {
            return Manifest::parse(self.file(&blob_name(digest))?);
        }
        match self.program_manifest() {
            Some((name, manifest)) if name == *image || digest == Some(manifest.digest) => Ok(manifest),
            _ => Err(self.lacks(image.familiar())),
        }
    }

    async fn blob(&self, _: &Reference, blob: &Descriptor, offset: u64) -> Result<ByteStream> {
        match self.stored_blob(blob.digest) {
            Some(member) => Ok(member.stream(offset)),
            None if blob.digest == digest_of(EMPTY_CONFIG) => Ok(bytes_stream(
                EMPTY_CONFIG.get(offset as usize..).unwrap_or_default(),
            )),
            None => Err(self.lacks(blob.digest)),
        }
    }
}
