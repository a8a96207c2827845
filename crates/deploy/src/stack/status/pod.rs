//! The state of one pod of a stack: why it is not ready, and the data that keeps it on its node.

use std::{collections::BTreeMap, time::Duration};

use skep_api::{
    ConditionStatus, ContainerState, ContainerStatus, Pod, Time,
    stack::{ContainerOptions, IMAGE_VOLUMES, Lifetime, STAYS_WITH, StartCondition, anonymous_claim},
};

use crate::stack::{inventory::Item, run_state};

/// A node that works reports on a new pod within this time.
const FIRST_REPORT_DELAY: Duration = Duration::from_secs(30);

/// Why a pod with this status of a container is not ready, if there is more to say than that it is starting.
pub fn obstacle(pod: &Item, container: Option<&ContainerStatus>) -> Option<String> {
    let has_succeeded = container.is_none_or(|status| {
        status
            .state
            .terminated
            .as_ref()
            .is_some_and(|ended| ended.exit_code == 0)
    });
    if has_succeeded && run_state::has_ended(pod) {
        return Some("Completed".to_owned());
    }
    let gates = pod
        .get::<Pod>()?
        .spec
        .scheduling_gates
        .iter()
        .filter_map(|gate| StartCondition::of_gate(&gate.name));
    let awaited: Vec<String> = gates
        .map(|(condition, service)| format!("{service} is {}", condition.as_str()))
        .collect();
    if !awaited.is_empty() {
        return Some(format!("waiting until {}", awaited.join(" and ")));
    }
    if let Some(unscheduled) = pod.condition("PodScheduled", ConditionStatus::False) {
        return (unscheduled.reason != "SchedulingGated")
            .then(|| format!("pending: {}", unscheduled.message));
    }
    if let Some(node) = silent_node(pod) {
        return Some(format!("node {node} does not answer: see `skep status`"));
    }
    let container = container?;
    let state = &container.state;
    if let Some(failure) = failure(state) {
        return Some(failure);
    }
    if let Some(waiting) = &state.waiting
        && !waiting.message.is_empty()
    {
        return Some(format!("{}: {}", waiting.reason, waiting.message));
    }
    (state.running.is_some() && !container.ready).then(|| "waiting for its health check".to_owned())
}

/// The pod's node, if that has stopped reporting, or is late with its first report on the pod.
fn silent_node(pod: &Item) -> Option<&str> {
    let Pod { spec, status, .. } = pod.get::<Pod>()?;
    let unready = pod.condition("Ready", ConditionStatus::False);
    let scheduled = pod
        .condition("PodScheduled", ConditionStatus::True)
        .and_then(|condition| condition.last_transition_time);
    let is_late = status.start_time.is_none()
        && status.container_statuses.is_empty()
        && scheduled.is_some_and(|time| time.plus(FIRST_REPORT_DELAY) < Time::from(jiff::Timestamp::now()));
    (is_late || unready.is_some_and(|ready| ready.reason == "NodeNotReady")).then_some(&spec.node_name)
}

/// The data that keeps a pod's successors on its node; empty if they may run anywhere.
pub fn stays_with(pod: &Item) -> String {
    let mut data: Vec<String> = pod
        .annotation(STAYS_WITH)
        .map(str::to_owned)
        .into_iter()
        .collect();
    let Some(Pod { metadata, .. }) = pod.get::<Pod>() else {
        return String::new();
    };
    let reported = pod
        .condition(IMAGE_VOLUMES, ConditionStatus::True)
        .and_then(|condition| serde_json::from_str(&condition.message).ok());
    let reported: BTreeMap<String, Vec<String>> = reported.unwrap_or_default();
    for container in pod.containers() {
        let name = container.name.as_str();
        if ContainerOptions::of(metadata, name).is_none_or(|options| options.image_volumes != Lifetime::Stack)
        {
            continue;
        }
        let mounts = container
            .volume_mounts
            .iter()
            .map(|mount| (mount.name.as_str(), mount.mount_path.as_str()));
        let mounted = mounts
            .filter(|(volume, path)| *volume == anonymous_claim(name, path))
            .map(|(_, path)| path);
        data.extend(
            mounted
                .chain(reported.get(name).into_iter().flatten().map(String::as_str))
                .map(|path| format!("the image's volume {path}")),
        );
    }
    data.join(", ")
}

/// How a container in this state has failed. One that the engine could not start has a message instead of a log.
pub(super) fn failure(state: &ContainerState) -> Option<String> {
    let ended = state.terminated.as_ref().filter(|ended| ended.exit_code != 0)?;
    let code = ended.exit_code;
    let why = ended
        .message
        .lines()
        .next()
        .map(|line| format!(" ({})", line.escape_debug()));
    Some(format!("exited with code {code}{}", why.unwrap_or_default()))
}
