//! A pod's devices and CPUs: taken before its first container starts, followed while it runs, and added to each new container.

use std::collections::BTreeMap;

use skep_agent_node::{PodEvent, clock};
use skep_agent_runtime::blocking::blocking;
use skep_api::stack::CONTAINER_OPTIONS;

use super::{job::Job, outcome::Problem, task::Worker};
use crate::{
    devices::{Edits, Shortage, cdi},
    pods::lifecycle::{Failure, NO_DEVICES, Work},
};

/// The additions to a new run of the container.
pub(super) async fn edits(job: &Job, name: &str) -> Result<Edits, Problem> {
    // Boxed, so that the starts of other pods do not carry its state.
    Box::pin(gather_edits(job, name)).await.map_err(|message| {
        job.emit_event(name, true, NO_DEVICES, message.clone());
        Problem::new(NO_DEVICES, message)
    })
}

async fn gather_edits(job: &Job, name: &str) -> Result<Edits, String> {
    let executor = &job.executor;
    let pod = &job.desired.pod;
    let uid = &pod.metadata.uid;
    let directory = executor
        .volumes
        .device_files(uid)
        .map_err(|error| error.to_string())?;
    let mut edits = executor
        .plugins
        .edits(uid, &job.desired.wants, name, &directory)
        .await?;
    if !edits.cdi_devices.is_empty() {
        let root = executor.config.system_root.clone();
        edits = if executor.health.engine().has_cdi {
            blocking(move || cdi::supplement(&root, edits)).await
        } else {
            blocking(move || cdi::resolve(&root, edits)).await?
        };
    }
    let Some(attachment) = executor.hotplug.attachment(pod, name) else {
        return Ok(edits);
    };
    let root = executor.config.system_root.clone();
    blocking(move || attachment.add_to(edits, &root, &directory)).await
}

impl Worker {
    /// Updates the health of the pod's devices, and which of them are plugged in.
    pub(super) fn observe_devices(&mut self) {
        let pod = &self.desired.pod;
        if self.desired.wants.is_empty() && !pod.metadata.annotations.contains_key(CONTAINER_OPTIONS) {
            return;
        }
        let hotplug = &self.handles.hotplug;
        if let Some(why) = hotplug.refusal(pod) {
            self.observed.refused = Some(why);
        }
        let names = pod.spec.all_containers().map(|container| &container.name);
        let attachments = BTreeMap::from_iter(
            names.filter_map(|name| Some((name.clone(), hotplug.attachment(pod, name)?))),
        );
        if attachments != self.observed.attachments {
            self.observed
                .failed
                .retain(|work, _| !matches!(work, Work::Start(_)));
            self.observed.attachments = attachments;
        }
        self.observed.devices = self.handles.devices.held(&pod.metadata.uid);
    }

    /// True if the pod now has the devices that it requests.
    pub(super) fn take_devices(&mut self) -> bool {
        let uid = &self.desired.pod.metadata.uid;
        match self.handles.devices.take(uid, &self.desired.wants) {
            Ok(devices) => {
                self.observed.devices = Some(devices);
                self.observed.failed.remove(&Work::Devices);
                true
            }
            Err(shortage) if shortage.lasting => {
                let message = format!("Allocate failed due to {shortage}, which is unexpected");
                let has_changed = self.observed.refused.replace(message).is_none();
                // The next step reports it.
                has_changed
            }
            Err(shortage) => {
                self.wait_for_devices(&shortage);
                false
            }
        }
    }

    /// Another pod that is on its way out may still have them.
    fn wait_for_devices(&mut self, shortage: &Shortage) {
        let known = self.observed.failed.get(&Work::Devices);
        let count = known.map_or(0, |failure| failure.count) + 1;
        let message = format!("waiting for devices: {shortage}");
        if count == 1 {
            let event = PodEvent {
                warning: true,
                reason: NO_DEVICES,
                message: message.clone(),
                ..PodEvent::default()
            };
            self.handles.events.pod(&self.desired.pod, event);
        }
        let failure = Failure {
            reason: NO_DEVICES,
            message,
            at: clock::now(),
            count,
            engine: false,
        };
        self.observed.failed.insert(Work::Devices, failure);
    }
}
