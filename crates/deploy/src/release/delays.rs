//! Names the pods that are not ready while an installation waits; Helm itself waits silently.

use std::{collections::BTreeSet, convert::Infallible, time::Duration};

use skep_api::{ConditionStatus, Pod, PodPhase};
use skep_client::{Context, live};

const INTERVAL: Duration = Duration::from_secs(15);
const PODS_MAX: usize = 10;

/// Reports a line whenever a pod of the namespace has a new reason not to be ready.
pub(super) async fn report(ctx: &Context, namespace: &str) -> Infallible {
    let mut shown = BTreeSet::new();
    loop {
        tokio::time::sleep(INTERVAL).await;
        let pods = live::list_as::<Pod>(ctx, namespace, "").await.unwrap_or_default();
        let lines: BTreeSet<String> = pods.iter().filter_map(delay).take(PODS_MAX).collect();
        lines
            .difference(&shown)
            .for_each(|line| ctx.note(format_args!("  {line}")));
        shown = lines;
    }
}

fn delay(pod: &Pod) -> Option<String> {
    let status = &pod.status;
    let unmet = status
        .conditions
        .iter()
        .find(|condition| condition.status == ConditionStatus::False);
    let unmet = unmet.filter(|_| status.phase != PodPhase::Succeeded)?;
    let mut containers = status
        .init_container_statuses
        .iter()
        .chain(&status.container_statuses);
    let cause =
        containers.find_map(
            |container| match (&container.state.waiting, &container.state.terminated) {
                (Some(waiting), _) => Some((&waiting.reason, &waiting.message)),
                (_, Some(ended)) if ended.exit_code != 0 => Some((&ended.reason, &ended.message)),
                _ => None,
            },
        );
    let (reason, message) = cause.unwrap_or((&unmet.reason, &unmet.message));
    let mut parts = vec![pod.metadata.name.as_str(), reason.as_str(), message.as_str()];
    parts.retain(|part| !part.is_empty());
    Some(format!("pod {}", parts.join(": ")))
}
