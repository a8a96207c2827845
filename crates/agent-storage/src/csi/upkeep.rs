//! Maintains published volumes: expands, republishes and measures them, and releases those of pods that have ended.

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use skep_agent_node::{PodEvent, spec::label};
use skep_agent_runtime::{RunState, blocking::joined};
use skep_api::{PersistentVolume, Quantity, STORAGE, Volume};
use skep_proto::VolumeUsage;
use skep_sys::{Backoff, Locked};
use skep_volume_csi::messages::{BYTES, StatsRequest, node_capability};
use tokio::{
    task::JoinSet,
    time::{Instant, sleep},
};

use super::{
    Slot, Wanted,
    publication::{Progress, Publication},
    publish::{Calls, awaits_expansion, expand},
    release_pod,
};
use crate::{Result, Storage, StorageError, attachment::attached};

const CHECK_EVERY: Duration = Duration::from_secs(2);
const RETRY_MAX: Duration = Duration::from_secs(60);

/// About as often as a kubelet.
const REPUBLISH_EVERY: Duration = Duration::from_secs(60);

/// The upkeep of one publication.
struct Upkeep {
    storage: Arc<Storage>,
    slot: Slot,
    /// The size of the file system on this node.
    size: Option<Quantity>,
    republish_at: Instant,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Call {
    Expand,
    Republish,
}

/// Runs for ever, with a task for each publication: a driver that hangs holds up no other volume.
pub(super) async fn run(storage: &Arc<Storage>) {
    let mut updates = storage.csi.updates.subscribe();
    let mut running = BTreeSet::new();
    let mut tasks = JoinSet::new();
    loop {
        let slots = Vec::from_iter(storage.csi.state.locked().publications.keys().cloned());
        for slot in slots.into_iter().filter(|slot| running.insert(slot.clone())) {
            let upkeep = Upkeep {
                storage: Arc::clone(storage),
                slot,
                size: None,
                republish_at: Instant::now() + REPUBLISH_EVERY,
            };
            tasks.spawn(upkeep.run());
        }
        tokio::select! {
            _ = updates.changed() => {}
            Some(done) = tasks.join_next() => if let Some(slot) = joined(done) {
                running.remove(&slot);
            },
        }
    }
}

/// The driver's figures for a volume that a pod of this node has.
pub(crate) async fn usage(storage: &Storage, volume: &PersistentVolume) -> Result<VolumeUsage> {
    let name = volume.external().map(|source| source.unique_name());
    let is_it = |one: &&Publication| one.progress == Progress::Published && Some(one.unique_name()) == name;
    let publication = storage
        .csi
        .state
        .locked()
        .publications
        .values()
        .find(is_it)
        .cloned();
    let publication = publication.ok_or(StorageError::NotPublished)?;
    let socket = storage.csi.socket(&publication.driver)?;
    let none = || StorageError::NotNow(format!("the CSI driver {} reports no usage", publication.driver));
    if !socket
        .capabilities()
        .await
        .map_err(|error| publication.failed(error))?
        .has(node_capability::STATS)
    {
        return Err(none());
    }
    let request = StatsRequest {
        volume_id: publication.handle.clone(),
        target_path: publication.target.display().to_string(),
    };
    let stats = socket
        .stats(request)
        .await
        .map_err(|error| publication.failed(error))?;
    let bytes = stats
        .usage
        .iter()
        .find(|usage| usage.unit == BYTES)
        .ok_or_else(none)?;
    Ok(VolumeUsage {
        needs_pod: true,
        used_bytes: bytes.used.try_into().unwrap_or(0),
        free_bytes: bytes.available.try_into().unwrap_or(0),
        ..VolumeUsage::default()
    })
}

/// A pod is `Failed` from the beginning of its eviction or the end of its deadline, while its containers may still write.
async fn release_if_stopped(storage: &Arc<Storage>, uid: &str) -> Result<()> {
    let labels = [(label::POD_UID.to_owned(), uid.to_owned())].into();
    let containers = storage.runtime.containers(&labels).await?;
    if containers
        .iter()
        .all(|one| matches!(one.state, RunState::Exited { .. }))
    {
        release_pod(storage, uid).await?;
    }
    Ok(())
}

/// Does nothing until the volume is mounted: so far it is the business of the pod's worker.
async fn call(storage: &Arc<Storage>, wanted: &Wanted, volume: &Volume, call: Call) -> Result<()> {
    let _alone = storage.lock(&wanted.source.unique_name()).await;
    let record = attached(storage, &wanted.pod, volume).await?;
    let Some((read_only, publication)) = record.and_then(|(record, _)| Some((record.read_only, record.csi?)))
    else {
        return Ok(());
    };
    let calls = Calls::new(storage, wanted).await?;
    if call == Call::Expand {
        return expand(&calls, &publication).await;
    }
    let request = calls
        .publish_request(&publication, calls.publish_context()?, read_only)
        .await?;
    calls
        .socket
        .publish(request)
        .await
        .map_err(|error| publication.failed(error))
}

impl Upkeep {
    /// Ends with the publication.
    async fn run(mut self) -> Slot {
        let mut backoff = Backoff::new(CHECK_EVERY, RETRY_MAX);
        while self.storage.csi.publication(&self.slot).is_some() {
            match self.reconcile().await {
                Ok(()) => backoff.reset(),
                Err((reason, error)) => self.warn(reason, &error),
            }
            sleep(backoff.next_delay()).await;
        }
        self.slot
    }

    /// An error comes with the reason of its event.
    async fn reconcile(&mut self) -> std::result::Result<(), (&'static str, StorageError)> {
        let storage = Arc::clone(&self.storage);
        let (uid, name) = self.slot.clone();
        if storage.has_ended(&uid) {
            return release_if_stopped(&storage, &uid)
                .await
                .map_err(|error| ("FailedUnMount", error));
        }
        let Some(pod) = storage.roster.by_uid(&uid) else {
            return Ok(());
        };
        let volume = pod.spec.volumes.iter().find(|volume| volume.name == name);
        let Some((volume, wanted)) =
            volume.and_then(|volume| Some((volume, Wanted::of(&storage, &pod, volume)?)))
        else {
            return Ok(());
        };
        let mut grown = Ok(());
        let mut republished = Ok(());
        if self.grows(&wanted) {
            grown = call(&storage, &wanted, volume, Call::Expand).await;
            let size = wanted.bound.as_ref().map(|(_, volume)| volume.size());
            self.size = size.filter(|_| grown.is_ok()).or(self.size);
        }
        if wanted.spec.requires_republish && self.republish_at <= Instant::now() {
            republished = call(&storage, &wanted, volume, Call::Republish).await;
            self.republish_at = Instant::now() + REPUBLISH_EVERY;
        }
        grown
            .map_err(|error| ("VolumeResizeFailed", error))
            .and(republished.map_err(|error| ("FailedMount", error)))
    }

    /// Each node grows the file system of a shared volume, also after another has finished the claim's expansion.
    fn grows(&mut self, wanted: &Wanted) -> bool {
        let Some((claim, volume)) = &wanted.bound else {
            return false;
        };
        self.size = self.size.or(claim.status.capacity.get(STORAGE).copied());
        let size = Some(volume.size());
        awaits_expansion(wanted) || self.size.is_some() && self.size < size && volume.status.capacity >= size
    }

    fn warn(&self, reason: &'static str, error: &StorageError) {
        if let Some(pod) = self.storage.roster.by_uid(&self.slot.0) {
            let message = format!("volume {}: {error}", self.slot.1);
            self.storage.events.pod(
                &pod,
                PodEvent {
                    container: String::new(),
                    warning: true,
                    reason,
                    message,
                },
            );
        }
    }
}
