//! Ephemeral containers: whose namespaces they join.
//!
//! A pod of one container has no holder, so they join that container. As soon as it does not run, the pod gets a holder: that
//! is how a container that keeps crashing can be debugged.

use std::time::Duration;

use skep_agent_runtime::ContainerId;
use skep_api::{Container, ContainerState, ContainerStateTerminated, ContainerStatus};

use super::{Desired, Observed, Run};

/// Interactive shells ignore SIGTERM; a forgotten one must not delay its pod.
const GRACE_MAX: Duration = Duration::from_secs(2);

/// The containers whose namespaces an ephemeral container joins.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Namespaces {
    /// The holder or the pod's only container; `None` on the node's network while neither runs.
    pub(crate) network: Option<ContainerId>,
    /// Its target, if it has one.
    pub(crate) pid: Option<ContainerId>,
}

/// The namespaces to join now.
///
/// # Errors
/// The reason why the container has to wait.
pub(crate) fn namespaces(
    desired: &Desired,
    observed: &Observed,
    container: &Container,
) -> Result<Namespaces, String> {
    let running = |run: &Run| run.is_running().then(|| run.id.clone());
    let network = observed
        .holder
        .iter()
        .chain(own_runs(desired, observed))
        .find_map(running);
    if network.is_none() && !desired.pod.spec.host_network {
        return Err("the pod has no network yet".to_owned());
    }
    let target = &container.target_container_name;
    let pid = observed.latest(target).and_then(running);
    if pid.is_none() && !target.is_empty() {
        return Err(format!("its target, the container {target}, is not running"));
    }
    Ok(Namespaces { network, pid })
}

/// True for a pod with ephemeral containers, unless one of its own containers has the pod's network or is about to.
pub(super) fn wants_holder(desired: &Desired, observed: &Observed) -> bool {
    let spec = &desired.pod.spec;
    if spec.ephemeral_containers.is_empty() || spec.host_network {
        return false;
    }
    let starts = |container: &Container| observed.is_starting(&container.name);
    let is_owned = own_runs(desired, observed).any(|run| !run.is_over() && !run.joined)
        || spec.all_containers().any(starts);
    observed.holder.is_some() || !is_owned
}

fn own_runs<'a>(desired: &'a Desired, observed: &'a Observed) -> impl Iterator<Item = &'a Run> {
    desired
        .pod
        .spec
        .all_containers()
        .filter_map(|container| observed.latest(&container.name))
}

/// The grace period for a container: the pod's, or less for an ephemeral one.
pub(super) fn grace(desired: &Desired, container: &str, of_pod: Duration) -> Duration {
    let mut ephemeral = desired.pod.spec.ephemeral_containers.iter();
    if ephemeral.any(|one| one.name == container) {
        of_pod.min(GRACE_MAX)
    } else {
        of_pod
    }
}

/// The final status of an ephemeral container that the engine no longer has.
pub(super) fn removed(known: &ContainerStatus) -> ContainerStatus {
    let unknown = || {
        Box::new(ContainerStateTerminated {
            exit_code: 137,
            reason: "ContainerStatusUnknown".to_owned(),
            message: "the container was removed from the engine".to_owned(),
            ..ContainerStateTerminated::default()
        })
    };
    let terminated = Some(known.state.terminated.clone().unwrap_or_else(unknown));
    ContainerStatus {
        state: ContainerState {
            terminated,
            ..ContainerState::default()
        },
        started: Some(false),
        ..known.clone()
    }
}
