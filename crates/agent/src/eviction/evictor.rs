//! Measures available resources, reports pressure, and evicts pods one at a time until enough is available.

use std::{sync::Arc, time::Duration};

use skep_agent_node::{
    Events, NodeHealth, NodeIdentity, Roster, clock,
    config::{AgentConfig, Signal},
    volumes::Volumes,
};
use skep_agent_runtime::{EngineInfo, Runtime, RuntimeError, blocking::blocking};
use skep_observe_evidence::Part;
use tokio::{
    sync::{mpsc, watch},
    time::{Instant, MissedTickBehavior},
};

use super::{
    levels, rank,
    shortage::Shortage,
    thresholds::Thresholds,
    usage::{self, OnDisk},
};
use crate::{devices::Devices, engine::EngineState, images::gc};

/// The handles used by the evictor.
pub(crate) struct Handles {
    pub(crate) config: Arc<AgentConfig>,
    pub(crate) identity: Arc<NodeIdentity>,
    pub(crate) health: Arc<NodeHealth>,
    pub(crate) events: Arc<Events>,
    pub(crate) roster: Arc<Roster>,
    pub(crate) runtime: Arc<dyn Runtime>,
    pub(crate) volumes: Volumes,
    pub(crate) devices: Arc<Devices>,
}

/// Why a pod is evicted.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Evicted {
    /// In words.
    pub(crate) message: String,
    /// The longest grace period for its containers, if the node needs the resources quickly; `None` for the pod's own.
    pub(crate) grace: Option<Duration>,
}

/// A pod to evict.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Eviction {
    pub(crate) uid: String,
    pub(crate) why: Evicted,
}

/// How long to wait for an evicted pod to terminate before another is evicted.
const TERMINATION_TIMEOUT: Duration = Duration::from_secs(30);

/// A round may remove images, and walk over the files of all pods. One that takes longer hangs.
const ROUND_MAX: Duration = Duration::from_mins(15);

/// The eviction loop.
pub(crate) struct Evictor {
    handles: Arc<Handles>,
    engine: watch::Receiver<EngineState>,
    thresholds: Thresholds,
    /// The signal of the last eviction.
    acted_on: Option<Signal>,
    /// The last evicted pod, until it has terminated.
    going: Option<(String, Instant)>,
}

impl Evictor {
    pub(crate) fn new(handles: Arc<Handles>, engine: watch::Receiver<EngineState>) -> Self {
        Self {
            handles,
            engine,
            thresholds: Thresholds::default(),
            acted_on: None,
            going: None,
        }
    }

    /// Measures now; returns the threshold for which a pod has to be evicted, if any.
    pub(crate) fn observe(&mut self) -> Option<Shortage> {
        let engine = self.engine.borrow().clone();
        let root = engine.info.as_ref().map(EngineInfo::image_directory);
        let config = &self.handles.config;
        let levels = levels::measure(&config.data_dir, root);
        let evaluation = self.thresholds.observe(&config.eviction, &levels, clock::now());
        self.handles.health.set_pressures(evaluation.pressures);
        evaluation.act
    }

    /// Runs for ever. Evicts nothing before the assigned pods are known.
    pub(crate) async fn run(mut self, reclaim: mpsc::Sender<gc::Reclaim>, evictions: mpsc::Sender<Eviction>) {
        let mut tick = tokio::time::interval(self.handles.config.eviction.every);
        tick.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let within = self.handles.config.eviction.every + ROUND_MAX;
        let witness = self
            .handles
            .health
            .evidence
            .witness(Part::Task, "eviction", within);
        loop {
            witness.works();
            tick.tick().await;
            let short = self.observe();
            if !self.handles.devices.is_settled() {
                continue;
            }
            let Some(short) = short else {
                let pressures = self.handles.health.pressures();
                self.acted_on
                    .take_if(|signal| !pressures.contains_key(&signal.pressure()));
                continue;
            };
            match self.act(short, &reclaim).await {
                Ok(Some(eviction)) => {
                    if evictions.send(eviction).await.is_err() {
                        return;
                    }
                }
                Ok(None) => {}
                Err(error) => tracing::warn!(%error, "cannot measure the pods' resource usage"),
            }
        }
    }

    /// Removes unused images; if that does not suffice, returns the pod to evict.
    async fn act(
        &mut self,
        short: Shortage,
        reclaim: &mpsc::Sender<gc::Reclaim>,
    ) -> Result<Option<Eviction>, RuntimeError> {
        self.emit_event(&short);
        let root = self
            .engine
            .borrow()
            .info
            .as_ref()
            .map(|info| info.image_directory().to_owned());
        let data_dir = self.handles.config.data_dir.clone();
        let on_disk = |short: &Shortage| OnDisk::of(short.signal, &data_dir, root.as_deref());
        let mut short = short;
        // Images are on the same disk as containers; on another disk their removal would not help.
        if on_disk(&short).containers && gc::reclaim(reclaim).await > 0 {
            match self.observe() {
                Some(still) => short = still,
                None => return Ok(None),
            }
        }
        let held = usage::containers(&self.handles.identity, &*self.handles.runtime, short.signal).await?;
        if let Some((uid, since)) = self.going.clone() {
            if since.elapsed() < TERMINATION_TIMEOUT && self.is_there(&uid, &held).await {
                return Ok(None);
            }
            // The released resources may not be visible yet: the next measurement shows them.
            self.going = None;
            return Ok(None);
        }
        if self.thresholds.gains.end(&short) {
            let message = format!(
                "Evicting a pod has won nothing, so no other one goes until less is left. Something else fills the disk: {short}"
            );
            tracing::warn!("{message}");
            self.handles.events.node(true, "EvictionWonNothing", message);
            return Ok(None);
        }
        let on_disk = on_disk(&short);
        let mut uses = Vec::new();
        for pod in self.handles.roster.all() {
            if let Some(containers) = held.get(&pod.metadata.uid)
                && !pod.metadata.is_deleting()
                && !pod.is_terminal()
            {
                uses.push(
                    usage::of_pod(
                        &*self.handles.runtime,
                        &self.handles.volumes,
                        &pod,
                        containers,
                        on_disk,
                    )
                    .await?,
                );
            }
        }
        let Some(victim) = rank::victim(&uses, &short) else {
            self.spare(&short);
            return Ok(None);
        };
        let message = rank::message(victim, &short);
        tracing::warn!(pod = victim.key, message, "evicting a pod");
        self.thresholds.gains.begin(&short);
        self.going = Some((victim.uid.clone(), Instant::now()));
        Ok(Some(Eviction {
            uid: victim.uid.clone(),
            why: Evicted {
                message,
                grace: Some(short.grace),
            },
        }))
    }

    /// True if a pod still has containers or volume files.
    async fn is_there(&self, uid: &str, held: &usage::Containers) -> bool {
        let volumes = self.handles.volumes.clone();
        let known = blocking(move || volumes.known()).await;
        let known = known.unwrap_or_default();
        held.contains_key(uid) || known.iter().any(|known| known == uid)
    }

    fn spare(&mut self, short: &Shortage) {
        if self.thresholds.gains.spare(short) {
            let message = format!(
                "No pod is evicted, as that would not free enough. Persistent volumes or other files fill the disk: {short}"
            );
            tracing::warn!("{message}");
            self.handles.events.node(true, "EvictionWouldNotHelp", message);
        }
    }

    fn emit_event(&mut self, short: &Shortage) {
        if self.acted_on.replace(short.signal) == Some(short.signal) {
            return;
        }
        let message = format!("Attempting to reclaim {}: {short}", short.signal.resource());
        self.handles.events.node(true, "EvictionThresholdMet", message);
    }
}
