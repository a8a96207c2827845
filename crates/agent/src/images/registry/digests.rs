//! The digest behind a tag. The engine does not learn it from an import.

use skep_agent_runtime::{RuntimeError, engine_ids};
use skep_image_registry::{Digest, Platform, Reference, Source, platform_manifest};

use super::Registry;

impl Registry {
    /// The digest of a tag that is pushed or pinned.
    pub(crate) async fn kept_digest(&self, tag: &Reference) -> Result<Option<Digest>, RuntimeError> {
        let resolved = self.node.resolve(&self.cluster_name(tag)?).await?;
        Ok(resolved.entry.and_then(|entry| entry.digest.parse().ok()))
    }

    /// The digest with which the engine's image `id` was pulled through the node's store.
    pub(crate) async fn pulled_digest(&self, tag: &Reference, id: &str) -> Option<Digest> {
        let tag = self.cluster_name(tag).ok()?;
        if let Some(digest) = self.digest_if_stored(&tag, id).await {
            return Some(digest);
        }
        // The store keeps no names of private images.
        for digest in self.node.recorded_digests(&tag).await.ok()? {
            if self.digest_if_stored(&tag.at(digest), id).await.is_some() {
                return Some(digest);
            }
        }
        None
    }

    async fn digest_if_stored(&self, name: &Reference, id: &str) -> Option<Digest> {
        let store = self.node.store();
        let root = store.manifest(name).await.ok()?;
        let manifest = platform_manifest(store, name, &root, &Platform::host())
            .await
            .ok()?;
        engine_ids(&manifest)
            .iter()
            .any(|known| known == id)
            .then_some(root.digest)
    }
}
