//! [`Overlay`]: applies a delta's patches to the layers of its base.

use std::{
    collections::{BTreeMap, btree_map::Entry},
    fs::File,
    io::{self, Seek, SeekFrom},
    sync::Arc,
};

use async_trait::async_trait;
use futures::{StreamExt, TryStreamExt, stream};
use skep_image_delta::Base;
use skep_image_registry::{
    ByteStream, Descriptor, Digest, Error, Manifest, Reference, Result, Source, file_stream, scratch,
};
use tokio::sync::Mutex;

use super::{Diff, Patch};
use crate::{Bundle, blocking};

/// A bundle's images as a source, with patches applied to the layers of another source.
///
/// Restored layers stay in temporary files until it is dropped, so that a cut transfer resumes at once.
pub struct Overlay<'a> {
    bundle: &'a Bundle,
    base: Arc<dyn Source>,
    /// Locked while a layer is restored, which takes several times its size on disk.
    files: Mutex<Files>,
}

#[derive(Default)]
struct Files {
    /// Layers of the base, possibly partial.
    downloads: BTreeMap<Digest, File>,
    restored: BTreeMap<Digest, Arc<File>>,
}

impl<'a> Overlay<'a> {
    /// `base` has the images of the delta's base; a complete bundle never asks it.
    pub fn new(bundle: &'a Bundle, base: Arc<dyn Source>) -> Self {
        Self {
            bundle,
            base,
            files: Mutex::default(),
        }
    }

    /// The base is read when the stream is first polled.
    fn read(&self, image: &Reference, input: &Descriptor, offset: u64) -> ByteStream {
        if let Some(member) = self.bundle.stored_blob(input.digest) {
            return member.stream(offset);
        }
        let base = Arc::clone(&self.base);
        let image = image.clone();
        let input = input.clone();
        stream::once(async move { base.blob(&image, &input, offset).await })
            .try_flatten()
            .boxed()
    }

    async fn restore(&self, image: &Reference, layer: &Descriptor, diff: &Diff) -> Result<Arc<File>> {
        let Descriptor { digest, size, .. } = *layer;
        let mut files = self.files.lock().await;
        if let Some(file) = files.restored.get(&digest) {
            return Ok(Arc::clone(file));
        }
        let patch = self
            .bundle
            .stored_blob(diff.patch)
            .cloned()
            .ok_or_else(|| unfit(digest))?;
        for base in &diff.bases {
            let file = match files.downloads.entry(base.digest) {
                Entry::Occupied(entry) => entry.into_mut(),
                Entry::Vacant(entry) => entry.insert(scratch::file()?),
            };
            self.download(image, base, file).await?;
        }
        let bases = diff
            .bases
            .iter()
            .filter_map(|base| files.downloads.remove(&base.digest));
        let bases: Vec<File> = bases.collect();
        let file = blocking(move || apply(&bases, patch, digest, size)).await?;
        Ok(Arc::clone(files.restored.entry(digest).or_insert(Arc::new(file))))
    }

    /// Resumes at the end of the file.
    async fn download(&self, image: &Reference, blob: &Descriptor, file: &mut File) -> Result<()> {
        let offset = file
            .seek(SeekFrom::End(0))
            .map_err(|error| scratch::error(&error))?;
        if offset >= blob.size {
            return Ok(());
        }
        scratch::append(file, self.read(image, blob, offset)).await
    }
}

#[async_trait]
impl Source for Overlay<'_> {
    async fn manifest(&self, image: &Reference) -> Result<Manifest> {
        self.bundle.manifest(image).await
    }

    async fn blob(&self, image: &Reference, blob: &Descriptor, offset: u64) -> Result<ByteStream> {
        match self.bundle.patches.get(&blob.digest) {
            None => Ok(self.read(image, blob, offset)),
            Some(Patch::Diff(diff)) => {
                let file = self.restore(image, blob, diff).await?;
                Ok(file_stream(file, offset, blob.size.saturating_sub(offset)))
            }
            Some(Patch::Splice(splice)) => splice
                .stream(offset, |input, offset| self.read(image, input, offset))
                .ok_or_else(|| unfit(blob.digest)),
        }
    }
}

fn apply(bases: &[File], patch: impl io::Read, layer: Digest, size: u64) -> Result<File> {
    let output = scratch::file()?;
    let applied = Base::new(bases, &scratch::directory()).and_then(|base| base.apply(patch, size, &output));
    match applied.and_then(|()| output.metadata()) {
        Ok(written) if written.len() == size => Ok(output),
        Err(error) if error.raw_os_error().is_some() => Err(scratch::error(&error)),
        _ => Err(unfit(layer)),
    }
}

fn unfit(layer: Digest) -> Error {
    Error::Corrupt(format!(
        "the patch for the layer {} or its base is damaged: run `skep bundle verify`, or create the bundle without --since",
        layer.short()
    ))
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
