//! [`Node`]: an agent's part of the registry.

mod delta;
mod disk;
mod fetch;
mod hold;
mod patches;
mod peers;
mod serve;

use std::{
    collections::BTreeSet,
    fs,
    path::PathBuf,
    sync::{Arc, OnceLock},
};

use async_trait::async_trait;
use skep_image_registry::{
    ByteStream, Descriptor, Digest, Error, Manifest, Reference, Result, Source, Store,
};
use skep_proto::{ImageEntry, ImageLogin};
use tokio::sync::Notify;
use tokio_util::sync::{CancellationToken, DropGuard};

pub use self::{disk::free_bytes, peers::Peering};
use crate::{
    Cluster, Resolved,
    hub::is_kept,
    status::{await_response, parse},
};

/// Fetches blobs into a store, and serves them to other nodes. It opens no port and starts no task until it is used.
#[derive(Clone)]
pub struct Node(Arc<Inner>);

/// A node's connections.
pub struct Uplink {
    /// The current session's server, if any.
    pub cluster: Box<dyn Fn() -> Option<Cluster> + Send + Sync>,
    /// `None` for a node without a certificate: all its transfers pass through the server.
    pub peering: Option<Peering>,
}

struct Inner {
    name: String,
    store: Store,
    uplink: OnceLock<Uplink>,
    fetches: fetch::Fetches,
    jobs: hold::Jobs,
    patches: patches::Patches,
    peers: peers::Peers,
    collect: Notify,
    stop: CancellationToken,
}

impl Node {
    /// A node without a server until [`Node::attach`].
    pub fn new(name: &str, store: Store) -> Self {
        Self(Arc::new(Inner {
            name: name.to_owned(),
            store,
            uplink: OnceLock::new(),
            fetches: Default::default(),
            jobs: Default::default(),
            patches: Default::default(),
            peers: Default::default(),
            collect: Notify::new(),
            stop: CancellationToken::new(),
        }))
    }

    /// Connects the node, once. Its background tasks end when the guard is dropped.
    pub fn attach(&self, uplink: Uplink) -> DropGuard {
        self.0.uplink.get_or_init(|| uplink);
        self.0.stop.clone().drop_guard()
    }

    /// The node's blobs.
    pub fn store(&self) -> &Store {
        &self.0.store
    }

    /// Fails without a session.
    pub fn cluster(&self) -> Result<Cluster> {
        let cluster = self.0.uplink.get().and_then(|uplink| (uplink.cluster)());
        cluster.ok_or_else(|| Error::Unavailable("the node is not connected to a server".to_owned()))
    }

    /// The setting as of the last [`Node::resolve`], also across restarts.
    pub fn is_offline(&self) -> bool {
        self.offline_marker().exists()
    }

    /// As [`Cluster::resolve`].
    pub async fn resolve(&self, image: &Reference) -> Result<Resolved> {
        let resolved = match self.cluster()?.resolve(image).await {
            // Servers before format 6 refuse the call.
            Err(Error::Denied(_) | Error::Invalid(_)) => Resolved {
                entry: None,
                offline: self.is_offline(),
            },
            resolved => resolved?,
        };
        let marker = self.offline_marker();
        let saved = match (resolved.offline, self.is_offline()) {
            (true, false) => disk::open_for_writing(&marker).map(drop),
            (false, true) => fs::remove_file(&marker),
            _ => Ok(()),
        };
        if let Err(error) = saved {
            tracing::warn!(%error, "cannot record whether the cluster is offline");
        }
        Ok(resolved)
    }

    /// Lists an image in the catalog that this node has pulled from its registry.
    pub async fn record(&self, image: &Reference, digest: Digest) -> Result<()> {
        let mut entry = ImageEntry {
            reference: image.key().to_string(),
            digest: digest.to_string(),
            pulled_by: self.0.name.clone(),
            ..ImageEntry::default()
        };
        let held = self.progress(&entry, true).await?;
        (entry.manifests, entry.size) = (held.manifests, held.total_bytes);
        await_response(self.cluster()?.client().record(entry))
            .await
            .map(drop)
    }

    /// The digests that the catalog has for an image's repository, cached ones included.
    pub async fn recorded_digests(&self, image: &Reference) -> Result<Vec<Digest>> {
        let listed = self.cluster()?.repository(image.repository()).await?;
        Ok(listed
            .images
            .iter()
            .filter_map(|entry| entry.digest.parse().ok())
            .collect())
    }

    /// Fails unless the user of this bearer token may push.
    pub async fn login(&self, token: &str) -> Result<()> {
        await_response(self.cluster()?.client().login(ImageLogin {
            token: token.to_owned(),
        }))
        .await
        .map(drop)
    }

    /// Names an image in the store for the whole cluster, as the user of this bearer token.
    pub async fn publish(&self, name: &Reference, digest: Digest, token: &str) -> Result<()> {
        if token.is_empty() {
            return Err(Error::Denied(
                "pushing needs a token: run `docker login`".to_owned(),
            ));
        }
        self.cluster()?.register(name, digest, &self.0.name, token).await
    }

    /// The blobs of pushed and pinned images, which must not be collected.
    pub async fn kept(&self) -> Result<BTreeSet<Digest>> {
        let catalog = self.cluster()?.list().await?;
        let kept = catalog.iter().filter(|entry| is_kept(entry));
        let roots: Result<Vec<Digest>> = kept.map(|entry| parse(&entry.digest)).collect();
        self.store().reachable(roots?).await
    }

    /// Waits until a user has removed or pruned images.
    pub async fn collection_requested(&self) {
        self.0.collect.notified().await;
    }

    fn offline_marker(&self) -> PathBuf {
        self.store().root().join("offline")
    }

    fn spawn(&self, task: impl Future<Output = ()> + Send + 'static) {
        tokio::spawn(self.0.stop.clone().run_until_cancelled_owned(task));
    }
}

#[async_trait]
impl Source for Node {
    async fn manifest(&self, image: &Reference) -> Result<Manifest> {
        let digest = match image.digest() {
            Some(digest) => digest,
            None => self.cluster()?.digest_of(image).await?,
        };
        if let Some(manifest) = self.stored_manifest(digest).await? {
            return Ok(manifest);
        }
        let manifest = self.cluster()?.manifest(&image.at(digest)).await?;
        self.store()
            .put_bytes(manifest.media_type, manifest.bytes.clone())
            .await?;
        Ok(manifest)
    }

    async fn blob(&self, image: &Reference, blob: &Descriptor, offset: u64) -> Result<ByteStream> {
        self.fetch(image, blob, None).await?;
        self.store().read(blob.digest, offset)
    }
}
