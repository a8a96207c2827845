//! Receives a layer as a patch against layers of other versions of its image.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs::File,
    io,
    path::{Path, PathBuf},
    sync::Arc,
};

use futures::TryStreamExt;
use skep_image_delta::{BLOB_BYTES_MIN, Base, likely_bases};
use skep_image_registry::{Descriptor, Digest, Error, Manifest, Reference, Result, digest_of, file_stream};
use skep_proto::{ReadBlob, blob_request::Operation};
use tokio::time::Instant;

use super::{Node, disk};
use crate::{
    link::{Link, STALL_MAX},
    throttle::Throttle,
};

impl Node {
    /// The stored layers of the repository that the blob may replace: those closest in size, outside its own image.
    pub(super) async fn bases(&self, image: &Reference, blob: &Descriptor) -> Vec<PathBuf> {
        if blob.size < BLOB_BYTES_MIN {
            return Vec::new();
        }
        let mut layers = BTreeMap::new();
        let mut siblings = BTreeSet::new();
        for manifest in self.manifests_of(image.repository()).await {
            let digests = manifest.layers.iter().map(|layer| layer.digest);
            if digests.clone().any(|digest| digest == blob.digest) {
                siblings.extend(digests);
            } else {
                layers.extend(digests.filter_map(|digest| Some((digest, self.store().size(digest)?))));
            }
        }
        layers.retain(|digest, _| !siblings.contains(digest));
        likely_bases(blob.size, layers)
            .iter()
            .map(|digest| self.store().path(*digest))
            .collect()
    }

    /// As far as they can be read: a missing base only costs bytes.
    async fn manifests_of(&self, repository: &str) -> Vec<Manifest> {
        let mut names = self.store().names().unwrap_or_default();
        names.retain(|name, _| name.repository() == repository);
        let mut pending: Vec<Digest> = names.into_values().collect();
        if let Ok(cluster) = self.cluster()
            && let Ok(catalog) = cluster.repository(repository).await
        {
            pending.extend(
                catalog
                    .images
                    .iter()
                    .filter_map(|entry| entry.digest.parse::<Digest>().ok()),
            );
        }
        let mut seen = BTreeSet::new();
        let mut manifests = Vec::new();
        while let Some(digest) = pending.pop() {
            if seen.insert(digest)
                && let Ok(manifest) = self.store().read_manifest(digest).await
            {
                pending.extend(manifest.manifests.iter().map(|child| child.digest));
                manifests.push(manifest);
            }
        }
        manifests
    }

    /// After `Unavailable`, another call resumes the patch. After other errors the whole blob is needed.
    pub(super) async fn fetch_delta(
        &self,
        link: &Link,
        blob: &Descriptor,
        bases: &[PathBuf],
        throttle: &Throttle,
    ) -> Result<()> {
        if !link.stat().await?.complete {
            return Err(Error::NotFound(format!(
                "node {} is still fetching the blob",
                link.node
            )));
        }
        let root = self.store().root();
        disk::require_free_space(
            root,
            3 * (blob.size + bases.iter().map(|base| disk::length(base)).sum::<u64>()),
        )?;
        let bases: io::Result<Vec<_>> = bases.iter().map(File::open).collect();
        let scratch = root.to_owned();
        let base = disk::blocking(move || Base::new(&bases?, &scratch))
            .await
            .map_err(Error::disk(root))?;
        let bytes = request_patch(link, base.signature()).await?;
        if bytes >= blob.size {
            return Err(Error::Invalid("the patch is no smaller than the blob".to_owned()));
        }
        let signature = digest_of(base.signature());
        let patch = self.store().partial_path(digest_of(
            format!("{} {signature} {bytes}", blob.digest).as_bytes(),
        ));
        let mut pieces = link.read(disk::length(&patch)..bytes, Some(signature), throttle);
        while let Some(piece) = pieces.try_next().await? {
            disk::write_at(&patch, disk::length(&patch), piece).await?;
        }
        let applied = self.apply(base, &patch, blob).await;
        disk::discard(&patch);
        applied.inspect(|()| tracing::info!(blob = %blob.digest, from = link.node, bytes, of = blob.size, "fetched a delta"))
    }

    async fn apply(&self, base: Base, patch: &Path, blob: &Descriptor) -> Result<()> {
        let path = patch.to_owned();
        let scratch = self.store().root().to_owned();
        let size = blob.size;
        let restored = disk::blocking(move || {
            let output = tempfile::tempfile_in(scratch)?;
            base.apply(File::open(path)?, size, &output)
                .map(|()| Arc::new(output))
        });
        let content = file_stream(restored.await.map_err(Error::disk(patch))?, 0, size);
        self.store().write(blob, 0, content).await
    }
}

/// Returns the size of the patch once it is ready. The signature is sent only if the sender does not know it.
async fn request_patch(link: &Link, signature: &[u8]) -> Result<u64> {
    let poll = Operation::Read(ReadBlob {
        patch: digest_of(signature).to_string(),
        ..ReadBlob::default()
    });
    if Error::optional(link.send(poll.clone()).await)?.is_none() {
        link.send(Operation::Diff(signature.to_vec())).await?;
    }
    let began = Instant::now();
    while began.elapsed() < STALL_MAX {
        let state = link.send(poll.clone()).await?;
        if state.complete {
            return Ok(state.size);
        }
    }
    Err(link.stalled())
}
