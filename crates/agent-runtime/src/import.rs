//! The engine's part in the node's registry.

use async_trait::async_trait;
use skep_image_registry::{Manifest, Reference, Store};

use super::RuntimeError;

/// No engine lets a client name an image `repository@digest`; a tag with this prefix and the digits stands in.
const ALIAS_PREFIX: &str = "skep-sha256-";

/// An engine that takes images from the node's store.
#[async_trait]
pub trait EngineImport: Send + Sync {
    /// Gives the engine a single-platform image whose blobs are all stored. The engine then knows it as `name`.
    async fn import(&self, store: &Store, manifest: &Manifest, name: &Reference) -> Result<(), RuntimeError>;

    /// True if the engine is configured to reach the image's registry through a mirror or a proxy.
    async fn has_own_route(&self, image: &Reference) -> Result<bool, RuntimeError>;
}

/// The tag of an imported image in the engine.
pub fn engine_name(image: &Reference) -> String {
    let alias = image
        .digest()
        .and_then(|digest| image.with_tag(&format!("{ALIAS_PREFIX}{}", digest.hex())).ok());
    alias.as_ref().unwrap_or(image).familiar()
}

/// Refuses a tag whose pull would redefine a digest.
pub fn refuse_alias(image: &str) -> Result<(), RuntimeError> {
    if image.contains(&format!(":{ALIAS_PREFIX}")) {
        return Err(RuntimeError::Invalid(format!(
            "tags that begin with {ALIAS_PREFIX} are reserved: name a digest as IMAGE@sha256:…"
        )));
    }
    Ok(())
}

/// An image's id is its config's digest in the classic store, and its manifest's in the containerd store.
pub fn engine_ids(manifest: &Manifest) -> Vec<String> {
    let digests = manifest
        .config
        .iter()
        .map(|config| config.digest)
        .chain([manifest.digest]);
    digests.map(|digest| digest.to_string()).collect()
}
