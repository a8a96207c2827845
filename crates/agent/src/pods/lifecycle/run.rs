//! A run: an engine container that belongs to a container of the pod.

use std::{borrow::Cow, collections::BTreeMap};

use serde::de::DeserializeOwned;
use skep_agent_node::spec::{ContainerKind, ContainerLabels, label};
use skep_agent_runtime::{Container, ContainerId, ContainerNetwork, RunState};
pub(crate) use skep_api::marks::{
    ENGINE_CRASHES as CRASHES_LABEL, ENGINE_IMAGE as IMAGE_LABEL, ENGINE_RESOURCES as RESOURCES_LABEL,
    ENGINE_ROUND as ROUND_LABEL, ENGINE_SANDBOX as SANDBOX_LABEL,
};
use skep_api::{ContainerUser, FromValue, ResourceRequirements, Time, stack::HealthCheck};

use crate::devices::ATTACHMENT_LABEL;

/// The container name of a pod's holder.
pub(crate) const HOLDER: &str = "POD";

/// A run of a container. Each restart is a new run with the next attempt number.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Run {
    pub(crate) id: ContainerId,
    /// Number of the run in this pod, from 0.
    pub(crate) attempt: u32,
    /// Consecutive crashes before this run.
    pub(crate) crashes: u32,
    /// How often all of the pod's containers were restarted before this run.
    pub(crate) round: u32,
    /// The sandbox in which it was started; empty if unknown.
    pub(crate) sandbox: String,
    /// Identifies the files of its removable devices; empty if it has none.
    pub(crate) attachment: String,
    /// True if it is in another container's network namespace, or the node's.
    pub(crate) joined: bool,
    /// Hash of the container's definition.
    pub(crate) hash: String,
    /// Name of its image.
    pub(crate) image: String,
    /// Its requests and limits now; `None` if unknown.
    pub(crate) resources: Option<ResourceRequirements>,
    /// The image's id.
    pub(crate) image_id: String,
    pub(crate) state: RunState,
    /// The user of its first process, if this agent has seen that start.
    pub(crate) user: Option<Box<ContainerUser>>,
    /// Its termination message.
    pub(crate) termination_message: String,
    /// The health check that gives its probes, in place of the container's own.
    pub(crate) health_check: Option<HealthCheck>,
    /// The paths of its image's volumes that outlast it.
    pub(crate) image_volumes: Vec<String>,
    /// True if it ended while no agent watched it, as in a reboot.
    pub(crate) ended_unseen: bool,
    /// True if a shutdown of the node has stopped it.
    pub(crate) was_suspended: bool,
}

impl Run {
    /// Converts an engine container to a run, with the name of the pod's container.
    pub(crate) fn of(container: &Container, labels: &ContainerLabels) -> (String, Self) {
        let run = Self {
            id: container.id.clone(),
            attempt: labels.attempt,
            joined: container.network == ContainerNetwork::Shared,
            hash: labels.spec_hash.clone(),
            image: container
                .labels
                .get(IMAGE_LABEL)
                .unwrap_or(&container.image)
                .clone(),
            image_id: container.image_id.clone(),
            state: container.state.clone(),
            ..Self::labelled(&container.labels)
        };
        let name = if labels.kind == ContainerKind::Holder {
            HOLDER
        } else {
            &labels.container_name
        };
        (name.to_owned(), run)
    }

    /// The agent's record of a run, from the labels of its container.
    pub(crate) fn labelled(labels: &BTreeMap<String, String>) -> Self {
        Self {
            crashes: document(labels, CRASHES_LABEL).unwrap_or(0),
            round: document(labels, ROUND_LABEL).unwrap_or(0),
            attachment: labels.get(ATTACHMENT_LABEL).cloned().unwrap_or_default(),
            sandbox: labels.get(SANDBOX_LABEL).cloned().unwrap_or_default(),
            resources: document(labels, RESOURCES_LABEL),
            health_check: document(labels, label::HEALTH_CHECK),
            image_volumes: document(labels, label::IMAGE_VOLUMES).unwrap_or_default(),
            ..Self::default()
        }
    }

    /// The container with the probes that apply to this run.
    pub(crate) fn with_probes<'a>(&self, container: &'a skep_api::Container) -> Cow<'a, skep_api::Container> {
        let probes = self.health_check.as_ref().and_then(HealthCheck::probes);
        let Some(probes) = probes.and_then(|probes| skep_api::Container::from_value(probes).ok()) else {
            return Cow::Borrowed(container);
        };
        Cow::Owned(skep_api::Container {
            startup_probe: probes.startup_probe,
            readiness_probe: probes.readiness_probe,
            liveness_probe: probes.liveness_probe,
            ..container.clone()
        })
    }

    pub(crate) fn is_running(&self) -> bool {
        matches!(self.state, RunState::Running { .. })
    }

    /// True once it has exited.
    pub(crate) fn is_over(&self) -> bool {
        matches!(self.state, RunState::Exited { .. })
    }

    /// When it started, if it did.
    pub(crate) fn started(&self) -> Option<Time> {
        match &self.state {
            RunState::Created => None,
            RunState::Running { started } => Some(*started),
            RunState::Exited { started, .. } => *started,
        }
    }

    /// When it ended; the beginning of time where it has not.
    pub(crate) fn ended(&self) -> Time {
        match &self.state {
            RunState::Exited { finished, .. } => *finished,
            _ => Time::default(),
        }
    }

    /// Merges a newer report of the engine. An exit is final, so it wins over reports that arrive late.
    pub(crate) fn merge(&mut self, newer: Self) {
        self.user = self.user.take().or_else(|| newer.user.clone());
        if !self.is_over() || newer.is_over() {
            let words = std::mem::take(&mut self.termination_message);
            let started = self.started();
            // A resize does not change the label.
            let resources = self.resources.take().or(newer.resources);
            *self = Self {
                resources,
                ended_unseen: self.ended_unseen,
                user: self.user.take(),
                ..newer
            };
            if let (RunState::Running { started: theirs }, Some(ours)) = (&mut self.state, started) {
                *theirs = ours;
            }
            if self.termination_message.is_empty() {
                self.termination_message = words;
            }
        }
    }
}

/// The value of a label that holds JSON.
fn document<T: DeserializeOwned>(labels: &BTreeMap<String, String>, label: &str) -> Option<T> {
    serde_json::from_str(labels.get(label)?).ok()
}

/// A container's id in the format of statuses.
pub(super) fn container_id(id: &str) -> String {
    format!("docker://{id}")
}
