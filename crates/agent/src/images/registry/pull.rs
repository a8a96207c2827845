//! Pulls a pod's image through the node's store. The engine's own pull is the fallback.

use futures::{StreamExt, TryStreamExt, stream};
use skep_agent_runtime::{Credentials, EngineImport, Runtime, RuntimeError, engine_ids, refuse_alias};
use skep_image_registry::{Auth, Error, Manifest, Platform, Reference, Sink, Source, platform_manifest};

use super::{
    Registry, auth,
    resolver::{Lookup, Origin, ResolvedImage, Resolver},
};

const PARALLEL_BLOBS: usize = 3;

struct Pull<'a> {
    registry: &'a Registry,
    runtime: &'a dyn Runtime,
    engine: &'a dyn EngineImport,
    resolver: Resolver,
    credentials: Option<&'a Credentials>,
    /// The name in the pod and in the engine.
    name: Reference,
    /// The name in the cluster.
    image: Reference,
    /// The id of the image that has this name in the engine now.
    present: Option<String>,
}

impl Registry {
    /// True if a pull of `image` needs no registry outside the cluster.
    pub(crate) async fn has(&self, image: &str) -> bool {
        let Some(image) = image.parse().ok().and_then(|name| self.cluster_name(&name).ok()) else {
            return false;
        };
        let resolver = Resolver::new(self.node.clone(), Auth::Anonymous);
        matches!(resolver.in_cluster(&image).await, Ok(Lookup::Found(found)) if found.origin != Origin::Pinned)
    }

    /// If a tag means another image in the cluster than the engine's with the id `present`: that image's name by digest.
    /// While no server answers, the tag means what the node has learned last.
    pub(crate) async fn replacement(
        &self,
        image: &str,
        present: &str,
    ) -> Result<Option<String>, RuntimeError> {
        let Some(name) = image
            .parse::<Reference>()
            .ok()
            .filter(|name| name.digest().is_none())
        else {
            return Ok(None);
        };
        let image = self.cluster_name(&name)?;
        let resolver = Resolver::new(self.node.clone(), Auth::Anonymous);
        let Lookup::Found(found) = resolver.in_cluster(&image).await? else {
            return Ok(None);
        };
        if let Err(error) = resolver.remember(&image, &found).await {
            tracing::warn!(%image, %error, "cannot cache an image's name");
        }
        let manifest = platform_manifest(&self.node, &image, &found.root, &Platform::host()).await;
        let is_same = found.root.digest.to_string() == present
            || manifest
                .as_ref()
                .is_ok_and(|manifest| engine_ids(manifest).iter().any(|id| id == present));
        // Without a server, missing blobs cannot be fetched.
        let is_out_of_reach = found.origin == Origin::Cache
            && !manifest.is_ok_and(|manifest| self.node.store().has_blobs(&manifest));
        Ok((!is_same && !is_out_of_reach).then(|| name.at(found.root.digest).familiar()))
    }

    /// Makes the engine know the current version of `image` under that name.
    pub(crate) async fn pull(
        &self,
        runtime: &dyn Runtime,
        image: &str,
        credentials: Option<&Credentials>,
    ) -> Result<(), RuntimeError> {
        let Some(engine) = runtime.importer() else {
            return runtime.pull(image, credentials).await;
        };
        refuse_alias(image)?;
        let name = match image.parse::<Reference>() {
            Ok(name) => name,
            Err(error) if self.node.is_offline() => return Err(RuntimeError::Invalid(error.to_string())),
            // The engine also knows digests other than SHA-256.
            Err(_) => return runtime.pull(image, credentials).await,
        };
        let in_cluster = self.cluster_name(&name)?;
        // Credentials for the node's address must not reach the registry that the rest of the name points to.
        let auth = if in_cluster == name {
            auth(credentials.cloned())
        } else {
            Auth::Anonymous
        };
        let pull = Pull {
            registry: self,
            runtime,
            engine,
            resolver: Resolver::new(self.node.clone(), auth),
            credentials,
            present: runtime.image(image).await?.map(|info| info.id),
            image: in_cluster,
            name,
        };
        let _in_use = self.blobs_in_use.read().await;
        pull.run().await
    }
}

impl Pull<'_> {
    async fn run(&self) -> Result<(), RuntimeError> {
        match self.resolver.in_cluster(&self.image).await? {
            Lookup::Found(found) => self.install(&found).await,
            _ if self.registry.node.is_offline() && self.present.is_some() => Ok(()),
            // The tag may have been pushed, and a third party's image of that name must not run in its place.
            Lookup::Unknown(error) if self.present.is_none() && self.image.digest().is_none() => {
                Err(RuntimeError::Engine(format!(
                    "cannot look up {} in the cluster: {error}",
                    self.image.familiar()
                )))
            }
            _ if self.registry.node.is_offline() => self.through_cache().await,
            _ if self.engine.has_own_route(&self.image).await? => self.by_engine().await,
            _ => self.through_cache_or_by_engine().await,
        }
    }

    /// The engine may have more means: client certificates, `insecure-registries`, older manifest formats.
    async fn through_cache_or_by_engine(&self) -> Result<(), RuntimeError> {
        let Err(first) = self.through_cache().await else {
            return Ok(());
        };
        tracing::info!(image = %self.image, error = %first, "cannot pull through the cluster's cache; the engine tries itself");
        match (self.by_engine().await, first) {
            // The registry's answer is more informative than the engine's failure to get one.
            (
                Err(RuntimeError::Engine(_)),
                answer @ (RuntimeError::NotFound(_) | RuntimeError::Unauthorized(_)),
            ) => Err(answer),
            (outcome, _) => outcome,
        }
    }

    async fn through_cache(&self) -> Result<(), RuntimeError> {
        self.install(&self.resolver.outside(&self.image).await?).await
    }

    async fn by_engine(&self) -> Result<(), RuntimeError> {
        let user = auth(self.credentials.cloned()).credentials(&self.name).await;
        let credentials = user
            .clone()
            .ok()
            .flatten()
            .map(|user| Credentials::new(&self.name, user));
        match (
            self.runtime
                .pull(&self.name.familiar(), credentials.as_ref())
                .await,
            user,
        ) {
            (Err(RuntimeError::Unauthorized(_)), Err(broken_helper)) => Err(broken_helper.into()),
            (outcome, _) => outcome,
        }
    }

    async fn install(&self, found: &ResolvedImage) -> Result<(), RuntimeError> {
        let node = &self.registry.node;
        let origin = self
            .resolver
            .upstream()
            .filter(|_| matches!(found.origin, Origin::Registry | Origin::Pinned));
        let manifest = match origin {
            // Not from the store: an index must not adopt the manifest of a private image.
            Some(registry) if found.origin == Origin::Registry => self.select(registry, found).await?,
            Some(registry) => match self.select(node, found).await {
                Ok(manifest) => manifest,
                Err(_) => self.select(registry, found).await?,
            },
            None => self.select(node, found).await?,
        };
        node.store().put_manifest(&self.image, &manifest).await?;
        if self
            .present
            .as_ref()
            .is_none_or(|id| !engine_ids(&manifest).contains(id))
        {
            self.fetch_blobs(&manifest, origin).await?;
            self.import(&manifest).await?;
        }
        if node.store().has_blobs(&manifest) {
            self.resolver.record(&self.image, found).await;
        }
        if let Err(error) = self.resolver.remember(&self.image, found).await {
            tracing::warn!(image = %self.image, %error, "cannot cache an image's name");
        }
        Ok(())
    }

    async fn select(&self, source: &dyn Source, found: &ResolvedImage) -> Result<Manifest, Error> {
        platform_manifest(source, &self.image, &found.root, &Platform::host()).await
    }

    async fn import(&self, manifest: &Manifest) -> Result<(), RuntimeError> {
        let store = self.registry.node.store();
        let Err(error) = self.engine.import(store, manifest, &self.name).await else {
            return Ok(());
        };
        if !matches!(error, RuntimeError::Unavailable(_)) {
            for blob in manifest.blobs() {
                store.verify(blob.digest).await.ok();
            }
        }
        if store.has_blobs(manifest) {
            return Err(error);
        }
        Err(RuntimeError::Engine(
            "a layer was damaged on this node's disk; the next attempt fetches it again".to_owned(),
        ))
    }

    async fn fetch_blobs(&self, manifest: &Manifest, origin: Option<&dyn Source>) -> Result<(), Error> {
        let node = &self.registry.node;
        let fetches: Vec<_> = manifest
            .blobs()
            .map(|blob| node.fetch(&self.image, blob, origin))
            .collect();
        stream::iter(fetches)
            .buffer_unordered(PARALLEL_BLOBS)
            .try_collect()
            .await
    }
}
