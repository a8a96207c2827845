//! The observed state of a pod on this node.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::Ipv4Addr,
    sync::Arc,
};

use skep_agent_runtime::{ContainerId, ImageInfo, RunState};
use skep_api::{PodStatus, ResourceRequirements, Time};

use super::{Action, Run, Work, run::container_id};
use crate::{
    devices::{Attachment, PodDevices},
    eviction::Evicted,
};

/// The waiting reason of a container that lacks a device.
pub(crate) const NO_DEVICES: &str = "FailedAllocateDevices";

/// The observed state of a pod. Everything but `images`, `failed`, `working` and `hooks` can be rebuilt from the engine.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Observed {
    /// True while the engine does not answer: nothing is started, stopped or declared dead.
    pub(crate) engine_away: bool,
    /// The machine's boot id: files in memory are lost with a reboot.
    pub(crate) boot: String,
    /// The pod's volumes.
    pub(crate) volumes: VolumeState,
    /// The pod's address.
    pub(crate) address: Address,
    /// The allocated devices and exclusive CPUs.
    pub(crate) devices: Option<Arc<PodDevices>>,
    /// The removable devices, by container name.
    pub(crate) attachments: BTreeMap<String, Attachment>,
    /// The container that holds the pod's namespaces, if there is one.
    pub(crate) holder: Option<Run>,
    /// Runs by container name, oldest first.
    pub(crate) runs: BTreeMap<String, Vec<Run>>,
    /// The pod's own resources that are in force; `None` if it has none.
    pub(crate) resources: Option<Box<ResourceRequirements>>,
    /// Images by container name.
    pub(crate) images: BTreeMap<String, Image>,
    /// Actions in progress.
    pub(crate) working: BTreeSet<Work>,
    /// Containers that are being stopped, with their deadline.
    pub(crate) stopping: BTreeMap<ContainerId, Time>,
    /// When the preStop hooks of sidecars began.
    pub(crate) pre_stops: BTreeMap<ContainerId, Time>,
    /// The node's containers whose process has ended, although the engine has not said so. They only stop being ready.
    pub(crate) dead: Arc<BTreeSet<ContainerId>>,
    /// Failed actions that have not succeeded since.
    pub(crate) failed: BTreeMap<Work, Failure>,
    /// Probe results of running containers.
    pub(crate) probes: BTreeMap<ContainerId, Probed>,
    /// Completed postStart hooks.
    pub(crate) hooks: BTreeMap<ContainerId, Hook>,
    /// Set if the pod is evicted.
    pub(crate) evicted: Option<Evicted>,
    /// Set if the node can never run the pod: the reason.
    pub(crate) refused: Option<String>,
    /// The last reported status.
    pub(crate) status: PodStatus,
}

impl Observed {
    /// The newest run of a container.
    pub(crate) fn latest(&self, container: &str) -> Option<&Run> {
        self.runs.get(container)?.last()
    }

    /// The runs of a container that were started, or failed to start through their own fault, oldest first. Runs that were
    /// only created do not count: they may be removed and created again many times.
    pub(crate) fn started(&self, container: &str) -> impl DoubleEndedIterator<Item = &Run> {
        let runs = self.runs.get(container).into_iter().flatten();
        runs.filter(|run| run.state != RunState::Created)
    }

    /// The newest of [`Self::started`].
    pub(crate) fn latest_started(&self, container: &str) -> Option<&Run> {
        self.started(container).next_back()
    }

    /// True until the start of a container, or of the holder, has its result. The engine calls it running earlier, while the
    /// gate still holds its command back, and the start may yet fail.
    pub(crate) fn is_starting(&self, container: &str) -> bool {
        self.working.contains(&match container {
            super::HOLDER => Work::Holder,
            _ => Work::Start(container.to_owned()),
        })
    }

    /// Why a container cannot have its removable devices now.
    pub(crate) fn device_obstacle(&self, container: &str) -> Option<&str> {
        self.attachments.get(container)?.obstacle.as_deref()
    }

    /// True if the container's image, its devices or its start have failed, and not succeeded since.
    pub(crate) fn has_failed_to_start(&self, container: &str) -> bool {
        let steps = [
            Work::Image(container.to_owned()),
            Work::Start(container.to_owned()),
        ];
        self.device_obstacle(container).is_some() || steps.iter().any(|step| self.failed.contains_key(step))
    }

    /// True if a device of the run has been unplugged since its creation.
    pub(crate) fn has_lost_device(&self, container: &str, run: &Run) -> bool {
        self.attachments
            .get(container)
            .is_some_and(|attachment| attachment.outdates(&run.attachment))
    }

    /// All runs, including the holder.
    pub(crate) fn all_runs(&self) -> impl Iterator<Item = (&str, &Run)> {
        let runs = self
            .runs
            .iter()
            .flat_map(|(name, runs)| runs.iter().map(move |run| (name.as_str(), run)));
        runs.chain(self.holder.iter().map(|run| (super::HOLDER, run)))
    }

    /// Updates a run from the engine's report.
    pub(crate) fn observe_run(&mut self, container: &str, mut run: Run) {
        if container == super::HOLDER {
            if self
                .holder
                .as_ref()
                .is_none_or(|known| known.id == run.id || !known.is_running())
            {
                self.holder = Some(run);
            }
            return;
        }
        let runs = self.runs.entry(container.to_owned()).or_default();
        match runs.iter_mut().find(|known| known.id == run.id) {
            Some(known) => known.merge(run),
            None => {
                let reported = self.status.container(container);
                run.ended_unseen = run.is_over()
                    && reported.is_some_and(|status| {
                        status.container_id == container_id(&run.id) && status.state.terminated.is_none()
                    });
                runs.push(run);
                runs.sort_by_key(|run| run.attempt);
            }
        }
    }

    /// Notes the resources that a run has now.
    pub(crate) fn resize(&mut self, id: &str, resources: ResourceRequirements) {
        if let Some(run) = self.runs.values_mut().flatten().find(|run| run.id == id) {
            run.resources = Some(resources);
        }
    }

    /// Removes a run that the engine no longer has.
    pub(crate) fn forget(&mut self, id: &str) {
        self.holder.take_if(|run| run.id == id);
        self.runs.retain(|_, runs| {
            runs.retain(|run| run.id != id);
            !runs.is_empty()
        });
        self.probes.remove(id);
        self.hooks.remove(id);
        self.stopping.remove(id);
        self.pre_stops.remove(id);
    }

    /// Records that an action is in progress.
    pub(crate) fn begin(&mut self, action: &Action, now: Time) {
        match action {
            Action::Stop { id, grace, .. } => drop(self.stopping.insert(id.clone(), now.plus(*grace))),
            Action::PreStop { id, .. } => drop(self.pre_stops.insert(id.clone(), now)),
            _ => {}
        }
        self.working.extend(action.work());
    }
}

/// A pod's volumes.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) enum VolumeState {
    /// Nothing exists on disk.
    #[default]
    Absent,
    /// Some may exist, from before the agent's start or an interrupted action.
    Unknown,
    /// They are set up, with the contents of these sources.
    Ready {
        /// [`super::Desired::sources`] at the time of setup.
        sources: u64,
    },
}

/// A pod's address.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) enum Address {
    /// None is allocated.
    #[default]
    None,
    /// This one is allocated.
    Held(Ipv4Addr),
}

/// The image for the next run of a container.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Image {
    /// The run for which it was checked.
    pub(crate) attempt: u32,
    /// The image.
    pub(crate) info: ImageInfo,
}

/// Why an action failed.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Failure {
    /// The reason in a container's waiting state, such as `ErrImagePull`.
    pub(crate) reason: &'static str,
    /// In words.
    pub(crate) message: String,
    /// Time of the last failure.
    pub(crate) at: Time,
    /// Consecutive failures; 0 if the engine was unavailable, which says nothing about the pod.
    pub(crate) count: u32,
    /// True if the engine itself failed: retries are frequent.
    pub(crate) engine: bool,
}

/// Probe results of a running container.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Probed {
    /// True once the startup probe has succeeded; `None` if unknown.
    pub(crate) started: Option<bool>,
    /// The readiness probe's result; `None` if unknown.
    pub(crate) ready: Option<bool>,
    /// Set if the startup or liveness probe has failed: `startup` or `liveness`.
    pub(crate) failed: Option<&'static str>,
}

/// The result of a postStart hook.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Hook {
    /// The hook succeeded.
    Done,
    /// The hook failed with this error.
    Failed(String),
}
