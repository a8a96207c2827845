//! Fetches a blob from the node that the tracker names, or from its origin; resumes elsewhere after a failure.

use std::{
    collections::BTreeMap,
    path::PathBuf,
    sync::{Arc, Mutex, Weak},
    time::Duration,
};

use futures::{StreamExt, TryStreamExt};
use skep_image_registry::{BlobState, Descriptor, Digest, Error, Reference, Result, Source};
use skep_proto::{BlobFetchEnd, BlobRoute, LocateBlobRequest};
use skep_sys::{Backoff, Locked};
use tokio::{sync::OwnedMutexGuard, time::sleep};

use super::{Node, disk};
use crate::{Cluster, hub::RENEW_INTERVAL, throttle::Throttle};

/// Attempts in a row without a further byte, after which a fetch fails.
const STALLED_ATTEMPTS_MAX: u32 = 6;
const BACKOFF: Backoff = Backoff::new(Duration::from_millis(100), Duration::MAX);

/// One lock for each blob that is being written.
#[derive(Default)]
pub(super) struct Fetches(Mutex<BTreeMap<Digest, Weak<tokio::sync::Mutex<()>>>>);

struct Fetch<'a> {
    node: &'a Node,
    image: &'a Reference,
    blob: &'a Descriptor,
    origin: Option<&'a dyn Source>,
    bases: Vec<PathBuf>,
    avoid: Vec<String>,
    throttle: Throttle,
}

impl Fetches {
    pub(super) async fn lock(&self, digest: Digest) -> OwnedMutexGuard<()> {
        let lock = {
            let mut locks = self.0.locked();
            locks.retain(|_, lock| lock.strong_count() > 0);
            let lock = locks.get(&digest).and_then(Weak::upgrade).unwrap_or_default();
            locks.insert(digest, Arc::downgrade(&lock));
            lock
        };
        lock.lock_owned().await
    }

    pub(super) fn is_running(&self, digest: Digest) -> bool {
        self.0
            .locked()
            .get(&digest)
            .is_some_and(|lock| lock.strong_count() > 0)
    }
}

impl Node {
    /// Brings a blob into the store. `origin` is read only if no other node has or fetches the blob, or no server answers.
    /// The bytes of a failed or cancelled call stay for the next one.
    pub async fn fetch(
        &self,
        image: &Reference,
        blob: &Descriptor,
        origin: Option<&dyn Source>,
    ) -> Result<()> {
        let _only_writer = self.0.fetches.lock(blob.digest).await;
        let BlobState::Partial(offset) = self.store().state(blob) else {
            self.store().touch(blob.digest);
            return Ok(());
        };
        disk::require_free_space(self.store().root(), blob.size - offset)?;
        let bases = self.bases(image, blob).await;
        let mut fetch = Fetch {
            node: self,
            image,
            blob,
            origin,
            bases,
            avoid: Vec::new(),
            throttle: Throttle::new(),
        };
        let result = fetch.run().await;
        let end = if result.is_ok() {
            BlobFetchEnd::Complete
        } else {
            BlobFetchEnd::Failed
        };
        // Without this report, the tracker's lease expires.
        drop(fetch.locate(end).await);
        result
    }
}

impl Fetch<'_> {
    async fn run(&mut self) -> Result<()> {
        let mut furthest = self.offset();
        let mut stalled = 0;
        let mut backoff = BACKOFF;
        loop {
            let began_at = self.offset();
            let failed_peers = self.avoid.len();
            let Err(error) = self.attempt().await else {
                return Ok(());
            };
            tracing::debug!(%error, blob = %self.blob.digest, "a transfer failed");
            if self.offset() > furthest {
                (furthest, stalled, backoff) = (self.offset(), 0, BACKOFF);
            } else {
                stalled += 1;
                backoff.next_delay();
            }
            // After a resumption, the damage may be in the older part, which the store has now dropped.
            let is_transient = matches!(
                (&error, began_at),
                (Error::Unavailable(_), _) | (Error::Corrupt(_), 1..)
            );
            if stalled == STALLED_ATTEMPTS_MAX || !(is_transient || self.avoid.len() != failed_peers) {
                return Err(error);
            }
            sleep(backoff.peek()).await;
        }
    }

    async fn attempt(&mut self) -> Result<()> {
        let route = match self.locate(BlobFetchEnd::None).await {
            Err(_) if self.origin.is_some() => BlobRoute::default(),
            route => route?,
        };
        let result = tokio::select! {
            biased;
            result = self.transfer(&route) => result,
            () = self.until_rerouted(&route) => return Err(Error::Unavailable("the transfer was rerouted".to_owned())),
        };
        if route.node.is_empty() {
            // All holders have failed once, perhaps because of this node's own link.
            self.avoid.clear();
        } else if result.is_err() {
            self.avoid.push(route.node);
        }
        result
    }

    async fn locate(&self, end: BlobFetchEnd) -> Result<BlobRoute> {
        let request = LocateBlobRequest {
            digest: self.blob.digest.to_string(),
            node: self.node.0.name.clone(),
            avoid: self.avoid.clone(),
            has_origin: self.origin.is_some(),
            has_base: !self.bases.is_empty(),
            end: end.into(),
        };
        let route = self.node.cluster()?.locate(request).await?;
        self.throttle.limit(route.bytes_per_second);
        Ok(route)
    }

    /// Renews the lease. A transfer goes on while no server answers.
    async fn until_rerouted(&self, route: &BlobRoute) {
        loop {
            sleep(RENEW_INTERVAL).await;
            let renewed = self.locate(BlobFetchEnd::None).await;
            if renewed.is_ok_and(|renewed| !renewed.node.is_empty() && renewed.node != route.node) {
                return;
            }
        }
    }

    async fn transfer(&self, route: &BlobRoute) -> Result<()> {
        let node = self.node;
        let blob = self.blob;
        let offset = self.offset();
        if route.node.is_empty() {
            return self.download(offset).await;
        }
        let link = node.link(&route.node, blob).await?;
        if offset == 0 && !route.same_site && !self.bases.is_empty() {
            match node.fetch_delta(&link, blob, &self.bases, &self.throttle).await {
                result @ (Ok(()) | Err(Error::Unavailable(_))) => return result,
                Err(error) => {
                    tracing::info!(%error, blob = %blob.digest, "no delta: fetching the whole blob");
                }
            }
        }
        let result = node
            .store()
            .write(blob, offset, link.read(offset..blob.size, None, &self.throttle))
            .await;
        match &result {
            Ok(()) => {
                tracing::info!(blob = %blob.digest, from = link.node, bytes = blob.size - offset, "fetched a blob");
            }
            Err(Error::Corrupt(_)) => link.report_damage().await,
            Err(_) => {}
        }
        result
    }

    async fn download(&self, offset: u64) -> Result<()> {
        let origin = self.origin.ok_or_else(|| Cluster::lacks(self.blob.digest))?;
        let throttle = self.throttle.clone();
        let content = origin
            .blob(self.image, self.blob, offset)
            .await?
            .and_then(move |chunk| {
                let throttle = throttle.clone();
                async move {
                    throttle.admit(chunk.len() as u64).await;
                    Ok(chunk)
                }
            })
            .boxed();
        self.node.store().write(self.blob, offset, content).await
    }

    fn offset(&self) -> u64 {
        match self.node.store().state(self.blob) {
            BlobState::Complete => self.blob.size,
            BlobState::Partial(offset) => offset,
        }
    }
}
