//! Events derived from changes of a pod's status.

use skep_agent_node::PodEvent;
use skep_api::{ContainerStatus, PodStatus};

use super::goal::{DEADLINE_EXCEEDED, EVICTED, REFUSED};

/// The events for a change from `before` to `after`.
pub(crate) fn status_events(before: &PodStatus, after: &PodStatus) -> Vec<PodEvent> {
    let all = |status: &PodStatus| -> Vec<ContainerStatus> {
        status
            .init_container_statuses
            .iter()
            .chain(&status.container_statuses)
            .chain(&status.ephemeral_container_statuses)
            .cloned()
            .collect()
    };
    let before_all = all(before);
    let mut events = Vec::new();
    for status in all(after) {
        let Some(waiting) = &status.state.waiting else {
            continue;
        };
        let old = before_all.iter().find(|old| old.name == status.name);
        let old = old
            .and_then(|old| old.state.waiting.as_ref())
            .map(|waiting| waiting.reason.as_str());
        if old == Some(waiting.reason.as_str()) {
            continue;
        }
        let message = match waiting.reason.as_str() {
            "CrashLoopBackOff" => format!("Back-off restarting failed container {}", status.name),
            "ImagePullBackOff" => format!("Back-off pulling image \"{}\"", status.image),
            _ => continue,
        };
        events.push(PodEvent {
            container: status.name.clone(),
            warning: true,
            reason: "BackOff",
            message,
        });
    }
    let ended = [DEADLINE_EXCEEDED, EVICTED, REFUSED]
        .into_iter()
        .find(|reason| *reason == after.reason);
    if let Some(reason) = ended.filter(|reason| *reason != before.reason) {
        events.push(PodEvent {
            warning: true,
            reason,
            message: after.message.clone(),
            ..PodEvent::default()
        });
    }
    events
}
