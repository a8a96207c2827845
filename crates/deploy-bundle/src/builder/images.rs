//! Adds images to a bundle: fetches and compresses their layers.

use std::{collections::BTreeSet, io};

use futures::TryStreamExt;
use skep_image_registry::{
    Descriptor, Digest, Manifest, Plan, Progress, Reference, Result, Source, media_type, verified,
};
use tokio_util::io::{StreamReader, SyncIoBridge};

use super::Builder;
use crate::{Image, layout::blob_name, platforms_of};

/// The treatment of uncompressed layers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Layers {
    /// The image keeps its digest.
    Keep,
    /// They are compressed, unless the name, a signature or an index depends on the manifest's digest. The image ID stays.
    Compress,
}

impl Builder {
    /// Adds an image under the name in its plan.
    pub async fn add_image(
        &mut self,
        source: &dyn Source,
        mut plan: Plan,
        origin: &str,
        layers: Layers,
        progress: &Progress,
    ) -> Result<()> {
        if layers == Layers::Compress && plan.manifests.len() == 1 && plan.image.digest().is_none() {
            self.compress_layers(source, &mut plan, progress).await?;
        }
        let mut inherited = layers_of(&self.base_plans);
        inherited.extend(self.diffs.keys());
        let mut fetched = Plan {
            manifests: Vec::new(),
            attachments: Vec::new(),
            ..plan.clone()
        };
        fetched.blobs.retain(|blob| !inherited.contains(&blob.digest));
        self.blobs.extend(fetched.blobs.iter().map(|blob| blob.digest));
        fetched
            .blobs
            .retain(|blob| !self.staging.has_computed(blob.digest));
        fetched
            .copy(source, &self.staging.store, &plan.image, progress)
            .await?;
        self.patch_layers(&plan).await?;
        for manifest in &plan.manifests {
            self.add_file(&blob_name(manifest.digest), manifest.bytes.clone())?;
        }
        self.contents.images.push(Image {
            name: plan.image.key(),
            digest: plan.root.digest,
            size: plan.size(),
            platforms: platforms_of(source, &plan).await?,
            attachments: plan.attachments.len(),
            origin: origin.to_owned(),
        });
        self.plans.push(plan);
        Ok(())
    }

    async fn compress_layers(
        &mut self,
        source: &dyn Source,
        plan: &mut Plan,
        progress: &Progress,
    ) -> Result<()> {
        let mut layers = plan.root.layers.clone();
        let plain = Vec::from_iter(
            layers
                .iter_mut()
                .filter(|layer| layer.media_type == media_type::LAYER),
        );
        progress.add_total(plain.iter().map(|layer| layer.size).sum());
        for layer in plain {
            *layer = self.compress_layer(source, &plan.image, layer, progress).await?;
        }
        if let Some(config) = plan.root.config.as_ref().filter(|_| layers != plan.root.layers) {
            plan.root = Manifest::image(config, &layers)?;
            plan.manifests = vec![plan.root.clone()];
            let mut seen = BTreeSet::new();
            plan.blobs = plan
                .root
                .blobs()
                .filter(|blob| seen.insert(blob.digest))
                .cloned()
                .collect();
        }
        Ok(())
    }

    async fn compress_layer(
        &mut self,
        source: &dyn Source,
        image: &Reference,
        layer: &Descriptor,
        progress: &Progress,
    ) -> Result<Descriptor> {
        if let Some(known) = self.compressed.get(&layer.digest) {
            progress.add_done(layer.size);
            return Ok(known.clone());
        }
        let progress = progress.clone();
        let content = verified(source.blob(image, layer, 0).await?, layer)
            .inspect_ok(move |chunk| progress.add_done(chunk.len() as u64))
            .map_err(io::Error::other);
        let blob = self
            .staging
            .compress(SyncIoBridge::new(StreamReader::new(content)))
            .await?;
        self.compressed.insert(layer.digest, blob.clone());
        Ok(blob)
    }
}

pub(super) fn layers_of<'a>(plans: impl IntoIterator<Item = &'a Plan>) -> BTreeSet<Digest> {
    let manifests = plans.into_iter().flat_map(|plan| &plan.manifests);
    manifests
        .flat_map(|manifest| &manifest.layers)
        .map(|layer| layer.digest)
        .collect()
}
