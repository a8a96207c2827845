//! Resolves an image name: by the cluster's catalog, then by the image's own registry, then by the node's cache.
//!
//! The store's names are the cache. They hold only images that anybody may run, so for a private image the registry checks
//! the credentials of every pull.

use std::{sync::LazyLock, time::Duration};

use async_trait::async_trait;
use skep_agent_runtime::blocking::blocking;
use skep_image_registry::{
    Auth, ByteStream, Descriptor, Digest, Error, Manifest, ManifestCache, Reference, Remote, Result, Sink,
    Source, attached_to, attachment, fetch_manifest,
};
use skep_image_transfer::Node;

/// A server that takes longer for a name counts as unreachable.
const CATALOG_TIMEOUT: Duration = Duration::from_secs(10);

/// Shared by all pulls, so that checking an unchanged tag spends nothing of a registry's quota.
static MANIFESTS: LazyLock<ManifestCache> = LazyLock::new(ManifestCache::default);

/// The images that one identity may read.
pub(super) struct Resolver {
    node: Node,
    remote: Remote,
}

/// A resolved name.
pub(super) struct ResolvedImage {
    pub(super) root: Manifest,
    pub(super) origin: Origin,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Origin {
    Pushed,
    /// Cached and then pinned: its registry has the platforms and blobs that the cluster lacks.
    Pinned,
    Registry,
    Cache,
}

/// The answer of the cluster.
pub(super) enum Lookup {
    Found(Box<ResolvedImage>),
    Absent,
    /// No server answers, and the name is not cached.
    Unknown(Error),
}

impl Resolver {
    pub(super) fn new(node: Node, auth: Auth) -> Self {
        Self {
            node,
            remote: Remote::new(auth).with_manifests(MANIFESTS.clone()),
        }
    }

    pub(super) async fn in_cluster(&self, image: &Reference) -> Result<Lookup> {
        let resolved = tokio::time::timeout(CATALOG_TIMEOUT, self.node.resolve(image)).await;
        let silent = || Error::Unavailable("the server does not answer".to_owned());
        let entry = match resolved.unwrap_or_else(|_| Err(silent())) {
            Ok(resolved) => resolved.entry,
            Err(error) => {
                return Ok(self
                    .cached(image)
                    .await
                    .map_or(Lookup::Unknown(error), |found| Lookup::Found(Box::new(found))));
            }
        };
        let was_pulled = entry.as_ref().is_some_and(|entry| !entry.pulled_by.is_empty());
        let origin = if was_pulled {
            Origin::Pinned
        } else {
            Origin::Pushed
        };
        let Some(digest) = entry.and_then(|entry| image.digest().or(entry.digest.parse().ok())) else {
            return Ok(Lookup::Absent);
        };
        let root = fetch_manifest(&self.node, &image.at(digest)).await?;
        Ok(Lookup::Found(Box::new(ResolvedImage { root, origin })))
    }

    /// Queries the image's registry; the cache stands in if that is unreachable, or the cluster is offline.
    pub(super) async fn outside(&self, image: &Reference) -> Result<ResolvedImage> {
        let Some(remote) = self.upstream() else {
            return self.cached(image).await.ok_or_else(|| not_in_cluster(image));
        };
        match fetch_manifest(remote, image).await {
            Ok(root) => {
                self.node.store().put_manifest(image, &root).await?;
                Ok(ResolvedImage {
                    root,
                    origin: Origin::Registry,
                })
            }
            Err(error @ Error::Unavailable(_)) => self.cached(image).await.ok_or(error),
            Err(error) => {
                self.forget(image).await?;
                Err(error)
            }
        }
    }

    /// Reports an image from outside to the catalog.
    pub(super) async fn record(&self, image: &Reference, found: &ResolvedImage) {
        if found.origin == Origin::Registry
            && attached_to(image).is_none()
            && let Err(error) = self.node.record(&image.key(), found.root.digest).await
        {
            tracing::debug!(%image, %error, "cannot record a pull in the catalog");
        }
    }

    /// Caches the name of a public image.
    pub(super) async fn remember(&self, image: &Reference, found: &ResolvedImage) -> Result<()> {
        if found.origin == Origin::Registry && self.remote.has_sent_credentials() {
            return self.forget(image).await;
        }
        self.node.store().put_name(image, &found.root).await
    }

    /// `None` in an offline cluster.
    pub(super) fn upstream(&self) -> Option<&dyn Source> {
        if self.node.is_offline() {
            None
        } else {
            Some(&self.remote)
        }
    }

    /// A digest counts if it belongs to a cached name of the same repository.
    async fn cached(&self, image: &Reference) -> Option<ResolvedImage> {
        let store = self.node.store();
        if let Some(digest) = image.digest() {
            let mut names = store.names().ok()?;
            names.retain(|name, _| name.repository() == image.repository());
            store
                .reachable(names.into_values().collect())
                .await
                .ok()?
                .get(&digest)?;
        }
        Some(ResolvedImage {
            root: store.manifest(image).await.ok()?,
            origin: Origin::Cache,
        })
    }

    async fn forget(&self, image: &Reference) -> Result<()> {
        let store = self.node.store().clone();
        let name = image.key();
        blocking(move || store.update_names(|names| names.retain(|known, _| *known != name))).await
    }
}

#[async_trait]
impl Source for Resolver {
    async fn manifest(&self, image: &Reference) -> Result<Manifest> {
        let found = match self.in_cluster(image).await? {
            Lookup::Found(found) => *found,
            Lookup::Unknown(error) if image.digest().is_none() && attached_to(image).is_none() => {
                return Err(error);
            }
            Lookup::Absent | Lookup::Unknown(_) => self.outside(image).await?,
        };
        if image.digest().is_none() {
            self.record(image, &found).await;
            self.remember(image, &found).await?;
        }
        Ok(found.root)
    }

    async fn blob(&self, image: &Reference, blob: &Descriptor, offset: u64) -> Result<ByteStream> {
        self.node.fetch(image, blob, self.upstream()).await?;
        self.node.store().read(blob.digest, offset)
    }

    async fn referrers(&self, image: &Reference, subject: Digest) -> Result<Vec<Descriptor>> {
        let name = attachment(image, subject, "");
        if let Lookup::Found(found) = self.in_cluster(&name).await? {
            self.remember(&name, &found).await?;
            return Ok(found.root.manifests);
        }
        let cached = self.cached(&name).await.map(|found| found.root.manifests);
        let Some(remote) = self.upstream() else {
            return Ok(cached.unwrap_or_default());
        };
        let root = match remote.referrers(image, subject).await {
            Err(error @ Error::Unavailable(_)) => return cached.ok_or(error),
            referrers => Manifest::index(&referrers?)?,
        };
        self.node.store().put_manifest(&name, &root).await?;
        let found = ResolvedImage {
            root,
            origin: Origin::Registry,
        };
        self.remember(&name, &found).await?;
        Ok(found.root.manifests)
    }
}

fn not_in_cluster(image: &Reference) -> Error {
    let name = image.familiar();
    Error::NotFound(format!(
        "the cluster is offline and has no image {name}: add it with `skep image push`, `skep image load` or a bundle"
    ))
}
