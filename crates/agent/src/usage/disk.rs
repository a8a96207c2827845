//! Measures space on disk, rarely: it takes a walk over all files.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use skep_agent_node::{Objects, volumes::HIDDEN_BYTES};
use skep_agent_runtime::{ContainerId, EngineStats, blocking::blocking};
use skep_agent_storage::{self as storage, Storage};
use skep_api::{ObjectKey, PersistentVolume, StorageDriver};
use skep_proto::ClaimUsage;
use tokio::{
    sync::watch,
    time::{Instant, sleep},
};

use super::Handles;

/// The least intervals between two rounds.
const INTERVALS_MIN: u32 = 12;

/// The pause after a round is at least this many times as long as the round.
const REST_FACTOR: u32 = 100;

/// Bytes on disk, as of the latest round.
#[derive(Debug, Default)]
pub(super) struct DiskUsage {
    pub(super) containers: BTreeMap<ContainerId, u64>,
    /// Of emptyDir volumes, by the uid of their pod.
    pub(super) volumes: BTreeMap<String, u64>,
    pub(super) claims: Vec<ClaimUsage>,
}

pub(super) async fn measure(
    handles: &Arc<Handles>,
    engine: &dyn EngineStats,
    latest: &watch::Sender<DiskUsage>,
) {
    let pause_min = handles.config.metrics_interval * INTERVALS_MIN;
    sleep(pause_min).await;
    loop {
        let start = Instant::now();
        latest.send_replace(round(handles, engine).await);
        sleep((start.elapsed() * REST_FACTOR).clamp(pause_min, pause_min * 5)).await;
    }
}

async fn round(handles: &Arc<Handles>, engine: &dyn EngineStats) -> DiskUsage {
    let mut usage = DiskUsage::default();
    let mut claims = BTreeSet::new();
    let runs = handles.inventory.runs();
    for run in &runs {
        if run.name.is_some()
            && let Ok(bytes) = engine.disk_bytes(&run.id).await
        {
            usage.containers.insert(run.id.clone(), bytes);
        }
    }
    let running: BTreeSet<&String> = runs.iter().map(|run| &run.pod_uid).collect();
    for pod in handles.roster.all() {
        let uid = pod.metadata.uid.clone();
        let handles = Arc::clone(handles);
        if pod.metadata.is_deleting() || pod.spec.volumes.is_empty() || !running.contains(&uid) {
            continue;
        }
        claims.extend(pod.claims());
        if let Ok(bytes @ ..HIDDEN_BYTES) = blocking(move || handles.volumes.usage(&pod)).await {
            usage.volumes.insert(uid, bytes);
        }
    }
    for key in claims {
        usage
            .claims
            .extend(claim(&handles.objects, &handles.storage, key).await);
    }
    usage
}

/// Only volumes on the node's own disks, and those that a CSI driver measures: every node would walk a shared one, over the network.
async fn claim(objects: &Objects, storage: &Storage, key: ObjectKey) -> Option<ClaimUsage> {
    let volume = objects.volume(&objects.claim(&key)?.spec.volume_name)?;
    // The size of a Docker volume means nothing, so it would look full.
    let is_docker = matches!(volume.driver(), Some((StorageDriver::Docker, _)));
    if is_docker || volume.home().is_none() && volume.external().is_none() {
        return None;
    }
    let usage = storage::Source::Volume(Box::new(PersistentVolume::clone(&volume)))
        .usage(storage)
        .await
        .ok()?;
    let capacity_bytes = volume.size().units().unsigned_abs();
    Some(ClaimUsage {
        namespace: key.namespace,
        name: key.name,
        used_bytes: usage.used_bytes,
        capacity_bytes,
        available_bytes: usage
            .free_bytes
            .min(capacity_bytes.saturating_sub(usage.used_bytes)),
    })
}
