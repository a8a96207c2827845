//! Services whose containers have ended, and that their `restart` leaves so. Their pods stay, and are never ready again.

use super::{COMPLETED, ContainerOptions, container_failure};
pub use crate::marks::ENDED;
use crate::{Condition, ConditionStatus, ContainerStatus, Object, Pod};

/// The final outcome of a pod or workload with a container that has exited and will not restart.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Ending {
    /// Containers have succeeded, and any others are ready.
    Completed,
    /// A container has failed, as this text says.
    Failed(String),
}

impl Ending {
    /// `None` unless a container of the pod has ended for good.
    pub fn of(pod: &Pod) -> Option<Self> {
        if is_held_back(pod) {
            return Some(Self::Completed);
        }
        let statuses = &pod.status.container_statuses;
        let has_ended = |status: &ContainerStatus| has_ended_for_good(pod, status);
        let failure = statuses
            .iter()
            .filter(|status| has_ended(status))
            .find_map(|status| {
                let how = container_failure(&status.state)?;
                Some(format!("{} {how}, and its `restart` leaves it so", status.name))
            });
        let is_complete =
            statuses.iter().any(has_ended) && statuses.iter().all(|status| status.ready || has_ended(status));
        failure
            .map(Self::Failed)
            .or(is_complete.then_some(Self::Completed))
    }

    /// The condition [`ENDED`] for this generation of a workload.
    pub fn condition(self, generation: i64) -> Condition {
        let (reason, message) = match self {
            Self::Completed => ("Completed", String::new()),
            Self::Failed(message) => ("Failed", message),
        };
        Condition {
            observed_generation: generation,
            ..Condition::new(ENDED, ConditionStatus::True, reason, message)
        }
    }
}

impl Object {
    /// How the pods of a workload's current spec have ended, according to its condition [`ENDED`].
    pub fn ending(&self) -> Option<Ending> {
        let conditions = match self {
            Self::Deployment(deployment) => &deployment.status.conditions,
            Self::StatefulSet(set) => &set.status.conditions,
            Self::DaemonSet(set) => &set.status.conditions,
            _ => return None,
        };
        let ended = Condition::find(conditions, ENDED)?;
        (ended.observed_generation == self.meta().generation).then(|| match ended.reason.as_str() {
            "Completed" => Ending::Completed,
            _ => Ending::Failed(ended.message.clone()),
        })
    }
}

/// True if a container has exited, and its own restart policy keeps it from running again.
pub fn has_ended_for_good(pod: &Pod, status: &ContainerStatus) -> bool {
    status.state.terminated.as_ref().is_some_and(|end| {
        let restarts = u32::try_from(status.restart_count).unwrap_or(0);
        ContainerOptions::of(&pod.metadata, &status.name)
            .is_some_and(|options| !options.restart.allows(end.exit_code == 0, restarts))
    })
}

/// True if the pod stands for one that has completed.
pub fn is_held_back(pod: &Pod) -> bool {
    pod.spec
        .scheduling_gates
        .iter()
        .any(|gate| gate.name == COMPLETED)
}
