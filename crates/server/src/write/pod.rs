//! Admission for the subresources of pods: ephemeral containers, and the conditions of readiness gates.

use skep_api::{Condition, FieldError, Kind, LabelSelector, Pod, Reason};
use skep_policy::older_agents::older_format;
use skep_state::State;

use crate::{clock::now, failure::Failure};

const EPHEMERAL: &str = "spec.ephemeralContainers";
/// The first format whose agents run ephemeral containers.
const EPHEMERAL_SINCE: u32 = 4;
/// The most bytes in a condition's reason and message together.
const CONDITION_BYTES_MAX: usize = 4096;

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
    let selector =
        owner.and_then(|owner| serde_json::from_value(owner.to_value()["spec"]["selector"].clone()).ok());
    let is_selected =
        selector.is_none_or(|selector: LabelSelector| selector.matches(&admitted.metadata.labels));
    if is_selected && controller == admitted.metadata.controller() {
        return Ok(());
    }
    Err(invalid(
        proposed,
        "metadata",
        "a webhook has changed the owner, or a label by which the owner selects the pod",
    ))
}

/// The live pod with the ephemeral containers that `wanted` adds.
pub(super) fn with_ephemeral_containers(state: &State, live: &Pod, wanted: &Pod) -> Result<Pod, Failure> {
    check_debuggable(state, live)?;
    let (before, after) = (&live.spec.ephemeral_containers, &wanted.spec.ephemeral_containers);
    if let Some(changed) = before.iter().find(|one| !after.contains(one)) {
        let message = format!(
            "`{}` may not be changed or removed: add one with another name",
            changed.name
        );
        return Err(invalid(live, EPHEMERAL, message));
    }
    let mut pod = wanted.clone();
    pod.spec.ephemeral_containers.clone_from(before);
    if pod != *live {
        return Err(invalid(
            live,
            EPHEMERAL,
            "is the only field that this subresource may change",
        ));
    }
    let added = after.iter().filter(|one| !before.contains(one));
    pod.spec.ephemeral_containers.extend(added.cloned());
    Ok(pod)
}

fn check_debuggable(state: &State, pod: &Pod) -> Result<(), Failure> {
    let node = &pod.spec.node_name;
    let why = if pod.is_terminal() || pod.metadata.is_deleting() {
        "the pod has ended or is being deleted".to_owned()
    } else if node.is_empty() {
        "the pod is not on a node yet".to_owned()
    } else if older_format(state, node).is_some_and(|format| format < EPHEMERAL_SINCE) {
        format!("the agent of node \"{node}\" is too old for them: upgrade skep on that node")
    } else {
        return Ok(());
    };
    Err(invalid(pod, EPHEMERAL, format!("cannot be added: {why}")))
}

/// The live pod with the conditions that `wanted` has for its readiness gates.
pub(super) fn with_conditions(live: &Pod, mut wanted: Pod) -> Result<Pod, Failure> {
    let refused = |message: String| invalid(live, "status.conditions", message);
    let before = &live.status.conditions;
    let after = std::mem::replace(&mut wanted.status.conditions, before.clone());
    if wanted != *live {
        return Err(refused(
            "is the only field that a client may change in a status".to_owned(),
        ));
    }
    if let Some(removed) = before
        .iter()
        .find(|one| Condition::find(&after, &one.r#type).is_none())
    {
        return Err(refused(format!(
            "`{}` may not be removed: use a strategic merge patch",
            removed.r#type
        )));
    }
    let mut pod = live.clone();
    for mut condition in after {
        if !before.contains(&condition) {
            check_condition(live, &condition).map_err(refused)?;
            condition.last_transition_time = Some(now().whole_secs());
            Condition::set(&mut pod.status.conditions, condition);
        }
    }
    Ok(pod)
}

fn check_condition(pod: &Pod, condition: &Condition) -> Result<(), String> {
    let (name, gates) = (condition.r#type.as_str(), Vec::from_iter(pod.readiness_gates()));
    if !gates.contains(&name) {
        return Err(format!(
            "`{name}` is not among the pod's readiness gates: [{}]",
            gates.join(" ")
        ));
    }
    if condition.reason.len() + condition.message.len() > CONDITION_BYTES_MAX {
        return Err(format!(
            "reason and message of `{name}` may have {CONDITION_BYTES_MAX} bytes together"
        ));
    }
    Ok(())
}

fn invalid(pod: &Pod, field: &str, message: impl Into<String>) -> Failure {
    Failure::Invalid {
        kind: Some(Kind::Pod),
        key: pod.metadata.key(),
        causes: vec![FieldError::new(field, Reason::Invalid, message)],
    }
}
