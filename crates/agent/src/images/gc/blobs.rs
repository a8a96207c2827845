//! Collects the blobs of the node's store. Without an answer from a server, nothing is removed.

use std::{
    collections::BTreeSet,
    sync::atomic::Ordering,
    time::{Duration, SystemTime},
};

use skep_agent_node::gauges::disk;
use skep_agent_runtime::{HOLDER_IMAGE, Runtime, blocking::blocking, engine_ids};
use skep_image_registry::{
    Digest, Error, Platform, Reference, Result, Sweep, SweepOutcome, attached_to, platform_manifest,
};
use tokio::time::timeout;

use super::{handles::Handles, policy::bytes_to_free};

/// Pulls and evictions wait for a sweep.
const SERVER_TIMEOUT: Duration = Duration::from_secs(15);

/// Sweeps only if something may have become garbage, or the disk is full.
#[derive(Default)]
pub(super) struct Sweeper {
    /// `Images::changes` at the last sweep that left no garbage.
    clean_at: Option<u64>,
}

impl Sweeper {
    pub(super) fn invalidate(&mut self) {
        self.clean_at = None;
    }

    /// Returns the number of freed bytes. `reclaim` empties the cache.
    pub(super) async fn run(&mut self, handles: &Handles, reclaim: bool) -> u64 {
        let root = handles.exchange.store().root();
        let Some(registry) = handles
            .images
            .registry
            .as_ref()
            .filter(|_| handles.runtime.importer().is_some() && root.exists())
        else {
            return 0;
        };
        let to_free = if reclaim {
            u64::MAX
        } else {
            disk(root).map_or(0, |disk| bytes_to_free(&disk, &handles.config.image_gc))
        };
        let changes = Some(handles.images.changes.load(Ordering::Relaxed));
        if to_free == 0 && self.clean_at == changes {
            return 0;
        }
        let Ok(_no_pulls) = registry.blobs_in_use.try_write() else {
            return 0;
        };
        match Box::pin(sweep(handles, to_free)).await {
            Ok(swept) => {
                self.clean_at = changes.filter(|_| !swept.is_deferred);
                swept.freed_bytes
            }
            Err(error) => {
                tracing::debug!(%error, "cannot collect image blobs now");
                0
            }
        }
    }
}

async fn sweep(handles: &Handles, bytes_to_free: u64) -> Result<SweepOutcome> {
    let node = &handles.exchange;
    let store = handles.exchange.store();
    let query = async { Ok::<_, Error>((node.cluster()?.list().await?, node.kept().await?)) };
    let (entries, kept) = timeout(SERVER_TIMEOUT, query)
        .await
        .map_err(|late| Error::Unavailable(late.to_string()))??;
    let catalog: BTreeSet<Reference> = entries
        .iter()
        .filter_map(|entry| entry.reference.parse().ok())
        .collect();
    let mut roots: Vec<Digest> = entries
        .iter()
        .filter_map(|entry| entry.digest.parse().ok())
        .collect();
    let listed = store.reachable(roots.clone()).await?;
    let writer = store.clone();
    let is_listed = move |name: &Reference| {
        catalog.contains(name)
            || name
                .digest()
                .or(attached_to(name))
                .is_some_and(|digest| listed.contains(&digest))
    };
    let mut names = store.names()?;
    names.retain(|name, _| is_listed(name));
    roots.extend(names.into_values());
    // A disk without a free block cannot take the shorter list, and needs the sweep most.
    let unnamed =
        blocking(move || writer.update_names(|names| names.retain(|name, _| is_listed(name)))).await;
    let sweep = Sweep {
        kept,
        cached: store.reachable(roots).await?,
        // An offline cluster cannot refill its cache.
        bytes_to_free: if is_offline(&*handles.runtime, &handles.exchange).await {
            0
        } else {
            bytes_to_free
        },
        age_min: handles.config.image_gc.age_min,
    };
    let mut swept = store.sweep(&sweep, SystemTime::now()).await?;
    swept.is_deferred |= unnamed.is_err();
    Ok(swept)
}

/// Refreshes the setting, which comes with the answer to any look-up.
pub(super) async fn is_offline(runtime: &dyn Runtime, exchange: &skep_image_transfer::Node) -> bool {
    if let (Some(_), Ok(any)) = (runtime.importer(), HOLDER_IMAGE.parse()) {
        drop(timeout(SERVER_TIMEOUT, Box::pin(exchange.resolve(&any))).await);
    }
    exchange.is_offline()
}

/// The engine's ids of the images that the store could import again.
pub(super) async fn importable(exchange: &skep_image_transfer::Node) -> BTreeSet<String> {
    let store = exchange.store();
    let mut ids = BTreeSet::new();
    for (name, digest) in store.names().unwrap_or_default() {
        if let Ok(root) = store.read_manifest(digest).await
            && let Ok(manifest) = platform_manifest(store, &name, &root, &Platform::host()).await
            && store.has_blobs(&manifest)
        {
            ids.extend(engine_ids(&manifest));
        }
    }
    ids
}
