//! Follows the engine: container events, regular lists, and whether it answers.

use std::{
    sync::{Arc, atomic::Ordering},
    time::Duration,
};

use futures::StreamExt;
use skep_api::Time;
use tokio::{
    sync::{mpsc, watch},
    time::{Instant, MissedTickBehavior},
};

use crate::{
    clock,
    manager::leftovers,
    runtime::{Container, ContainerEvent, EngineInfo, RuntimeError},
    shared::Shared,
    spec::node_labels,
};

const BACKOFF_MIN: Duration = Duration::from_millis(100);
const BACKOFF_MAX: Duration = Duration::from_secs(5);

/// Condition reason of a node whose engine is not the expected one.
const OTHER_ENGINE: &str = "OtherEngine";

/// News from the engine.
#[derive(Debug)]
pub(crate) enum EngineNews {
    /// The engine answers again. A list follows.
    Up,
    /// The engine does not answer.
    Away,
    /// All containers of this node, and the time of the request.
    List(Time, Vec<Container>),
    /// A container event.
    Event(ContainerEvent),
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
    shared: Arc<Shared>,
    news: mpsc::Sender<EngineNews>,
    state: watch::Sender<EngineState>,
) {
    let mut wait = BACKOFF_MIN;
    let mut told = None;
    let mut has_looked_around = false;
    loop {
        let begin = Instant::now();
        let error = match follow_once(&shared, &news, &state, &mut has_looked_around).await {
            Ok(()) => RuntimeError::Unavailable("its stream of events has ended".to_owned()),
            Err(error) => error,
        };
        let words = match shared.home.barred() {
            Some((OTHER_ENGINE, why)) => why,
            _ => format!("the engine is away: {error}"),
        };
        if told.as_ref() != Some(&words) {
            tracing::warn!("{words}");
            told = Some(words);
        }
        state.send_modify(|state| {
            let since = state.away.as_ref().map_or_else(clock::now, |(since, _)| *since);
            state.away = Some((since, error.to_string()));
        });
        if news.send(EngineNews::Away).await.is_err() {
            return;
        }
        wait = if begin.elapsed() > BACKOFF_MAX {
            told = None;
            BACKOFF_MIN
        } else {
            (wait * 2).min(BACKOFF_MAX)
        };
        tokio::time::sleep(wait).await;
    }
}

/// All containers of this node, including those created under a former node name.
pub(crate) async fn containers(shared: &Shared) -> Result<Vec<Container>, RuntimeError> {
    let mut all = Vec::new();
    for name in shared.names() {
        let labels = node_labels(shared.cluster(), &name);
        all.extend(shared.runtime.containers(&labels).await?);
    }
    Ok(all)
}

/// The engine, if it is the one on which this node's pods run. Another engine counts as unavailable: pods still running on
/// the right one would run twice.
pub(crate) async fn find(shared: &Shared) -> Result<EngineInfo, RuntimeError> {
    let info = shared.runtime.info().await?;
    shared
        .has_slow_network_setup
        .store(info.has_slow_network_setup, Ordering::Relaxed);
    let accepted = shared.config.accept_engine.as_deref();
    let mut checked = shared.home.check_engine(&info, shared.has_pods(), accepted);
    if checked.is_err() && has_last_containers(shared).await? {
        // An upgrade, or moving its folder, has changed the engine's id.
        shared.home.take_engine(&info);
        checked = Ok(());
    }
    shared.bar(OTHER_ENGINE, checked.as_ref().err().map(String::as_str));
    checked.map(|()| info).map_err(RuntimeError::Unavailable)
}

/// True if the engine has a container in which a pod of this node ran last.
async fn has_last_containers(shared: &Shared) -> Result<bool, RuntimeError> {
    for id in shared.last_containers() {
        if shared.runtime.container(&id).await?.is_some() {
            return Ok(true);
        }
    }
    Ok(false)
}

async fn follow_once(
    shared: &Shared,
    news: &mpsc::Sender<EngineNews>,
    state: &watch::Sender<EngineState>,
    has_looked_around: &mut bool,
) -> Result<(), RuntimeError> {
    let labels = node_labels(shared.cluster(), &shared.config.node_name);
    let info = find(shared).await?;
    let mut events = shared.runtime.events(&labels).await?;
    let mut resync = tokio::time::interval(shared.config.resync.max(Duration::from_secs(1)));
    resync.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let mut is_told = false;
    loop {
        tokio::select! {
            event = events.next() => match event {
                Some(event) => {
                    shared.inventory.invalidate(&event.id);
                    drop(news.send(EngineNews::Event(event)).await);
                }
                None => return Ok(()),
            },
            _ = resync.tick() => {
                let asked_at = clock::now();
                let containers = containers(shared).await?;
                shared.inventory.replace(&containers);
                if !is_told {
                    state.send_replace(EngineState { info: Some(info.clone()), away: None });
                    let _ = news.send(EngineNews::Up).await;
                    is_told = true;
                }
                let _ = news.send(EngineNews::List(asked_at, containers)).await;
                if shared.connects_pods() {
                    leftovers::forget_former_names(shared).await?;
                }
                if !*has_looked_around {
                    leftovers::tell_of_containers(shared).await?;
                    *has_looked_around = true;
                }
            }
        }
    }
}
