//! Reads images from the directory of a local engine with the classic store and `overlay2`. An export copies and hashes each layer
//! twice, and needs room for both copies.
//!
//! The layout is Docker's own (`layer/filestore.go` in moby). Everything in it is named by digest, so a misread layer is refused like
//! a damaged one.

use std::{collections::BTreeMap, fs, io, path::PathBuf};

use async_trait::async_trait;
use serde_json::Value;

use super::{EngineImage, split_layer::SplitLayer};
use crate::{
    ByteStream, Descriptor, Digest, Error, Manifest, Reference, Result, Source, bytes_stream, digest_of,
    media_type,
    stream::{blocking, corrupt, slice},
};

/// The images that were added, with the manifests that their export would have.
#[derive(Debug)]
pub struct EngineFiles {
    root: PathBuf,
    manifests: BTreeMap<Reference, Manifest>,
    configs: BTreeMap<Digest, Vec<u8>>,
    /// By the digest of the uncompressed layer.
    layers: BTreeMap<Digest, SplitLayer>,
}

impl EngineFiles {
    /// From the answer to `/info`. Without native diffs, a layer's directory may hold stubs that only a mount resolves.
    pub(super) fn of(info: &Value) -> Option<Self> {
        let mut status = info["DriverStatus"].as_array()?.iter();
        let is_plain = info["Driver"] == "overlay2"
            && status.any(|row| row[0] == "Native Overlay Diff" && row[1] == "true");
        is_plain.then_some(Self {
            root: info["DockerRootDir"].as_str()?.into(),
            manifests: BTreeMap::new(),
            configs: BTreeMap::new(),
            layers: BTreeMap::new(),
        })
    }

    /// Checks that all files of an image can be read. They cannot by a user other than root, or on another machine.
    pub async fn add(&mut self, name: &Reference, image: &EngineImage) -> Result<()> {
        let path = self.root.join("image/overlay2/imagedb/content/sha256");
        let path = path.join(image.id.hex());
        let config = fs::read(&path).map_err(Error::disk(&path))?;
        if digest_of(&config) != image.id {
            return Err(corrupt(image.id));
        }
        let mut layers = Vec::new();
        let mut below = None;
        for &digest in &image.layers {
            let chain = chain_id(below, digest);
            below = Some(chain);
            if !self.layers.contains_key(&digest) {
                self.layers.insert(digest, self.open_layer(chain).await?);
            }
            let size = self.layers[&digest].size();
            layers.push(Descriptor::new(media_type::LAYER, digest, size));
        }
        let manifest = Manifest::image(&Descriptor::of(media_type::CONFIG, &config), &layers)?;
        self.configs.insert(image.id, config);
        self.manifests.insert(name.key(), manifest);
        Ok(())
    }

    async fn open_layer(&self, chain: Digest) -> Result<SplitLayer> {
        let record = self.root.join("image/overlay2/layerdb/sha256").join(chain.hex());
        let directories = self.root.join("overlay2");
        blocking(move || {
            let open = || -> io::Result<_> {
                let directory = directories.join(fs::read_to_string(record.join("cache-id"))?.trim());
                SplitLayer::open(record.join("tar-split.json.gz"), directory.join("diff"))
            };
            open().map_err(Error::disk(&record))
        })
        .await
    }
}

/// The ID of a layer on top of others, by the OCI image specification.
fn chain_id(below: Option<Digest>, layer: Digest) -> Digest {
    below.map_or(layer, |below| digest_of(format!("{below} {layer}").as_bytes()))
}

#[async_trait]
impl Source for EngineFiles {
    async fn manifest(&self, image: &Reference) -> Result<Manifest> {
        let found = match image.digest() {
            Some(digest) => self.manifests.values().find(|known| known.digest == digest),
            None => self.manifests.get(&image.key()),
        };
        found
            .cloned()
            .ok_or_else(|| Error::NotFound(format!("the engine has no image {}", image.familiar())))
    }

    async fn blob(&self, _: &Reference, blob: &Descriptor, offset: u64) -> Result<ByteStream> {
        let content = match (self.configs.get(&blob.digest), self.layers.get(&blob.digest)) {
            (Some(config), _) => bytes_stream(config.clone()),
            (None, Some(layer)) => layer.stream()?,
            (None, None) => return Err(Error::NotFound(format!("the engine lacks {}", blob.digest))),
        };
        Ok(slice(content, offset, u64::MAX))
    }
}
