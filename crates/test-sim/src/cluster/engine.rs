//! A container engine in memory. It outlives the agent, and can become unavailable while its containers keep running; a
//! power cut stops them.

use std::{
    collections::BTreeMap,
    path::PathBuf,
    sync::{Arc, Mutex, MutexGuard},
    time::Duration,
};

use async_trait::async_trait;
use futures::{
    StreamExt,
    stream::{self, BoxStream},
};
use skep_agent_runtime::{
    Container, ContainerEvent, ContainerEventKind, ContainerSpec, Credentials, EngineInfo, Exec, ExecSpec,
    FoundNetwork, ImageInfo, LogOptions, Network, Output, RunState, Runtime, RuntimeError, Usage,
};
use skep_test_net::Alive;
use tokio::{
    sync::{broadcast, watch},
    time::sleep,
};
use tokio_stream::wrappers::BroadcastStream;

use super::invariants::{copies::Copies, volumes::Volumes};
use crate::{random, trace::note, world::now};

/// Begins the names of images that do not exist.
pub(super) const BROKEN: &str = "broken:";

/// Begins the names of images that succeed after as many seconds as their tag says.
pub(super) const WORK: &str = "work:";

/// The engine of a node.
pub(super) struct Engine {
    node: String,
    containers: Mutex<BTreeMap<String, Container>>,
    events: broadcast::Sender<ContainerEvent>,
    away: watch::Sender<bool>,
    copies: Copies,
    volumes: Volumes,
}

/// The engine, as seen by one run of the agent.
pub(super) struct Door {
    pub(super) engine: Arc<Engine>,
    pub(super) alive: Alive,
}

impl Engine {
    pub(super) fn new(node: &str, copies: Copies, volumes: Volumes) -> Arc<Self> {
        Arc::new(Self {
            node: node.to_owned(),
            containers: Mutex::default(),
            events: broadcast::channel(1024).0,
            away: watch::Sender::default(),
            copies,
            volumes,
        })
    }

    /// Makes the engine unavailable, or available again. Containers keep running, and no events are sent meanwhile.
    pub(super) fn set_away(&self, away: bool) {
        note!(
            "{}'s engine {}",
            self.node,
            if away { "is away" } else { "is back" }
        );
        self.away.send_replace(away);
    }

    pub(super) fn is_away(&self) -> bool {
        *self.away.borrow()
    }

    /// Stops all containers without events.
    pub(super) fn lose_power(&self) {
        for container in self.lock().values_mut() {
            if let RunState::Running { started } = container.state {
                container.state = ended(started, 137);
                self.copies.ended(&container.id);
                self.volumes.ended(&container.id);
            }
        }
        self.copies.rebooted(&self.node);
    }

    pub(super) fn all(&self) -> Vec<Container> {
        self.lock().values().cloned().collect()
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<String, Container>> {
        self.containers.lock().unwrap()
    }

    fn tell(&self, container: &Container, kind: ContainerEventKind) {
        // Nobody may be listening.
        let _ = self.events.send(ContainerEvent {
            id: container.id.clone(),
            labels: container.labels.clone(),
            kind,
        });
    }

    fn create(&self, spec: &ContainerSpec) -> String {
        let mut containers = self.lock();
        if let Some(there) = containers.values().find(|there| there.name == spec.name) {
            return there.id.clone();
        }
        let id = format!("{:016x}", random::range(0..u64::MAX));
        note!("{} makes {}", self.node, spec.name);
        let container = Container {
            id: id.clone(),
            name: spec.name.clone(),
            labels: spec.labels.clone(),
            image: spec.image.clone(),
            image_id: format!("sha256:{}", spec.image),
            ..Container::default()
        };
        containers.insert(id.clone(), container);
        let sources = spec.mounts.iter().map(|mount| mount.source.clone());
        self.volumes.made(&id, sources.collect());
        id
    }

    fn start(self: &Arc<Self>, id: &str) -> Result<(), RuntimeError> {
        let mut containers = self.lock();
        let container = containers.get_mut(id).ok_or_else(|| no_such(id))?;
        if matches!(container.state, RunState::Running { .. }) {
            return Ok(());
        }
        note!("{} starts {}", self.node, container.name);
        self.copies.starts(&self.node, container);
        self.volumes.starts(id);
        container.state = RunState::Running { started: now() };
        let container = container.clone();
        drop(containers);
        self.tell(&container, ContainerEventKind::Started);
        if let Some((_, secs)) = container.image.split_once(WORK) {
            let engine = self.clone();
            let time = Duration::from_secs(secs.parse().unwrap());
            tokio::spawn(async move {
                sleep(time).await;
                engine.exit(&container.id, 0);
            });
        }
        Ok(())
    }

    fn stop(&self, id: &str) {
        self.exit(id, 143);
    }

    fn exit(&self, id: &str, code: i32) {
        let mut containers = self.lock();
        let Some(container) = containers.get_mut(id) else {
            return;
        };
        let RunState::Running { started } = container.state else {
            return;
        };
        note!("{} stops {}", self.node, container.name);
        container.state = ended(started, code);
        self.copies.ended(id);
        self.volumes.ended(id);
        let container = container.clone();
        drop(containers);
        self.tell(&container, ContainerEventKind::Died);
    }

    fn remove(&self, id: &str) {
        self.stop(id);
        let removed = self.lock().remove(id);
        if let Some(container) = removed {
            note!("{} removes {}", self.node, container.name);
            self.tell(&container, ContainerEventKind::Removed);
        }
    }
}

fn ended(started: skep_api::Time, code: i32) -> RunState {
    RunState::Exited {
        code,
        oom_killed: false,
        message: String::new(),
        started: Some(started),
        finished: now(),
    }
}

fn no_such(id: &str) -> RuntimeError {
    RuntimeError::NotFound(format!("No such container: {id}"))
}

fn matches(has: &BTreeMap<String, String>, wanted: &BTreeMap<String, String>) -> bool {
    wanted.iter().all(|(key, value)| has.get(key) == Some(value))
}

impl Door {
    /// Sends a request and waits for the answer; both take time. The request is processed even if the agent or the engine
    /// fails before the answer arrives.
    async fn ask<T>(&self, longest: Duration, work: impl FnOnce(&Engine) -> T) -> Result<T, RuntimeError> {
        self.check()?;
        let half = Duration::from_micros(random::range(
            100..u64::try_from(longest.as_micros()).unwrap_or(1000) / 2,
        ));
        sleep(half).await;
        self.check_engine()?;
        let answer = work(&self.engine);
        sleep(half).await;
        self.check().map(|()| answer)
    }

    fn check(&self) -> Result<(), RuntimeError> {
        match self.alive.is() {
            true => self.check_engine(),
            false => Err(RuntimeError::Unavailable("the agent is gone".to_owned())),
        }
    }

    fn check_engine(&self) -> Result<(), RuntimeError> {
        match self.engine.is_away() {
            true => Err(RuntimeError::Unavailable("connection refused".to_owned())),
            false => Ok(()),
        }
    }
}

const QUICK: Duration = Duration::from_millis(5);
const SLOW: Duration = Duration::from_millis(800);

#[async_trait]
impl Runtime for Door {
    async fn info(&self) -> Result<EngineInfo, RuntimeError> {
        self.ask(QUICK, |_| EngineInfo {
            version: "1.2.3".to_owned(),
            root: PathBuf::from("/"),
            runtimes: vec!["runc".to_owned()],
            ..EngineInfo::default()
        })
        .await
    }

    async fn ensure_network(&self, _: &Network) -> Result<bool, RuntimeError> {
        self.ask(QUICK, |_| false).await
    }

    async fn networks_at(&self, _: &str) -> Result<Vec<FoundNetwork>, RuntimeError> {
        self.ask(QUICK, |_| Vec::new()).await
    }

    async fn leave_network(&self, _: &str, _: &str) -> Result<(), RuntimeError> {
        self.ask(QUICK, |_| ()).await
    }

    async fn remove_network(&self, _: &str) -> Result<(), RuntimeError> {
        self.ask(QUICK, |_| ()).await
    }

    async fn pull(&self, image: &str, _: Option<&Credentials>) -> Result<(), RuntimeError> {
        Err(RuntimeError::Engine(format!("pull access denied for {image}")))
    }

    async fn image(&self, image: &str) -> Result<Option<ImageInfo>, RuntimeError> {
        self.ask(QUICK, |_| (!image.contains(BROKEN)).then(|| image_info(image)))
            .await
    }

    async fn images(&self) -> Result<Vec<ImageInfo>, RuntimeError> {
        self.ask(QUICK, |_| vec![image_info("web:v1")]).await
    }

    async fn remove_image(&self, _: &str) -> Result<(), RuntimeError> {
        self.ask(QUICK, |_| ()).await
    }

    async fn create(&self, spec: &ContainerSpec) -> Result<String, RuntimeError> {
        self.ask(SLOW, |engine| engine.create(spec)).await
    }

    async fn start(&self, id: &str) -> Result<(), RuntimeError> {
        self.ask(SLOW, |_| self.engine.start(id)).await?
    }

    async fn stop(&self, id: &str, grace: Duration) -> Result<(), RuntimeError> {
        // Now and then a process ignores the signal and is killed at the deadline.
        let longest = if random::permille(100) { grace } else { SLOW };
        self.ask(longest.max(QUICK), |engine| engine.stop(id)).await
    }

    async fn remove(&self, id: &str) -> Result<(), RuntimeError> {
        self.ask(QUICK, |engine| engine.remove(id)).await
    }

    async fn set_cpus(&self, _: &str, _: &str) -> Result<(), RuntimeError> {
        self.ask(QUICK, |_| ()).await
    }

    async fn usage(&self, id: &str, _: bool) -> Result<Option<Usage>, RuntimeError> {
        let known = |engine: &Engine| engine.lock().contains_key(id).then(Usage::default);
        self.ask(QUICK, known).await
    }

    async fn container(&self, id: &str) -> Result<Option<Container>, RuntimeError> {
        self.ask(QUICK, |engine| engine.lock().get(id).cloned()).await
    }

    async fn containers(&self, labels: &BTreeMap<String, String>) -> Result<Vec<Container>, RuntimeError> {
        let all = self.ask(QUICK, Engine::all).await?;
        Ok(all
            .into_iter()
            .filter(|container| matches(&container.labels, labels))
            .collect())
    }

    async fn labelled(&self, label: &str) -> Result<Vec<Container>, RuntimeError> {
        let all = self.ask(QUICK, Engine::all).await?;
        Ok(all
            .into_iter()
            .filter(|container| container.labels.contains_key(label))
            .collect())
    }

    async fn events(
        &self,
        labels: &BTreeMap<String, String>,
    ) -> Result<BoxStream<'static, ContainerEvent>, RuntimeError> {
        self.check()?;
        let alive = self.alive.clone();
        let labels = labels.clone();
        let events = BroadcastStream::new(self.engine.events.subscribe());
        let ours = events.filter_map(move |event| {
            let ours = event
                .ok()
                .filter(|event| alive.is() && matches(&event.labels, &labels));
            std::future::ready(ours)
        });
        let mut away = self.engine.away.subscribe();
        let ends = async move { drop(away.wait_for(|away| *away).await) };
        Ok(ours.take_until(Box::pin(ends)).boxed())
    }

    async fn logs(
        &self,
        id: &str,
        _: &LogOptions,
    ) -> Result<BoxStream<'static, Result<Output, RuntimeError>>, RuntimeError> {
        let known = self.ask(QUICK, |engine| engine.lock().contains_key(id)).await?;
        if known {
            Ok(stream::empty().boxed())
        } else {
            Err(no_such(id))
        }
    }

    async fn exec(&self, _: &str, _: &ExecSpec) -> Result<Exec, RuntimeError> {
        Err(RuntimeError::Engine(
            "nothing is run in simulated containers".to_owned(),
        ))
    }
}

fn image_info(name: &str) -> ImageInfo {
    ImageInfo {
        id: format!("sha256:{name}"),
        names: vec![name.to_owned()],
        ..ImageInfo::default()
    }
}
