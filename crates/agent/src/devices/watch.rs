//! Regularly checks which devices exist and which CPUs are online, and reports changes.

use std::{
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
    time::Duration,
};

use skep_agent_node::{Events, NodeHealth, config::AgentConfig};
use skep_agent_runtime::EngineInfo;
use skep_observe_evidence::Part;
use tokio::{sync::watch, time::MissedTickBehavior};

use super::{Devices, Plugins, cpus, discovery};
use crate::engine::EngineState;

const EVERY: Duration = Duration::from_secs(10);

const SILENCE_MAX: Duration = Duration::from_secs(180);

/// GPUs are checked less often than files: in one of this many rounds.
const GPUS_EVERY: u32 = 30;

/// Detects devices that appear or disappear.
pub(crate) struct DeviceWatch {
    pub(crate) config: Arc<AgentConfig>,
    pub(crate) health: Arc<NodeHealth>,
    pub(crate) events: Arc<Events>,
    pub(crate) devices: Arc<Devices>,
    pub(crate) plugins: Arc<Plugins>,
    /// The number of GPUs that were reported as unusable because the engine lacks a runtime for them.
    pub(crate) useless_gpus: AtomicUsize,
}

pub(crate) async fn watch(watch: Arc<DeviceWatch>, mut engine: watch::Receiver<EngineState>) {
    let mut tick = tokio::time::interval(EVERY);
    tick.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let mut polls = 0u32;
    for path in watch.devices.missing() {
        report_missing(&watch.events, &path);
    }
    let witness = watch
        .health
        .evidence
        .witness(Part::Task, "device detection", SILENCE_MAX);
    loop {
        witness.works();
        let engine_changed = tokio::select! {
            _ = tick.tick() => false,
            changed = engine.changed() => match changed {
                Ok(()) => true,
                Err(_) => return,
            },
        };
        let is_due = watch.plugins.expire().await || polls.is_multiple_of(GPUS_EVERY);
        polls = polls.wrapping_add(1);
        let mut has_changed = check_files(&watch.events, &watch.devices);
        check_cpus(&watch);
        let info = engine.borrow().info.clone();
        if let Some(info) = info.filter(|_| is_due || engine_changed) {
            has_changed |= find_gpus(&watch, &info).await;
        }
        if has_changed {
            watch.health.changed.notify_one();
            watch.devices.announce();
        }
    }
}

/// Detects GPUs; true if they have changed. Without support by the engine, there are none.
pub(crate) async fn find_gpus(watch: &DeviceWatch, engine: &EngineInfo) -> bool {
    if !watch.devices.detects_gpus() {
        return false;
    }
    let gpus = discovery::find(&watch.config.system_root).await;
    let has_runtime = engine.runtimes.iter().any(|name| name == discovery::GPU_RUNTIME);
    if !has_runtime && !discovery::has_hook(&watch.config.system_root) {
        if watch.useless_gpus.swap(gpus.len(), Ordering::Relaxed) != gpus.len() && !gpus.is_empty() {
            let message = format!(
                "the machine has {} GPUs, but its engine cannot bring them into containers: install the NVIDIA container \
                 toolkit, run `nvidia-ctk runtime configure`, and restart the engine",
                gpus.len()
            );
            tracing::warn!("{message}");
            watch.events.node(true, "NoGpuRuntime", message);
        }
        return false;
    }
    let has_changed = (!gpus.is_empty() || watch.devices.has_gpus()) && watch.devices.set_found(&gpus);
    if has_changed {
        tracing::info!(gpus = gpus.len(), "found GPUs");
    }
    has_changed
}

fn check_cpus(watch: &DeviceWatch) {
    let online = cpus::online(&watch.config.system_root);
    let Some(change) = online.and_then(|online| watch.devices.set_online(&online)) else {
        return;
    };
    let message = format!("the online CPUs have changed: containers use {}", change.usable);
    watch.events.node(false, "CpusChanged", message);
    let warn = |reason, message: String| {
        tracing::warn!("{message}");
        watch.events.node(true, reason, message);
    };
    if !change.lost.is_empty() {
        let advice = "bring them back online, or delete the pods that have them";
        warn(
            "ExclusiveCpusOffline",
            format!("the exclusive CPUs {} are offline: {advice}", change.lost),
        );
    }
    if !change.added.is_empty() {
        let advice = "restart the container engine, then the agent";
        warn(
            "CpusUnused",
            format!(
                "the CPUs {} are new, and no container uses them: {advice}",
                change.added
            ),
        );
    }
}

fn check_files(events: &Events, devices: &Devices) -> bool {
    let transitions = devices.check_health();
    for (path, missing) in &transitions {
        if *missing {
            report_missing(events, path);
        } else {
            let message = format!("the device {path} is there");
            events.node(false, "DeviceFound", message);
        }
    }
    !transitions.is_empty()
}

fn report_missing(events: &Events, path: &str) {
    let message =
        format!("the device {path} is not there, or is no device: no container gets it until it is");
    tracing::warn!("{message}");
    events.node(true, "DeviceMissing", message);
}
