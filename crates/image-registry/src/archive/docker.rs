//! The format of `docker save` and `docker load`.

use std::collections::BTreeMap;

use futures::{StreamExt, stream};
use serde::{Deserialize, Serialize};

use super::Archive;
use crate::{
    ByteStream, Descriptor, Digest, Error, Hasher, Manifest, Result, Store, bytes_stream, media_type,
};

const BLOCK_BYTES: u64 = 512;

/// An image in `manifest.json`.
#[derive(Serialize, Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Entry {
    config: String,
    repo_tags: Option<Vec<String>>,
    layers: Option<Vec<String>>,
}

#[derive(Deserialize)]
struct Config {
    rootfs: RootFs,
}

#[derive(Deserialize)]
struct RootFs {
    diff_ids: Option<Vec<Digest>>,
}

/// Streams a stored single-platform image as input for `docker load`.
pub fn docker_archive(store: &Store, manifest: &Manifest, name: &str) -> Result<ByteStream> {
    let entry = Entry {
        config: manifest.config.iter().map(|config| config.digest.hex()).collect(),
        repo_tags: Some(vec![name.to_owned()]),
        layers: Some(manifest.layers.iter().map(|layer| layer.digest.hex()).collect()),
    };
    let list = serde_json::json!([entry]).to_string();
    let mut parts = vec![tar_member(
        "manifest.json",
        list.len() as u64,
        bytes_stream(list),
    )?];
    let blobs: BTreeMap<Digest, u64> = manifest.blobs().map(|blob| (blob.digest, blob.size)).collect();
    for (digest, size) in blobs {
        parts.push(tar_member(&digest.hex(), size, store.read(digest, 0)?)?);
    }
    parts.push(tar_end());
    Ok(stream::iter(parts).flatten().boxed())
}

pub(super) fn tar_member(path: &str, size: u64, content: ByteStream) -> Result<ByteStream> {
    let mut header = tar::Header::new_gnu();
    header.set_path(path).map_err(Error::disk(path.as_ref()))?;
    header.set_size(size);
    header.set_mode(0o644);
    header.set_cksum();
    let padding = zeros(size.next_multiple_of(BLOCK_BYTES) - size);
    Ok(bytes_stream(header.as_bytes().to_vec())
        .chain(content)
        .chain(padding)
        .boxed())
}

pub(super) fn tar_end() -> ByteStream {
    zeros(2 * BLOCK_BYTES)
}

fn zeros(count: u64) -> ByteStream {
    bytes_stream(vec![0; count as usize])
}

impl Archive {
    pub(super) async fn read_docker(&mut self) -> Result<()> {
        let entries: Option<Vec<Entry>> = serde_json::from_slice(&self.document("manifest.json").await?)
            .map_err(|error| self.invalid(format!("manifest.json: {error}")))?;
        for entry in entries.unwrap_or_default() {
            let manifest = self
                .generate(entry.config, entry.layers.unwrap_or_default())
                .await?;
            let names = entry.repo_tags.unwrap_or_default();
            if names.is_empty() {
                self.unnamed.push(manifest.digest);
            }
            for name in &names {
                self.add(Some(name), manifest.digest)?;
            }
            self.generated.insert(manifest.digest, manifest);
        }
        Ok(())
    }

    /// An uncompressed layer's digest is its diff ID, so only compressed layers are read here.
    async fn generate(&mut self, config_path: String, layer_paths: Vec<String>) -> Result<Manifest> {
        let text = self.document(&config_path).await?;
        let config: Config = serde_json::from_slice(&text)
            .map_err(|error| self.invalid(format!("{config_path:?}: {error}")))?;
        let diff_ids = config.rootfs.diff_ids.unwrap_or_default();
        if diff_ids.len() != layer_paths.len() {
            return Err(self.invalid(format!(
                "{config_path:?} and manifest.json differ in the number of layers"
            )));
        }
        let mut layers = Vec::new();
        for (path, diff_id) in layer_paths.into_iter().zip(diff_ids) {
            let member = self.find(&path)?;
            let layer_type = member.layer_type();
            let digest = match layer_type {
                media_type::LAYER => diff_id,
                _ => Hasher::of(member.stream(0)).await?.finish(),
            };
            layers.push(Descriptor::new(layer_type, digest, member.size));
            self.paths.insert(digest, path);
        }
        let config = Descriptor::of(media_type::CONFIG, &text);
        self.paths.insert(config.digest, config_path);
        Manifest::image(&config, &layers)
    }
}
