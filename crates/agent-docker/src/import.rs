//! Imports an image from the node's store: the engine pulls it from loopback, and so skips the layers that it has.
//!
//! Each import has its own port and a random repository name, so no other local user can read a private image.

use std::{net::Ipv4Addr, path::Path, sync::Arc, time::Duration};

use async_trait::async_trait;
use bollard::{
    Docker as Client,
    query_parameters::{ImportImageOptions, RemoveImageOptions},
};
use futures::TryStreamExt;
use skep_agent_runtime::{EngineImport, RuntimeError, engine_name};
use skep_api::image::DEFAULT_REGISTRY;
use skep_image_registry::{
    ByteStream, Descriptor, Error, Manifest, Reference, Source, Store, docker_archive, serve::Server,
};
use tokio::net::TcpListener;

use super::{Docker, error, images};

/// The engine answers only after it has read the whole archive.
const LOAD_TIMEOUT: Duration = Duration::from_hours(1);

/// Serves one image as `path:latest`.
struct SingleImage {
    store: Store,
    manifest: Manifest,
    path: String,
}

#[async_trait]
impl EngineImport for Docker {
    async fn import(&self, store: &Store, manifest: &Manifest, name: &Reference) -> Result<(), RuntimeError> {
        let client = &self.client().await?;
        let name = engine_name(name);
        match pull(client, store, manifest, &name).await {
            // A remote or rootless engine has another loopback.
            Err(RuntimeError::Engine(message)) if message.contains("connection refused") => {
                load(client, store, manifest, &name).await
            }
            outcome => outcome,
        }
    }

    async fn has_own_route(&self, image: &Reference) -> Result<bool, RuntimeError> {
        let info = self.client().await?.info().await.map_err(error::from)?;
        let registry = image.registry();
        let mirrors = info
            .registry_config
            .and_then(|config| config.mirrors)
            .unwrap_or_default();
        let is_mirrored = (registry == DEFAULT_REGISTRY && !mirrors.is_empty())
            || [registry, "_default"].iter().any(|host| {
                Path::new("/etc/docker/certs.d")
                    .join(host)
                    .join("hosts.toml")
                    .exists()
            });
        let is_loopback = registry.starts_with("127.") || registry.split(':').next() == Some("localhost");
        Ok(is_mirrored || (!is_loopback && info.https_proxy.is_some_and(|proxy| !proxy.is_empty())))
    }
}

async fn pull(client: &Client, store: &Store, manifest: &Manifest, name: &str) -> Result<(), RuntimeError> {
    let no_port = |error| RuntimeError::Engine(format!("cannot serve the image on loopback: {error}"));
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))
        .await
        .map_err(no_port)?;
    let path = format!("skep-import/{:032x}", rand::random::<u128>());
    let temporary = format!("{}/{path}:latest", listener.local_addr().map_err(no_port)?);
    let image = SingleImage {
        store: store.clone(),
        manifest: manifest.clone(),
        path,
    };
    tokio::select! {
        pulled = images::pull(client, &temporary, None) => pulled?,
        never = Server::new(Arc::new(image), None).run(listener) => match never {},
    }
    let tagged = images::tag(client, &temporary, name).await;
    client
        .remove_image(&temporary, None::<RemoveImageOptions>, None)
        .await
        .map_err(error::from)?;
    tagged
}

async fn load(client: &Client, store: &Store, manifest: &Manifest, name: &str) -> Result<(), RuntimeError> {
    let archive = docker_archive(store, manifest, name)?;
    let client = client.clone().with_timeout(LOAD_TIMEOUT);
    let body = bollard::body_try_stream(archive.map_err(std::io::Error::other));
    let progress = client.import_image(ImportImageOptions::default(), body, None);
    progress.try_for_each(async |_| Ok(())).await.map_err(error::from)
}

impl SingleImage {
    fn check(&self, image: &Reference) -> Result<(), Error> {
        (image.path() == self.path)
            .then_some(())
            .ok_or_else(|| Error::NotFound("no such repository".to_owned()))
    }
}

#[async_trait]
impl Source for SingleImage {
    async fn manifest(&self, image: &Reference) -> Result<Manifest, Error> {
        self.check(image)?;
        if image.tag() == Some("latest") || image.digest() == Some(self.manifest.digest) {
            return Ok(self.manifest.clone());
        }
        Err(Error::NotFound("no such manifest".to_owned()))
    }

    async fn blob(&self, image: &Reference, blob: &Descriptor, offset: u64) -> Result<ByteStream, Error> {
        self.check(image)?;
        // The engine checks the digest of all that it pulls.
        self.store.read_unverified(blob.digest, offset)
    }
}
