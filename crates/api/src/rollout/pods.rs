//! Why a new pod holds up a rollout.

use crate::{Condition, ContainerStatus, Pod, PodPhase};

/// The longest message that is quoted, in characters.
const REASON_CHARS_MAX: usize = 160;

/// Restarts after which one more crash is a crash loop.
const RESTARTS_MAX: i32 = 2;

/// True if a container's image cannot be had, or it has crashed for the third time and is down.
pub fn has_failed(pod: &Pod) -> bool {
    let status = &pod.status;
    let mut containers = status
        .init_container_statuses
        .iter()
        .chain(&status.container_statuses);
    containers.any(|container| {
        match container
            .state
            .waiting
            .as_ref()
            .map(|waiting| waiting.reason.as_str())
        {
            Some("ImagePullBackOff" | "ErrImageNeverPull" | "ErrImagePolicy" | "InvalidImageName") => true,
            Some("CrashLoopBackOff" | "RunContainerError") => container.restart_count >= RESTARTS_MAX,
            _ => false,
        }
    })
}

/// A short reason why a pod is not ready.
pub fn problem(pod: &Pod) -> String {
    let scheduled = Condition::find(&pod.status.conditions, "PodScheduled");
    if pod.spec.node_name.is_empty() {
        return match scheduled.filter(|condition| !condition.message.is_empty()) {
            Some(condition) => format!("not placed on a node: {}", cut(&condition.message)),
            None => "not placed on a node".to_owned(),
        };
    }
    let containers = pod
        .status
        .init_container_statuses
        .iter()
        .chain(&pod.status.container_statuses);
    let unready = containers
        .filter(|container| !container.ready)
        .find_map(container_problem);
    unready.unwrap_or_else(|| match pod.status.phase {
        PodPhase::Pending => format!("node {} has not started it", pod.spec.node_name),
        _ => "its containers run but are not ready".to_owned(),
    })
}

fn container_problem(container: &ContainerStatus) -> Option<String> {
    let name = &container.name;
    let last = container.last_state.terminated.as_ref();
    let last = last.map_or_default(|ended| format!(", last exit code {}", ended.exit_code));
    if let Some(waiting) = &container.state.waiting {
        let message = if waiting.message.is_empty() {
            String::new()
        } else {
            format!(": {}", cut(&waiting.message))
        };
        return Some(format!(
            "container {name} waits, {}{message}{last}",
            waiting.reason
        ));
    }
    if let Some(ended) = container
        .state
        .terminated
        .as_ref()
        .filter(|ended| ended.exit_code != 0)
    {
        return Some(format!(
            "container {name} ended, {} (exit code {})",
            ended.reason, ended.exit_code
        ));
    }
    container
        .state
        .running
        .as_ref()
        .map(|_| format!("container {name} runs but is not ready{last}"))
}

fn cut(text: &str) -> &str {
    text.char_indices()
        .nth(REASON_CHARS_MAX)
        .map_or(text, |(end, _)| &text[..end])
}
