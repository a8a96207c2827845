//! The task of one pod.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use skep_agent_node::{
    Events, Link, NodeHealth, Outbox, PodAddresses,
    checkpoint::Checkpoint,
    clock,
    config::AgentConfig,
    spec::{ContainerKind, ContainerLabels},
    volumes::Volumes,
};
use skep_agent_runtime::{Container, ContainerId, RunState, Runtime, RuntimeError};
use skep_api::{Pod, PodPhase, Time};
use skep_net_plan::attachment::Assignment;
use tokio::{
    task::JoinSet,
    time::{Instant, sleep_until},
};

use super::{
    Connector, Executor, Inbox, Suspender, attachments, connect, examine, job::Job, logs, outcome::Outcome,
    storage, tokens::Tokens,
};
use crate::{
    devices::{Devices, Hotplug},
    network::Network,
    pods::{
        lifecycle::{self, Action, Address, Desired, HOLDER, Observed, VolumeState, Work},
        probe::Prober,
    },
};

/// The handles used by a pod's worker.
pub(crate) struct WorkerHandles {
    pub(crate) config: Arc<AgentConfig>,
    pub(crate) health: Arc<NodeHealth>,
    pub(crate) addresses: Arc<PodAddresses>,
    pub(crate) events: Arc<Events>,
    pub(crate) outbox: Arc<Outbox>,
    pub(crate) link: Arc<Link>,
    pub(crate) checkpoint: Arc<Checkpoint>,
    pub(crate) runtime: Arc<dyn Runtime>,
    pub(crate) volumes: Volumes,
    pub(crate) devices: Arc<Devices>,
    pub(crate) hotplug: Arc<Hotplug>,
    pub(crate) network: Arc<Network>,
    pub(crate) prober: Arc<Prober>,
    pub(crate) suspender: Arc<Suspender>,
    pub(crate) connector: Arc<Connector>,
    pub(crate) executor: Arc<Executor>,
}

/// The task of one pod.
pub(crate) struct Worker {
    pub(super) handles: Arc<WorkerHandles>,
    pub(super) inbox: Arc<Inbox>,
    pub(super) desired: Desired,
    pub(super) observed: Observed,
    /// When each run was first seen: an older list of the engine does not cover it.
    pub(super) first_seen: BTreeMap<ContainerId, Time>,
    pub(super) probed: BTreeSet<ContainerId>,
    /// The inspections in flight, and whether each is due again afterwards.
    pub(super) inspecting: BTreeMap<ContainerId, bool>,
    pub(super) tasks: JoinSet<(Option<ContainerId>, Outcome)>,
    pub(super) reported: bool,
    /// Locked while the pod's disk usage is measured.
    pub(super) measuring: Arc<tokio::sync::Mutex<()>>,
    tokens: Arc<Tokens>,
}

impl Worker {
    /// The task of a pod that has these containers already.
    pub(crate) async fn new(
        handles: Arc<WorkerHandles>,
        inbox: Arc<Inbox>,
        desired: Desired,
        mut containers: Vec<Container>,
        has_volumes: bool,
    ) -> Self {
        let uid = &desired.pod.metadata.uid;
        let mut observed = Observed {
            status: desired.pod.status.clone(),
            resources: lifecycle::adopted_pod_resources(&desired.pod),
            boot: skep_sys::boot_id().to_owned(),
            ..Observed::default()
        };
        if has_volumes || !containers.is_empty() {
            observed.volumes = VolumeState::Unknown;
        }
        let is_to_stay = desired.ending.is_none() && handles.config.connects_pods();
        for container in containers.iter_mut().filter(|_| is_to_stay) {
            connect::reset_if_held(&handles.connector, container);
        }
        let mut first_seen = BTreeMap::new();
        for container in &containers {
            if let Some((name, mut run)) =
                examine::examine(&*handles.runtime, &handles.volumes, &desired, container).await
            {
                first_seen.insert(run.id.clone(), clock::now());
                run.resources = lifecycle::adopted_resources(&desired, &name, &run);
                if name != HOLDER && run.started().is_some() {
                    logs::link(&handles.executor, &desired.pod, &name, &run).await;
                }
                observed.observe_run(&name, run);
            }
        }
        let labelled = containers
            .iter()
            .find_map(|container| ContainerLabels::parse(&container.labels)?.pod_address);
        if let Some(address) = labelled
            && handles.addresses.claim_address(uid, address) == Some(address)
        {
            observed.address = Address::Held(address);
        }
        observed.devices = handles.devices.held(uid);
        let mut tasks = JoinSet::new();
        for container in containers.into_iter().filter(|_| is_to_stay) {
            tasks.spawn(reconnect(
                Arc::clone(&handles.connector),
                Arc::clone(&desired.pod),
                container,
            ));
        }
        Self {
            handles,
            inbox,
            desired,
            observed,
            first_seen,
            probed: BTreeSet::new(),
            inspecting: BTreeMap::new(),
            tasks,
            reported: false,
            measuring: Arc::default(),
            tokens: Arc::default(),
        }
    }

    /// Moves the pod until nothing of it is left.
    pub(crate) async fn run(mut self) {
        let mut measure_at = Instant::now() + storage::MEASURE_EVERY;
        let is_limited = storage::is_limited(&self.desired.pod);
        let mut suspensions = self.handles.suspender.subscribe();
        let mut devices = self.handles.devices.subscribe();
        let has_attachments = Assignment::of(&self.desired.pod).is_some();
        let mut attached = self.handles.network.netd.attachments.changes();
        loop {
            let was_suspended = self.desired.suspension.is_some();
            let updates = self.inbox.take();
            self.apply_updates(updates);
            self.follow_suspension(was_suspended);
            let advanced = self.advance().await;
            self.handles
                .suspender
                .report(&self.desired.pod.metadata.uid, &self.observed);
            let again_in = match advanced {
                Advance::Gone => return self.leave().await,
                Advance::Wait(again_in) => again_in,
            };
            if again_in.is_none() && !is_limited {
                self.declare_if_idle();
            }
            let has_devices = self.observed.devices.is_some() || !self.observed.attachments.is_empty();
            tokio::select! {
                () = self.inbox.arrived() => {}
                _ = suspensions.changed() => {}
                _ = devices.changed(), if has_devices => {}
                _ = attached.changed(), if has_attachments => {
                    self.observed.failed.retain(|_, failure| failure.reason != attachments::REASON);
                }
                Some(done) = self.tasks.join_next() => self.finish(done),
                () = sleep(again_in) => {}
                () = self.tokens.due(&self.handles.link), if self.can_refresh_volumes() => {
                    self.spawn(Action::SetUpVolumes);
                }
                () = sleep_until(measure_at), if is_limited => {
                    measure_at = Instant::now() + storage::MEASURE_EVERY;
                    self.measure_storage();
                }
            }
        }
    }

    /// Spares a pod that waits for nothing the wake-ups of the engine's regular lists.
    fn declare_if_idle(&self) {
        let is_idle = self.tasks.is_empty()
            && self.observed.failed.is_empty()
            && self.desired.ending.is_none()
            && self.observed.status.phase != PodPhase::Pending;
        if is_idle {
            let runs = self.observed.all_runs();
            self.inbox
                .set_idle(runs.map(|(_, run)| (run.id.clone(), run.is_over())).collect());
        }
    }

    /// A shutdown unmounts the persistent volumes of suspended pods, so they are set up anew afterwards.
    fn follow_suspension(&mut self, was_suspended: bool) {
        self.desired.suspension = self.handles.suspender.suspension(&self.desired.pod.metadata.uid);
        let is_affected = was_suspended || self.desired.suspension.is_some();
        if is_affected && self.observed.volumes != VolumeState::Absent {
            self.observed.volumes = VolumeState::Unknown;
        }
    }

    fn can_refresh_volumes(&self) -> bool {
        matches!(self.observed.volumes, VolumeState::Ready { .. })
            && !self.observed.working.contains(&Work::Volumes)
            && !matches!(self.observed.status.phase, PodPhase::Succeeded | PodPhase::Failed)
    }

    /// Plans and begins what is to be done now, and reports how the pod is doing.
    async fn advance(&mut self) -> Advance {
        loop {
            while let Some(done) = self.tasks.try_join_next() {
                self.finish(done);
            }
            self.observe_devices();
            let step = lifecycle::step(&self.desired, &self.observed, clock::now());
            // Another status may be another goal, such as for a pod that is over now.
            let mut settled = !self.publish(step.status, step.gone);
            if step.gone {
                return Advance::Gone;
            }
            for action in step.actions {
                settled &= self.begin(action);
            }
            if settled {
                self.watch_probes().await;
                return Advance::Wait(step.again_in);
            }
        }
    }

    /// Begins an action; false where it is over already, and so another step can be planned.
    fn begin(&mut self, action: Action) -> bool {
        match action {
            Action::EmitEvent(event) => self.handles.events.pod(&self.desired.pod, event),
            Action::TakeAddress => return !self.take_address(),
            Action::TakeDevices => return !self.take_devices(),
            Action::FreeDevices => {
                self.handles.devices.free(&self.desired.pod.metadata.uid);
                self.observed.devices = None;
                return false;
            }
            Action::FreeAddress => {
                if self.handles.config.connects_pods() {
                    self.handles.network.leave(&self.desired.pod.metadata.uid);
                }
                self.handles.addresses.free_address(&self.desired.pod);
                self.observed.address = Address::None;
                return false;
            }
            action => self.spawn(action),
        }
        true
    }

    fn spawn(&mut self, action: Action) {
        self.observed.begin(&action, clock::now());
        let job = Job {
            joins: self.joined_by(&action),
            ..self.job()
        };
        self.tasks.spawn(async move { (None, job.execute(action).await) });
    }

    /// The namespaces to join, if the action starts an ephemeral container.
    fn joined_by(&self, action: &Action) -> Option<lifecycle::Namespaces> {
        let Action::Start { container, .. } = action else {
            return None;
        };
        let mut ephemeral = self.desired.pod.spec.ephemeral_containers.iter();
        lifecycle::namespaces(
            &self.desired,
            &self.observed,
            ephemeral.find(|one| one.name == *container)?,
        )
        .ok()
    }

    pub(super) fn job(&self) -> Job {
        let images = self.observed.images.iter();
        Job {
            executor: Arc::clone(&self.handles.executor),
            desired: self.desired.clone(),
            address: match self.observed.address {
                Address::Held(address) => Some(address),
                Address::None => None,
            },
            holder: self.observed.holder.as_ref().map(|run| run.id.clone()),
            joins: None,
            sandbox: lifecycle::sandbox(&self.desired, &self.observed).to_owned(),
            round: lifecycle::round(&self.desired, &self.observed),
            resources: self.observed.resources.clone(),
            images: images
                .map(|(name, image)| (name.clone(), image.info.clone()))
                .collect(),
            volumes_ready: matches!(self.observed.volumes, VolumeState::Ready { .. }),
            tokens: Arc::clone(&self.tokens),
        }
    }

    fn finish(&mut self, done: Result<(Option<ContainerId>, Outcome), tokio::task::JoinError>) {
        let Some((inspected, outcome)) = skep_agent_runtime::blocking::joined(done) else {
            return;
        };
        let was_away = outcome.failure.as_ref().is_some_and(|problem| problem.passing);
        self.report_engine_error(&outcome);
        outcome.apply(&mut self.observed, clock::now());
        self.publish_engine_error();
        self.record_first_seen();
        if let Some(id) = inspected
            && (self.inspecting.remove(&id) == Some(true) && !was_away)
        {
            self.inspect(id);
        }
    }

    async fn leave(mut self) {
        for id in std::mem::take(&mut self.probed) {
            self.handles.prober.forget(id).await;
        }
        self.handles
            .health
            .set_engine_error(&self.desired.pod.metadata.uid, None);
        tracing::debug!(pod = %self.desired.pod.metadata.key(), "the pod is cleaned up");
    }
}

/// Sees to it that a pod that ran before the agent's start is connected, and that the node's ports lead to it.
async fn reconnect(
    connector: Arc<Connector>,
    pod: Arc<Pod>,
    container: Container,
) -> (Option<ContainerId>, Outcome) {
    let container = connect::with_pid(&connector, container).await;
    let mut connected = connect::connect(&connector, &pod, &container).await;
    connected = connected.and(connect::serve_names(&connector.network, &connector.config, &pod).await);
    let labels = ContainerLabels::parse(&container.labels).unwrap_or_default();
    if let (Some(address), ContainerKind::App | ContainerKind::Holder) = (labels.pod_address, labels.kind)
        && matches!(container.state, RunState::Running { .. })
    {
        let opened = connector.network.open_ports(&pod, address).await;
        connected = connected.and(opened.map_err(RuntimeError::Engine));
    }
    if let Err(error) = connected {
        tracing::warn!(pod = %pod.metadata.key(), %error, "cannot restore the pod's network");
    }
    (None, Outcome::of(None, Ok(Vec::new())))
}

enum Advance {
    Gone,
    Wait(Option<Duration>),
}

async fn sleep(duration: Option<Duration>) {
    match duration {
        Some(duration) => tokio::time::sleep(duration.max(Duration::from_millis(1))).await,
        None => std::future::pending().await,
    }
}
