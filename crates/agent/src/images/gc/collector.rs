//! Checks the engine's disk regularly, and removes images by the policy.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, atomic::Ordering},
    time::Duration,
};

use skep_agent_node::{clock, gauges::disk};
use skep_agent_runtime::{RuntimeError, blocking::blocking};
use skep_observe_evidence::Part;
use tokio::{
    sync::{mpsc, oneshot, watch},
    time::MissedTickBehavior,
};

use super::{
    blobs::{Sweeper, importable, is_offline},
    handles::Handles,
    policy::{Uses, bytes_to_free, choose},
    pulled::key_of,
};
use crate::{engine::EngineState, images::pins};

const EVERY: Duration = Duration::from_secs(300);

/// Removing many images from a slow disk takes long.
const SILENCE_MAX: Duration = Duration::from_mins(30);

/// A request to remove all unused images that were pulled here; answered with the number of freed bytes.
pub(crate) type Reclaim = oneshot::Sender<u64>;

/// Removes all unused images that were pulled here; returns the number of freed bytes.
pub(crate) async fn reclaim(collector: &mpsc::Sender<Reclaim>) -> u64 {
    let (done, won) = oneshot::channel();
    if collector.send(done).await.is_err() {
        return 0;
    }
    won.await.unwrap_or(0)
}

/// Runs for ever, starting when the assigned pods are known. `in_use` has their images.
pub(crate) async fn collect(
    handles: Arc<Handles>,
    engine: watch::Receiver<EngineState>,
    in_use: watch::Receiver<BTreeSet<String>>,
    mut reclaims: mpsc::Receiver<Reclaim>,
) {
    handles.devices.settled().await;
    let witness = handles
        .health
        .evidence
        .witness(Part::Task, "image collection", SILENCE_MAX);
    let mut collector = Collector {
        handles,
        uses: Uses::default(),
        in_use,
    };
    let mut sweeper = Sweeper::default();
    let exchange = collector.handles.exchange.clone();
    let mut tick = tokio::time::interval(EVERY);
    tick.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        witness.works();
        let requested = tokio::select! {
            _ = tick.tick() => None,
            Some(requested) = reclaims.recv() => Some(requested),
            () = exchange.collection_requested() => {
                sweeper.invalidate();
                None
            }
        };
        let swept = sweeper.run(&collector.handles, requested.is_some()).await;
        let EngineState { info, away } = engine.borrow().clone();
        let Some(info) = info.filter(|_| away.is_none()) else {
            continue;
        };
        let to_free = match (&requested, disk(info.image_directory())) {
            (Some(_), _) => u64::MAX,
            (None, Some(disk)) => bytes_to_free(&disk, &collector.handles.config.image_gc),
            (None, None) => continue,
        };
        let won = collector.collect(&key_of(&info), to_free).await;
        let won = won.inspect_err(|error| tracing::warn!(%error, "cannot free space on the engine's disk"));
        if let Some(requested) = requested {
            // The requester may have given up.
            let _ = requested.send(swept + won.unwrap_or(0));
        }
    }
}

struct Collector {
    handles: Arc<Handles>,
    uses: Uses,
    in_use: watch::Receiver<BTreeSet<String>>,
}

impl Collector {
    /// Removes images until `to_free` bytes are free or no candidate is left; returns the number of freed bytes.
    async fn collect(&mut self, engine: &str, to_free: u64) -> Result<u64, RuntimeError> {
        let handles = Arc::clone(&self.handles);
        let images = handles.runtime.images().await?;
        let mut used = self.in_use.borrow().clone();
        let now = clock::now();
        self.uses.observe(&images, &used, now);
        let pulled = Arc::clone(&handles.images.pulled);
        let engine = engine.to_owned();
        let data_dir = handles.config.data_dir.clone();
        let mut ours = blocking(move || {
            pins::prune(&data_dir, &images);
            pulled.keep_only(&engine, &images);
            pulled.ours(&engine, &images)
        })
        .await;
        if to_free == 0 || ours.is_empty() {
            return Ok(0);
        }
        if is_offline(&*handles.runtime, &handles.exchange).await {
            let importable = Box::pin(importable(&handles.exchange)).await;
            ours.retain(|image| importable.contains(&image.id));
        }
        // Containers of anybody, running or not.
        let containers = handles.runtime.containers(&BTreeMap::new()).await?;
        used.extend(containers.into_iter().map(|container| container.image_id));
        let candidates = self.uses.candidates(&ours, &used, &handles.config.image_gc, now);
        let mut won = 0;
        for id in choose(candidates, to_free) {
            match handles.runtime.remove_image(&id).await {
                Ok(()) => {
                    let size = ours.iter().find(|image| image.id == id);
                    won += size.map_or(0, |image| image.size_bytes);
                    tracing::info!(id, "removed an unused image");
                }
                Err(error) => tracing::debug!(id, %error, "cannot remove an image"),
            }
            handles.images.changes.fetch_add(1, Ordering::Relaxed);
        }
        Ok(won)
    }
}
