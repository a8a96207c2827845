//! The two traits through which images move, and verified reads from a source.

use async_trait::async_trait;
use bytes::Bytes;

use crate::{
    ByteStream, Descriptor, Digest, Error, Manifest, Platform, Reference, Result,
    stream::{collect, corrupt},
    verified,
};

/// How deeply indexes may nest.
pub(crate) const DEPTH_MAX: usize = 4;

/// A place to read images from.
#[async_trait]
pub trait Source: Send + Sync {
    /// The manifest or index with the reference's digest, or else its tag. Callers use [`fetch_manifest`].
    async fn manifest(&self, image: &Reference) -> Result<Manifest>;

    /// A blob of the image's repository from `offset` on, not verified.
    async fn blob(&self, image: &Reference, blob: &Descriptor, offset: u64) -> Result<ByteStream>;

    /// The manifests whose `subject` is this digest. By default the index at the tag `sha256-HEX`, which
    /// [`copy`](crate::copy()) writes.
    async fn referrers(&self, image: &Reference, subject: Digest) -> Result<Vec<Descriptor>> {
        tagged_referrers(self, image, subject).await
    }
}

/// A place to write images to: blobs first, then manifests (children before their index), then names.
#[async_trait]
pub trait Sink: Send + Sync {
    /// How much of the blob the sink has.
    async fn blob_state(&self, image: &Reference, blob: &Descriptor) -> Result<BlobState>;

    /// Writes a blob from `offset` on and verifies all of it. `offset` is 0, or what [`Sink::blob_state`] returned.
    async fn put_blob(
        &self,
        image: &Reference,
        blob: &Descriptor,
        offset: u64,
        content: ByteStream,
    ) -> Result<()>;

    /// Stores a manifest under its digest. An index may lack the children of other platforms.
    async fn put_manifest(&self, image: &Reference, manifest: &Manifest) -> Result<()> {
        self.put_blob(
            image,
            &manifest.descriptor(),
            0,
            crate::bytes_stream(manifest.bytes.clone()),
        )
        .await
    }

    /// Names a stored manifest `repository:tag` or `repository@digest`.
    async fn put_name(&self, name: &Reference, manifest: &Manifest) -> Result<()>;
}

/// How much of a blob a [`Sink`] has.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BlobState {
    /// All of it, verified.
    Complete,
    /// This many bytes from its start; 0 for a missing blob.
    Partial(u64),
}

/// Reads a manifest, and checks it against the reference's digest.
pub async fn fetch_manifest(source: &dyn Source, image: &Reference) -> Result<Manifest> {
    let manifest = source.manifest(image).await?;
    match image.digest() {
        Some(digest) if digest != manifest.digest => Err(corrupt(digest)),
        _ => Ok(manifest),
    }
}

/// Descends from an index to a platform's manifest; returns any other `root` as it is.
pub async fn platform_manifest(
    source: &dyn Source,
    image: &Reference,
    root: &Manifest,
    platform: &Platform,
) -> Result<Manifest> {
    let mut manifest = root.clone();
    for _ in 0..=DEPTH_MAX {
        if !manifest.is_index() {
            return Ok(manifest);
        }
        let entry = manifest
            .select(platform)
            .ok_or_else(|| no_platform(image, &manifest, std::slice::from_ref(platform)))?;
        manifest = fetch_manifest(source, &image.at(entry.digest)).await?;
    }
    Err(too_deep(image))
}

/// Reads a small blob into memory, verified.
pub async fn read_blob(
    source: &dyn Source,
    image: &Reference,
    blob: &Descriptor,
    bytes_max: usize,
) -> Result<Bytes> {
    let content = verified(source.blob(image, blob, 0).await?, blob);
    collect(content, bytes_max, &format!("the blob {}", blob.digest)).await
}

/// The tag `sha256-HEX` with a suffix: `.sig`, `.att` or `.sbom` for cosign, none for the index of referrers.
pub fn attachment(image: &Reference, subject: Digest, suffix: &'static str) -> Reference {
    image
        .with_tag(&format!("sha256-{}{suffix}", subject.hex()))
        .expect("a digest and a fixed suffix make a valid tag")
}

/// The subject, if the name is an [`attachment`].
pub fn attached_to(name: &Reference) -> Option<Digest> {
    Digest::from_hex(name.tag()?.strip_prefix("sha256-")?.split('.').next()?).ok()
}

pub(crate) async fn tagged_referrers(
    source: &(impl Source + ?Sized),
    image: &Reference,
    subject: Digest,
) -> Result<Vec<Descriptor>> {
    let index = Error::optional(source.manifest(&attachment(image, subject, "")).await)?;
    Ok(index.map_or_default(|index| index.manifests))
}

pub(crate) fn no_platform(image: &Reference, index: &Manifest, wanted: &[Platform]) -> Error {
    let offered = index.manifests.iter().filter_map(|entry| entry.platform.as_ref());
    let offered: Vec<_> = offered
        .filter(|platform| platform.os != "unknown")
        .take(16)
        .map(Platform::to_string)
        .collect();
    let wanted: Vec<_> = wanted.iter().map(Platform::to_string).collect();
    Error::NotFound(format!(
        "{} is not built for {}, only for {}",
        image.familiar(),
        wanted.join(" or "),
        offered.join(", ").escape_debug()
    ))
}

pub(crate) fn too_deep(image: &Reference) -> Error {
    Error::Invalid(format!(
        "the indexes of {} are nested more than {DEPTH_MAX} deep",
        image.familiar()
    ))
}
