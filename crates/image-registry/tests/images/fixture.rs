//! A store in a temporary directory, with tiny images.

use std::ops::Deref;

use serde_json::json;
use skep_image_registry::{CopyOptions, Descriptor, Manifest, Reference, Sink, Store, digest_of, media_type};
use tempfile::TempDir;

pub(crate) const EVERYTHING: CopyOptions = CopyOptions {
    platforms: Vec::new(),
    signatures: true,
};

pub(crate) struct TestStore {
    store: Store,
    pub(crate) directory: TempDir,
}

pub(crate) fn name(text: &str) -> Reference {
    text.parse().unwrap()
}

impl TestStore {
    pub(crate) fn new() -> Self {
        let directory = tempfile::tempdir().unwrap();
        Self {
            store: Store::new(directory.path().join("store")),
            directory,
        }
    }

    pub(crate) async fn image(&self, image: &str, layer: &str) -> Manifest {
        let config = json!({"rootfs": {"diff_ids": [digest_of(layer.as_bytes())]}}).to_string();
        let config = self.put_bytes(media_type::CONFIG, config).await.unwrap();
        let layer = self.put_bytes(media_type::LAYER, layer.to_owned()).await.unwrap();
        self.put(image, Manifest::image(&config, &[layer]).unwrap()).await
    }

    pub(crate) async fn index(&self, image: &str, platforms: &[&str]) -> Manifest {
        let mut entries = Vec::new();
        for platform in platforms {
            entries.push(Descriptor {
                platform: platform.parse().ok(),
                ..self.image(image, platform).await.descriptor()
            });
        }
        self.put(image, Manifest::index(&entries).unwrap()).await
    }

    pub(crate) async fn put(&self, image: &str, manifest: Manifest) -> Manifest {
        self.put_manifest(&name(image), &manifest).await.unwrap();
        self.put_name(&name(image), &manifest).await.unwrap();
        manifest
    }
}

impl Deref for TestStore {
    type Target = Store;

    fn deref(&self) -> &Store {
        &self.store
    }
}
