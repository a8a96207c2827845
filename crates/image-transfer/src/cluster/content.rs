//! Reads blobs from any node that has them, and uploads them to one node.

use async_trait::async_trait;
use bytes::{Bytes, BytesMut};
use futures::TryStreamExt;
use skep_image_registry::{
    BlobState, ByteStream, Descriptor, Digest, Error, MANIFEST_BYTES_MAX, Manifest, Reference, Result, Sink,
    Source, verified,
};
use skep_proto::{LocateBlobRequest, WriteBlob, blob_request::Operation};
use skep_sys::Locked;
use tokio::time::Instant;

use super::Cluster;
use crate::{link::Link, status::parse, throttle::Throttle};

const HOLDERS_TRIED_MAX: usize = 8;

impl Cluster {
    /// A node that has the whole blob, and its size.
    async fn holder(&self, digest: Digest, avoid: &mut Vec<String>) -> Result<(Link, u64)> {
        while avoid.len() < HOLDERS_TRIED_MAX {
            let request = LocateBlobRequest {
                digest: digest.to_string(),
                avoid: avoid.clone(),
                ..Default::default()
            };
            let node = self.locate(request).await?.node;
            if node.is_empty() {
                break;
            }
            let link = self.link(&node, digest);
            avoid.push(node);
            if let Ok(stat) = link.stat().await
                && stat.complete
            {
                return Ok((link, stat.size));
            }
        }
        Err(Self::lacks(digest))
    }

    pub(crate) fn lacks(digest: Digest) -> Error {
        Error::NotFound(format!(
            "no connected node has {digest}: start a node that has it, or push the image again"
        ))
    }

    pub(crate) async fn digest_of(&self, image: &Reference) -> Result<Digest> {
        if let Some(digest) = image.digest() {
            return Ok(digest);
        }
        parse(
            &self
                .resolve(image)
                .await?
                .entry
                .ok_or_else(|| crate::hub::unknown(image))?
                .digest,
        )
    }

    /// The same node until it fails, so that an image ends up in one place.
    async fn upload_link(&self, digest: Digest) -> Result<Link> {
        let known = self.upload_node.locked().clone();
        let node = match known {
            Some(node) => node,
            None => self.locate(LocateBlobRequest::default()).await?.node,
        };
        Ok(self.link(self.upload_node.locked().get_or_insert(node), digest))
    }
}

#[async_trait]
impl Source for Cluster {
    async fn manifest(&self, image: &Reference) -> Result<Manifest> {
        let digest = self.digest_of(image).await?;
        let mut avoid = Vec::new();
        loop {
            let (link, size) = self.holder(digest, &mut avoid).await?;
            if size > MANIFEST_BYTES_MAX as u64 {
                return Err(Error::Invalid(format!("{digest} is too large for a manifest")));
            }
            let content = verified(
                link.read(0..size, None, &Throttle::new()),
                &Descriptor::new("", digest, size),
            );
            match content.try_collect::<Vec<Bytes>>().await {
                Err(Error::Corrupt(_)) => link.report_damage().await,
                pieces => return Manifest::parse(pieces?.concat()),
            }
        }
    }

    async fn blob(&self, _: &Reference, blob: &Descriptor, offset: u64) -> Result<ByteStream> {
        let (link, _) = self.holder(blob.digest, &mut Vec::new()).await?;
        Ok(link.read(offset..blob.size, None, &Throttle::new()))
    }
}

#[async_trait]
impl Sink for Cluster {
    async fn blob_state(&self, _: &Reference, blob: &Descriptor) -> Result<BlobState> {
        let stat = self.upload_link(blob.digest).await?.stat().await;
        let stat = stat.inspect_err(|_| *self.upload_node.locked() = None)?;
        if stat.complete || Error::optional(self.holder(blob.digest, &mut Vec::new()).await)?.is_some() {
            return Ok(BlobState::Complete);
        }
        Ok(BlobState::Partial(stat.size.min(blob.size.saturating_sub(1))))
    }

    async fn put_blob(
        &self,
        _: &Reference,
        blob: &Descriptor,
        mut offset: u64,
        mut content: ByteStream,
    ) -> Result<()> {
        let link = self.upload_link(blob.digest).await?;
        let throttle = Throttle::new();
        let mut buffer = BytesMut::new();
        loop {
            let length = blob.size.saturating_sub(offset).min(throttle.piece_bytes());
            while buffer.len() < length as usize {
                let cut = || Error::Unavailable(format!("the source of {} ended early", blob.digest));
                buffer.extend_from_slice(&content.try_next().await?.ok_or_else(cut)?);
            }
            let data = buffer.split_to(length as usize).to_vec();
            let last = offset + length >= blob.size;
            let began = Instant::now();
            if link
                .send(Operation::Write(WriteBlob { offset, data, last }))
                .await?
                .complete
                || last
            {
                return Ok(());
            }
            throttle.measure(length, began.elapsed());
            offset += length;
        }
    }

    async fn put_name(&self, name: &Reference, manifest: &Manifest) -> Result<()> {
        let node = self.upload_link(manifest.digest).await?.node;
        self.register(name, manifest.digest, &node, "").await
    }
}
