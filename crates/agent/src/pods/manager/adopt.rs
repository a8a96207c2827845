//! Adopts the engine's containers: each pod gets its own, and orphans are removed.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use skep_agent_node::spec::{ContainerLabels, label};
use skep_agent_runtime::{Container, ContainerEventKind, ContainerId, RunState};
use skep_api::{Pod, PodPhase, Time};

use super::{Manager, NetworkState, Source, network::Retry};
use crate::{
    engine::EngineUpdate,
    pods::{
        lifecycle::Desired,
        worker::{Inbox, Worker},
    },
};

impl Manager {
    pub(super) fn engine(&mut self, update: EngineUpdate) {
        match update {
            EngineUpdate::Up => self.set_engine_away(false),
            EngineUpdate::Away => self.set_engine_away(true),
            // The worker that starts a container learns of the start from the engine's reply.
            EngineUpdate::Event(event) if event.kind == ContainerEventKind::Started => {}
            EngineUpdate::Event(event) => {
                let uid = ContainerLabels::parse(&event.labels).map(|labels| labels.pod_uid);
                if let Some(inbox) = uid.and_then(|uid| self.workers.get(&uid)) {
                    inbox.touch(event.id);
                }
            }
            EngineUpdate::Dead(dead) => {
                let changed = &*self.dead ^ &dead;
                self.dead = Arc::new(dead);
                for inbox in self.workers.values() {
                    inbox.dead(&self.dead, &changed);
                }
            }
            EngineUpdate::List(requested_at, containers) if self.listed.is_some() => {
                self.list(requested_at, containers);
            }
            EngineUpdate::List(_, containers) => {
                self.listed = Some(containers);
                self.adopt(Source::None);
            }
        }
    }

    pub(super) fn set_engine_away(&mut self, away: bool) {
        if away && self.network == NetworkState::Ready {
            self.network = NetworkState::Wanted;
        }
        self.network_retry = Retry::now();
        self.engine_away = away;
        if !away {
            self.handles.network.prepare_again();
        }
        for inbox in self.workers.values() {
            inbox.engine(away);
        }
    }

    pub(super) fn list(&mut self, requested_at: Time, containers: Vec<Container>) {
        // Pods that have completed make room without an assignment.
        self.grant_resizes();
        let mut by_pod = by_pod(containers);
        for (uid, inbox) in &self.workers {
            inbox.list(requested_at, by_pod.remove(uid).unwrap_or_default());
        }
        if self.source != Source::Server {
            self.listed = Some(by_pod.into_values().flatten().collect());
            return;
        }
        for (uid, containers) in by_pod {
            self.spawn_orphan(&uid, containers);
        }
    }

    /// Once the assignments and the engine's first list have arrived, each pod gets its containers. The others are
    /// orphans, and are removed once the assignments come from a server.
    ///
    /// `before` is on whose word pods have run so far.
    pub(super) fn adopt(&mut self, before: Source) {
        if self.source == Source::None {
            return;
        }
        let Some(containers) = self.listed.replace(Vec::new()) else {
            self.listed = None;
            return;
        };
        let mut by_pod = by_pod(containers);
        let mut on_disk: BTreeSet<String> = self
            .handles
            .volumes
            .known()
            .unwrap_or_default()
            .into_iter()
            .collect();
        for (uid, containers) in &by_pod {
            for labels in containers
                .iter()
                .filter_map(|container| ContainerLabels::parse(&container.labels))
            {
                labels
                    .pod_address
                    .map(|address| self.handles.addresses.claim_address(uid, address));
            }
        }
        self.restore_devices(&by_pod);
        let pods: Vec<Arc<Pod>> = self
            .pods
            .iter()
            .filter(|(uid, assigned)| !assigned.gone && !self.workers.contains_key(*uid))
            .map(|(_, assigned)| Arc::clone(&assigned.pod))
            .collect();
        for pod in &pods {
            if let Some(address) = pod.status.address_number()
                && !pod.spec.host_network
                && by_pod.contains_key(&pod.metadata.uid)
            {
                self.handles.addresses.claim_address(&pod.metadata.uid, address);
            }
        }
        for pod in pods {
            let uid = &pod.metadata.uid;
            let containers = by_pod.remove(uid).unwrap_or_default();
            let has_volumes = on_disk.contains(uid);
            // The list may be old where the checkpoint was followed until now.
            let listed: Vec<ContainerId> = containers.iter().map(|found| found.id.clone()).collect();
            let desired = self.desired(&pod, None);
            self.spawn(desired, containers, has_volumes);
            if let Some(inbox) = self.workers.get(uid).filter(|_| before == Source::Checkpoint) {
                listed.into_iter().for_each(|id| inbox.touch(id));
            }
        }
        self.record_pods();
        self.handles.devices.settle();
        if self.source != Source::Server {
            self.listed = Some(by_pod.into_values().flatten().collect());
            return;
        }
        on_disk.extend(by_pod.keys().cloned());
        for uid in on_disk {
            self.spawn_orphan(&uid, by_pod.remove(&uid).unwrap_or_default());
        }
    }

    /// Allocations from before the agent's start: first of pods whose containers run, since a pod that is over may have given back what
    /// its labels still name.
    fn restore_devices(&self, by_pod: &BTreeMap<String, Vec<Container>>) {
        for running in [true, false] {
            for (uid, containers) in by_pod {
                let is_over = self.pods.get(uid).is_none_or(|assigned| {
                    matches!(assigned.pod.status.phase, PodPhase::Succeeded | PodPhase::Failed)
                });
                let wanted = containers.iter().filter(|container| {
                    let runs = matches!(container.state, RunState::Running { .. });
                    runs == running && (runs || !is_over)
                });
                // A device that was plugged in again has another id in the labels of later runs.
                let labels = wanted.filter_map(|container| {
                    Some((started(container), container.labels.get(label::DEVICES)?))
                });
                if let Some((_, label)) = labels.max() {
                    let pod = self.pods.get(uid).map(|assigned| &*assigned.pod);
                    self.handles.devices.restore(uid, label, pod);
                }
            }
        }
    }

    /// A pod that the server does not know here: all that is left of it goes, gracefully.
    pub(super) fn spawn_orphan(&mut self, uid: &str, containers: Vec<Container>) {
        if self.workers.contains_key(uid) || self.pods.contains_key(uid) || self.unread.contains(uid) {
            return;
        }
        let labels = containers
            .iter()
            .find_map(|container| ContainerLabels::parse(&container.labels));
        let labels = labels.unwrap_or_else(|| ContainerLabels {
            grace_seconds: 30,
            ..ContainerLabels::default()
        });
        let mut pod = Pod::default();
        pod.metadata.uid = uid.to_owned();
        pod.metadata.name = labels.pod_name;
        pod.metadata.namespace = labels.pod_namespace;
        let grace = skep_agent_node::clock::seconds(labels.grace_seconds);
        tracing::info!(pod = %pod.metadata.key(), uid, "removing a pod that is not assigned to this node");
        let desired = self.desired(&Arc::new(pod), Some(grace));
        self.spawn(desired, containers, true);
    }

    pub(super) fn spawn(&mut self, desired: Desired, containers: Vec<Container>, has_volumes: bool) {
        if self.listed.is_none() {
            // The engine was never there; adopt() begins it once its list has come.
            return;
        }
        let uid = desired.pod.metadata.uid.clone();
        let inbox = Arc::new(Inbox::new(
            Arc::clone(&self.handles.events),
            Arc::clone(&desired.pod),
        ));
        if self.engine_away {
            inbox.engine(true);
        }
        if !self.dead.is_empty() {
            inbox.dead(&self.dead, &self.dead);
        }
        self.workers.insert(uid.clone(), Arc::clone(&inbox));
        let worker = Arc::clone(&self.handles.worker);
        self.tasks.spawn(async move {
            Worker::new(worker, inbox, desired, containers, has_volumes)
                .await
                .run()
                .await;
            uid
        });
    }
}

fn by_pod(containers: Vec<Container>) -> BTreeMap<String, Vec<Container>> {
    let mut by_pod: BTreeMap<String, Vec<Container>> = BTreeMap::new();
    for container in containers {
        if let Some(labels) = ContainerLabels::parse(&container.labels) {
            by_pod.entry(labels.pod_uid).or_default().push(container);
        }
    }
    by_pod
}

fn started(container: &Container) -> Option<skep_api::Time> {
    match container.state {
        RunState::Created => None,
        RunState::Running { started } => Some(started),
        RunState::Exited { started, .. } => started,
    }
}
