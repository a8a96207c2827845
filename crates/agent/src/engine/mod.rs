//! Follows the engine: container events, regular lists, and whether it answers.

pub(crate) mod crun;
pub(crate) mod leftovers;
mod processes;
mod pulse;
mod resync;
pub(crate) mod shims;
mod vanished;

use std::{
    collections::BTreeSet,
    sync::{Arc, atomic::AtomicBool},
    time::Duration,
};

use futures::StreamExt;
use skep_agent_node::{
    Events, Inventory, NodeHealth, NodeIdentity, Outbox, Roster, clock, config::AgentConfig, volumes::Volumes,
};
use skep_agent_runtime::{
    Container, ContainerEvent, ContainerEventKind, ContainerId, EngineInfo, Runtime, RuntimeError,
};
use skep_api::Time;
use skep_sys::Backoff;
use tokio::{
    sync::{mpsc, watch},
    time::{Instant, MissedTickBehavior},
};

use self::{crun::Crun, leftovers::Leftovers, processes::ProcessWatch, shims::Shims};

const BACKOFF_MIN: Duration = Duration::from_millis(100);
const BACKOFF_MAX: Duration = Duration::from_secs(5);

/// Condition reason of a node whose engine is not the expected one.
const OTHER_ENGINE: &str = "OtherEngine";

/// Condition reason of a node whose engine is installed in a way in which pods cannot run.
const UNSUPPORTED_ENGINE: &str = "UnsupportedEngine";

/// Event reason for a warning in the engine's own words.
pub(crate) const ENGINE_WARNING: &str = "EngineWarning";

/// Follows the container engine and its containers.
pub(crate) struct EngineWatch {
    pub(crate) config: Arc<AgentConfig>,
    pub(crate) identity: Arc<NodeIdentity>,
    pub(crate) health: Arc<NodeHealth>,
    pub(crate) events: Arc<Events>,
    pub(crate) outbox: Arc<Outbox>,
    pub(crate) roster: Arc<Roster>,
    pub(crate) runtime: Arc<dyn Runtime>,
    pub(crate) inventory: Arc<Inventory>,
    pub(crate) shims: Arc<Shims>,
    pub(crate) crun: Arc<Crun>,
    pub(crate) volumes: Volumes,
    pub(crate) leftovers: Arc<Leftovers>,
}

/// An update from the engine.
#[derive(Debug)]
pub(crate) enum EngineUpdate {
    /// The engine answers again. A list follows.
    Up,
    /// The engine does not answer.
    Away,
    /// All containers of this node, and the time of the request.
    List(Time, Vec<Container>),
    /// A container event.
    Event(ContainerEvent),
    /// All containers whose process has ended, although the engine has not said so.
    Dead(BTreeSet<ContainerId>),
}

/// The engine's availability.
#[derive(Clone, Debug, Default)]
pub(crate) struct EngineState {
    /// Its last answer.
    pub(crate) info: Option<EngineInfo>,
    /// Since when it has not answered, and its last error.
    pub(crate) away: Option<(Time, String)>,
}

/// Follows the engine for ever, once the cluster's id and so the node's labels are known.
pub(crate) async fn follow(
    engine: Arc<EngineWatch>,
    updates: mpsc::Sender<EngineUpdate>,
    state: watch::Sender<EngineState>,
) {
    let is_late = AtomicBool::new(false);
    let processes = ProcessWatch::new(
        engine.runtime.clone(),
        engine.health.clone(),
        engine.inventory.clone(),
        engine.shims.clone(),
    );
    tokio::select! {
        biased;
        () = reconnect(&engine, &updates, &state) => {}
        () = pulse::run(&*engine.runtime, &engine.health, &is_late) => {}
        () = processes.run(&is_late, &updates) => {}
    }
}

/// Follows the engine's events and lists, through all its restarts.
async fn reconnect(
    engine: &EngineWatch,
    updates: &mpsc::Sender<EngineUpdate>,
    state: &watch::Sender<EngineState>,
) {
    let mut backoff = Backoff::new(BACKOFF_MIN, BACKOFF_MAX);
    // The shortest delay is reserved for a connection that has lasted.
    backoff.next_delay();
    let mut reported = None;
    let mut has_reported_leftovers = false;
    loop {
        let begin = Instant::now();
        let error = match follow_once(engine, updates, state, &mut has_reported_leftovers).await {
            Ok(()) => RuntimeError::Unavailable("its stream of events has ended".to_owned()),
            Err(error) => error,
        };
        let words = match engine.health.barred() {
            Some((OTHER_ENGINE | UNSUPPORTED_ENGINE, why)) => why,
            _ => format!("the engine is away: {error}"),
        };
        if reported.as_ref() != Some(&words) {
            tracing::warn!("{words}");
            reported = Some(words);
        }
        state.send_modify(|state| {
            let since = state.away.as_ref().map_or_else(clock::now, |(since, _)| *since);
            state.away = Some((since, error.to_string()));
        });
        if updates.send(EngineUpdate::Away).await.is_err() {
            return;
        }
        if begin.elapsed() > BACKOFF_MAX {
            reported = None;
            backoff.reset();
        }
        tokio::time::sleep(backoff.next_delay()).await;
    }
}

/// All containers of this node, including those created under a former node name.
pub(crate) async fn containers(
    identity: &NodeIdentity,
    runtime: &dyn Runtime,
) -> Result<Vec<Container>, RuntimeError> {
    resync::LastList::default().refresh(identity, runtime).await
}

/// The engine, if it is the one on which this node's pods run. Another engine counts as unavailable: pods still running on
/// the right one would run twice.
pub(crate) async fn find(engine: &EngineWatch) -> Result<EngineInfo, RuntimeError> {
    let info = supported(engine).await?;
    let accepted = engine.config.accept_engine.as_deref();
    let mut checked = engine
        .identity
        .check_engine(&info, has_pods(&engine.volumes), accepted);
    if checked.is_err() && has_last_containers(engine).await? {
        // An upgrade, or moving its directory, has changed the engine's id.
        engine.identity.take_engine(&info);
        checked = Ok(());
    }
    engine
        .health
        .bar(OTHER_ENGINE, checked.as_ref().err().map(String::as_str));
    checked.map_err(RuntimeError::Unavailable)?;
    if !info.warnings.is_empty() && info.warnings != engine.health.engine().warnings {
        engine.events.node(true, ENGINE_WARNING, info.warnings.join("; "));
    }
    engine.health.set_engine(&info);
    Ok(info)
}

/// The engine that answers, if pods can run on it. One that has run this node's pods only gets a warning: an upgrade stops no node.
async fn supported(engine: &EngineWatch) -> Result<EngineInfo, RuntimeError> {
    let answer = engine.runtime.info().await;
    let mut info = answer.inspect_err(|_| engine.health.bar(UNSUPPORTED_ENGINE, None))?;
    info.mapped_root
        .take_if(|_| !engine.config.isolation.userns_remap);
    info.unsupported.take_if(|_| info.mapped_root.is_some());
    if info.unsupported.is_some() && has_last_containers(engine).await? {
        info.warnings.extend(info.unsupported.take());
    }
    engine.health.bar(UNSUPPORTED_ENGINE, info.unsupported.as_deref());
    match info.unsupported {
        Some(why) => Err(RuntimeError::Unavailable(why)),
        None => Ok(info),
    }
}

/// True if the engine has a container in which a pod of this node ran last.
async fn has_last_containers(engine: &EngineWatch) -> Result<bool, RuntimeError> {
    for id in last_containers(&engine.identity, &engine.outbox, &engine.roster) {
        if engine.runtime.container(&id).await?.is_some() {
            return Ok(true);
        }
    }
    Ok(false)
}

async fn follow_once(
    engine: &EngineWatch,
    updates: &mpsc::Sender<EngineUpdate>,
    state: &watch::Sender<EngineState>,
    has_reported_leftovers: &mut bool,
) -> Result<(), RuntimeError> {
    let labels = engine.identity.labels();
    let info = find(engine).await?;
    engine.crun.probe_again();
    let mut events = engine.runtime.events(&labels).await?;
    let mut resync = tokio::time::interval(engine.config.resync.max(Duration::from_secs(1)));
    resync.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let mut is_reported = false;
    let mut last_list = resync::LastList::default();
    loop {
        tokio::select! {
            event = events.next() => match event {
                Some(event) => {
                    engine.inventory.invalidate(&event.id);
                    last_list.invalidate(&event.id);
                    if event.kind == ContainerEventKind::Died {
                        engine.shims.remove(&event.labels);
                    }
                    drop(updates.send(EngineUpdate::Event(event)).await);
                }
                None => return Ok(()),
            },
            _ = resync.tick() => {
                let requested_at = clock::now();
                let containers = last_list.refresh(&engine.identity, &*engine.runtime).await?;
                engine.inventory.replace(&containers);
                engine.shims.resync(&containers);
                vanished::stop_all(&engine.runtime, &containers);
                if !is_reported {
                    state.send_replace(EngineState { info: Some(info.clone()), away: None });
                    let _ = updates.send(EngineUpdate::Up).await;
                    is_reported = true;
                }
                let _ = updates.send(EngineUpdate::List(requested_at, containers)).await;
                for warning in engine.runtime.take_warnings(None) {
                    engine.events.node(true, ENGINE_WARNING, warning);
                }
                if engine.config.connects_pods() {
                    leftovers::forget_former_names(&engine.leftovers).await?;
                }
                if !*has_reported_leftovers {
                    leftovers::report_containers(&engine.leftovers).await?;
                    *has_reported_leftovers = true;
                }
            }
        }
    }
}

/// True if the data directory contains files of pods.
pub(crate) fn has_pods(volumes: &Volumes) -> bool {
    match volumes.known() {
        Ok(known) => !known.is_empty(),
        // An unreadable directory may contain some.
        Err(_) => true,
    }
}

/// The last known containers of the node's pods, including those from before the agent's start.
fn last_containers(identity: &NodeIdentity, outbox: &Outbox, roster: &Roster) -> Vec<String> {
    let pods = roster.all();
    let reported = pods.iter().map(|pod| {
        outbox
            .status(&pod.metadata.uid)
            .unwrap_or_else(|| pod.status.clone())
    });
    let reported: Vec<_> = reported.collect();
    let statuses = if reported.is_empty() {
        identity.statuses_before()
    } else {
        &reported
    };
    let containers = statuses.iter().flat_map(|status| &status.container_statuses);
    let ids = containers.filter_map(|container| container.container_id.rsplit_once("://"));
    ids.map(|(_, id)| id.to_owned()).collect()
}
