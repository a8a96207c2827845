//! Replaces the changed layers of a delta by patches against their predecessors in the base.

use std::{fs::File, io};

use skep_image_delta::{BLOB_BYTES_MIN, Base, likely_bases};
use skep_image_registry::{Descriptor, Plan, Result, media_type};

use super::{Builder, images::layers_of};
use crate::{contents::VERSION_OF_DIFFS, delta::Diff, layout::Member};

impl Builder {
    pub(super) async fn patch_layers(&mut self, plan: &Plan) -> Result<()> {
        let layers = layers_of([plan]);
        for layer in plan.blobs.iter().filter(|blob| layers.contains(&blob.digest)) {
            if layer.size >= BLOB_BYTES_MIN && self.blobs.contains(&layer.digest) {
                self.patch_layer(plan, layer).await?;
            }
        }
        Ok(())
    }

    /// The layer stays unless the patch saves a quarter.
    async fn patch_layer(&mut self, plan: &Plan, layer: &Descriptor) -> Result<()> {
        let (bases, members): (Vec<_>, Vec<_>) = self.predecessors(plan, layer).into_iter().unzip();
        if bases.is_empty() {
            return Ok(());
        }
        let store = self.staging.store.clone();
        let path = self.staging.path(layer.digest);
        let (patch, ()) = self
            .staging
            .write(move |output| {
                let mut files = Vec::new();
                for mut member in members {
                    io::copy(&mut member, files.push_mut(tempfile::tempfile_in(store.root())?))?;
                }
                let base = Base::new(&files, store.root())?;
                skep_image_delta::diff(base.signature(), &File::open(path)?, store.root(), output)
            })
            .await?;
        if patch.size < layer.size / 4 * 3 {
            self.blobs.remove(&layer.digest);
            self.blobs.insert(patch.digest);
            self.diffs.insert(
                layer.digest,
                Diff {
                    bases,
                    patch: patch.digest,
                },
            );
            self.contents.version = VERSION_OF_DIFFS;
        }
        Ok(())
    }

    /// Layers of the same repository that the base has whole, and that the image no longer has.
    fn predecessors(&self, plan: &Plan, layer: &Descriptor) -> Vec<(Descriptor, Member)> {
        let related = self
            .base_plans
            .iter()
            .filter(|old| old.image.repository() == plan.image.repository());
        let replaced = &layers_of(related) - &layers_of([plan]);
        let stored = replaced.into_iter().filter_map(|digest| {
            let member = self.base.as_ref()?.stored_blob(digest)?;
            let blob = Descriptor::new(media_type::OCTETS, digest, member.size);
            Some(((blob, member.clone()), member.size))
        });
        likely_bases(layer.size, stored)
    }
}
