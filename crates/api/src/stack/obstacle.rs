//! Why a pod is not ready, in the words that `skep stack services`, `skep status` and the dashboard share.

use std::time::Duration;

use super::StartCondition;
use crate::{Condition, ConditionStatus, ContainerState, ContainerStatus, Pod, Time};

/// A node that works reports on a new pod within this time.
const FIRST_REPORT_DELAY: Duration = Duration::from_secs(30);

/// Why a pod with this status of a container is not ready, if there is more to say than that it is starting.
pub fn obstacle(pod: &Pod, container: Option<&ContainerStatus>, now: Time) -> Option<String> {
    let gates = pod.spec.scheduling_gates.iter();
    let awaited: Vec<String> = gates
        .filter_map(|gate| StartCondition::of_gate(&gate.name))
        .map(|(condition, service)| format!("{service} is {}", condition.as_str()))
        .collect();
    if !awaited.is_empty() {
        return Some(format!("waiting until {}", awaited.join(" and ")));
    }
    if let Some(unscheduled) = condition(pod, "PodScheduled", ConditionStatus::False) {
        return (unscheduled.reason != "SchedulingGated")
            .then(|| format!("pending: {}", unscheduled.message));
    }
    if has_silent_node(pod, now) {
        return Some(format!(
            "node {} does not answer: see `skep status`",
            pod.spec.node_name
        ));
    }
    container_obstacle(container?, unready_since(pod))
}

/// How a container in this state has failed. One that the engine could not start has a message instead of a log.
pub fn container_failure(state: &ContainerState) -> Option<String> {
    let ended = state.terminated.as_ref().filter(|ended| ended.exit_code != 0)?;
    let code = ended.exit_code;
    let why = match ended.message.lines().next() {
        Some(line) => format!(" ({})", line.escape_debug()),
        None if ended.reason == "OOMKilled" => " (out of memory)".to_owned(),
        None => String::new(),
    };
    Some(format!("exited with code {code}{why}"))
}

/// Since when a pod that has been ready is not. `Ready` begins as false, so a change after the pod's initialization means that it has been true.
pub fn unready_since(pod: &Pod) -> Option<Time> {
    let unready = condition(pod, "Ready", ConditionStatus::False)?.last_transition_time?;
    let initialized = Condition::find(&pod.status.conditions, "Initialized")?.last_transition_time?;
    (unready > initialized).then_some(unready)
}

fn container_obstacle(container: &ContainerStatus, unready_since: Option<Time>) -> Option<String> {
    let state = &container.state;
    if let Some(waiting) = &state.waiting {
        let crash = container_failure(&container.last_state).filter(|_| waiting.reason == "CrashLoopBackOff");
        return match crash {
            Some(crash) => Some(format!("keeps crashing: {crash}")),
            None => (!waiting.message.is_empty()).then(|| format!("{}: {}", waiting.reason, waiting.message)),
        };
    }
    container_failure(state).or_else(|| {
        let running = state.running.as_ref().filter(|_| !container.ready)?;
        let has_passed = running.started_at.is_some() && unready_since > running.started_at;
        Some(if has_passed {
            "unhealthy: it fails its health check".to_owned()
        } else {
            "waiting for its health check".to_owned()
        })
    })
}

/// True if the pod's node has stopped reporting, or is late with its first report on the pod.
fn has_silent_node(pod: &Pod, now: Time) -> bool {
    let unready = condition(pod, "Ready", ConditionStatus::False);
    let scheduled = condition(pod, "PodScheduled", ConditionStatus::True)
        .and_then(|condition| condition.last_transition_time);
    let is_late = pod.status.start_time.is_none()
        && pod.status.container_statuses.is_empty()
        && scheduled.is_some_and(|time| time.plus(FIRST_REPORT_DELAY) < now);
    is_late || unready.is_some_and(|ready| ready.reason == "NodeNotReady")
}

fn condition<'a>(pod: &'a Pod, name: &str, status: ConditionStatus) -> Option<&'a Condition> {
    Condition::find(&pod.status.conditions, name).filter(|condition| condition.status == status)
}
