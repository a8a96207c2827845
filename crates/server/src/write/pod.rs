//! Admission for the subresources of pods: ephemeral containers and status.

use std::net::IpAddr;

use skep_admission::older_agents::older_format;
use skep_api::{Condition, FieldError, Kind, Pod, Reason, Time, names};
use skep_state::State;

use crate::{clock::now, failure::Failure};

const EPHEMERAL: &str = "spec.ephemeralContainers";
/// The first format whose agents run ephemeral containers.
const EPHEMERAL_SINCE: u32 = 4;

/// Refuses ephemeral containers in a new pod.
pub(super) fn check_new(pod: &Pod) -> Result<(), Failure> {
    if pod.spec.ephemeral_containers.is_empty() {
        return Ok(());
    }
    Err(invalid(
        pod,
        EPHEMERAL,
        "must be left out of a new pod: `skep debug` adds them to a running one",
    ))
}

/// Refuses a pod that webhooks have changed so that its controller would not recognize it, and create others without end.
pub(super) fn check_still_owned(state: &State, proposed: &Pod, admitted: &Pod) -> Result<(), Failure> {
    let controller = proposed.metadata.controller();
    let owner = controller.and_then(|owner| state.by_uid(&owner.uid));
    let selector = owner.and_then(|owner| owner.pod_selector());
    let is_selected = selector.is_none_or(|selector| selector.matches(&admitted.metadata.labels));
    if is_selected && controller == admitted.metadata.controller() {
        return Ok(());
    }
    Err(invalid(
        proposed,
        "metadata",
        "a webhook has changed the owner, or a label by which the owner selects the pod",
    ))
}

/// The live pod with the ephemeral containers that `wanted` adds. Other changes are ignored, as in Kubernetes.
pub(super) fn with_ephemeral_containers(state: &State, live: &Pod, wanted: &Pod) -> Result<Pod, Failure> {
    check_debuggable(state, live)?;
    let before = &live.spec.ephemeral_containers;
    let after = &wanted.spec.ephemeral_containers;
    if let Some(changed) = before.iter().find(|one| !after.contains(one)) {
        let message = format!(
            "`{}` may not be changed or removed: add one with another name",
            changed.name
        );
        return Err(invalid(live, EPHEMERAL, message));
    }
    let mut pod = live.clone();
    let added = after.iter().filter(|one| !before.contains(one));
    pod.spec.ephemeral_containers.extend(added.cloned());
    Ok(pod)
}

fn check_debuggable(state: &State, pod: &Pod) -> Result<(), Failure> {
    let node = &pod.spec.node_name;
    let why = if pod.is_terminal() || pod.metadata.is_deleting() {
        "the pod has ended or is being deleted".to_owned()
    } else if older_format(state, node).is_some_and(|format| format < EPHEMERAL_SINCE) {
        format!("the agent of node \"{node}\" is too old for them: upgrade skep on that node")
    } else {
        return Ok(());
    };
    Err(invalid(pod, EPHEMERAL, format!("cannot be added: {why}")))
}

/// The pod with the status that a client has written. Its node's agent restores the parts that it reports, unless the pod has ended.
pub(super) fn with_status(live: &Pod, mut pod: Pod) -> Result<Pod, Failure> {
    let before = &live.status;
    let status = &mut pod.status;
    status.qos_class = status.qos_class.or(before.qos_class);
    if before
        .qos_class
        .is_some_and(|class| status.qos_class != Some(class))
    {
        return Err(invalid(
            live,
            "status.qosClass",
            "field is immutable: it follows from the pod's resources",
        ));
    }
    for (field, first, all) in [
        ("status.podIPs", &mut status.pod_ip, &mut status.pod_ips),
        ("status.hostIPs", &mut status.host_ip, &mut status.host_ips),
    ] {
        let mut stated = all
            .iter()
            .map(|one| &one.ip)
            .chain(Some(&*first).filter(|first| !first.is_empty()));
        if let Some(wrong) = stated.find(|address| address.parse::<IpAddr>().is_err()) {
            return Err(invalid(
                live,
                field,
                format!("`{wrong:.100}` must be a valid IP address"),
            ));
        }
        if let Some(one) = all.first().filter(|_| first.is_empty()) {
            first.clone_from(&one.ip);
        }
    }
    for (index, condition) in status.conditions.iter_mut().enumerate() {
        if let Some(problem) = names::qualified_name(&condition.r#type) {
            return Err(invalid(
                live,
                &format!("status.conditions[{index}].type"),
                problem,
            ));
        }
        // `minReadySeconds` counts from when the last gate opened.
        let former = Condition::find(&before.conditions, &condition.r#type);
        let is_undated = former.and_then(shown_time) == shown_time(condition);
        let has_changed = former.is_none_or(|former| former.status != condition.status);
        if is_undated && has_changed && live.readiness_gates().any(|gate| gate == condition.r#type) {
            condition.last_transition_time = Some(now().whole_secs());
        }
    }
    Ok(pod)
}

/// Clients read a time without its fraction.
fn shown_time(condition: &Condition) -> Option<Time> {
    condition.last_transition_time.map(Time::whole_secs)
}

pub(super) fn invalid(pod: &Pod, field: &str, message: impl Into<String>) -> Failure {
    Failure::Invalid {
        kind: Some(Kind::Pod),
        key: pod.metadata.key(),
        causes: vec![FieldError::new(field, Reason::Invalid, message)],
    }
}
