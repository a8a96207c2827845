//! Schedules the probes of a pod's containers, and reports the pod's status.

use std::{collections::BTreeSet, sync::Arc};

use skep_agent_node::clock;
use skep_api::{PodStatus, convert};
use skep_proto::PodReport;

use super::{attachments, limits, task::Worker};
use crate::pods::{
    lifecycle::{self, Probed, Work},
    probe::Watch,
};

impl Worker {
    /// Reports the pod's status; true if it has changed.
    pub(super) fn publish(&mut self, mut status: PodStatus, gone: bool) -> bool {
        limits::omit_unenforced(&mut status, &self.handles.health.engine().unenforced);
        let attached = self
            .handles
            .network
            .netd
            .attachments
            .state(&self.desired.pod.metadata.uid);
        attachments::add_condition(&mut status, &self.observed.status, attached);
        let is_new = status != self.observed.status;
        if !is_new && !gone && self.reported {
            return false;
        }
        for event in lifecycle::status_events(&self.observed.status, &status) {
            self.handles.events.pod(&self.desired.pod, event);
        }
        let meta = &self.desired.pod.metadata;
        let document = serde_json::to_value(&status)
            .ok()
            .and_then(convert::struct_from_value);
        let report = PodReport {
            namespace: meta.namespace.clone(),
            name: meta.name.clone(),
            uid: meta.uid.clone(),
            status: document,
            gone,
        };
        if is_new || gone {
            self.handles.outbox.report(report);
        } else {
            self.handles.outbox.keep(report);
        }
        self.handles.checkpoint.status(&meta.uid, &status);
        self.observed.status = status;
        self.reported = true;
        is_new
    }

    /// Schedules the probes of the running containers, and of no others.
    pub(super) async fn watch_probes(&mut self) {
        let pod = Arc::clone(&self.desired.pod);
        let mut wanted = BTreeSet::new();
        for container in pod.spec.lasting_containers() {
            let Some(run) = self
                .observed
                .latest(&container.name)
                .filter(|run| run.is_running())
            else {
                continue;
            };
            let container = &run.with_probes(container);
            let has_probe = container.startup_probe.is_some()
                || container.readiness_probe.is_some()
                || container.liveness_probe.is_some();
            let hook_is_open = container
                .lifecycle
                .as_ref()
                .is_some_and(|hooks| hooks.post_start.is_some())
                && self.observed.working.contains(&Work::Hook(run.id.clone()));
            if !has_probe || hook_is_open {
                continue;
            }
            wanted.insert(run.id.clone());
            if !self.probed.contains(&run.id) {
                let target = self.job().target(container, &run.id);
                let started_at = run.started().unwrap_or_else(clock::now);
                let listener = Arc::clone(&self.inbox) as Arc<dyn crate::pods::probe::Listener>;
                let known = self.known_of(&container.name, &run.id);
                let watch = Watch {
                    target,
                    started_at,
                    known,
                    listener,
                };
                self.handles.prober.watch(watch).await;
            }
            if self.desired.ending.is_some() || self.observed.stopping.contains_key(&run.id) {
                self.handles.prober.keep_only_readiness(run.id.clone()).await;
            }
        }
        for id in self.probed.difference(&wanted) {
            self.handles.prober.forget(id.clone()).await;
        }
        self.probed = wanted;
    }

    /// The status reported for this very run before the agent's restart.
    pub(super) fn known_of(&self, name: &str, id: &str) -> Probed {
        let id = format!("docker://{id}");
        let status = &self.observed.status;
        let statuses = status.container_statuses.iter();
        match statuses
            .chain(&status.init_container_statuses)
            .find(|status| status.name == name && status.container_id == id)
        {
            Some(status) => Probed {
                started: status.started.filter(|started| *started),
                ready: Some(status.ready).filter(|ready| *ready),
                failed: None,
            },
            None => Probed::default(),
        }
    }
}
