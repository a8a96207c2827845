//! The order in which pods stop, and how they share the time. Pure.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use skep_agent_node::clock::seconds;
use skep_api::Pod;

/// The time that a stop takes beside its grace period: to leave the Services before it, and to be signalled and killed after a slow hook.
const OVERHEAD: Duration = Duration::from_secs(5);

/// Pods that stop together.
#[derive(Debug, Default)]
pub(super) struct Stage {
    pub(super) uids: Vec<String>,
    /// The longest of their grace periods.
    grace: Duration,
}

/// One stage for each priority, the lowest first, and at least one. CSI drivers come last, as they unmount the others' volumes.
pub(super) fn stages(pods: &[Arc<Pod>], is_driver: impl Fn(&Pod) -> bool) -> Vec<Stage> {
    let mut stages = BTreeMap::<(bool, i32), Stage>::new();
    for pod in pods.iter().filter(|pod| !pod.is_terminal()) {
        let stage = stages
            .entry((is_driver(pod), pod.spec.priority.unwrap_or(0)))
            .or_default();
        stage.uids.push(pod.metadata.uid.clone());
        stage.grace = stage
            .grace
            .max(seconds(pod.spec.termination_grace_period_seconds));
    }
    if stages.is_empty() {
        return vec![Stage::default()];
    }
    stages.into_values().collect()
}

/// A stage's part of the time that is `left`. Each later stage keeps the time that it asks for, up to an equal part.
pub(super) fn share(left: Duration, later: &[Stage]) -> Duration {
    let equal = left / u32::try_from(later.len() + 1).unwrap_or(u32::MAX);
    let kept: Duration = later.iter().map(|stage| equal.min(stage.grace + OVERHEAD)).sum();
    left.saturating_sub(kept)
}

/// The longest grace period that fits into a share.
pub(super) fn grace_max(share: Duration) -> Duration {
    share.saturating_sub(OVERHEAD).max(share / 2)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn pod(uid: &str, priority: i32, grace_seconds: i64) -> Arc<Pod> {
        let mut pod = skep_test_kit::pod(uid).uid(uid).build();
        pod.spec.priority = Some(priority);
        pod.spec.termination_grace_period_seconds = grace_seconds;
        Arc::new(pod)
    }

    #[test]
    fn pods_stop_by_priority_and_drivers_last() {
        let pods = [pod("csi", 0, 1), pod("db", 9, 1), pod("a", 0, 1), pod("b", 0, 1)];
        let all = stages(&pods, |pod| pod.metadata.uid == "csi");
        assert_eq!(
            Vec::from_iter(all.iter().map(|stage| stage.uids.join(" "))),
            ["a b", "db", "csi"]
        );
    }

    #[test]
    fn later_stages_keep_their_time_up_to_an_equal_part() {
        let later = stages(&[pod("quick", 1, 1), pod("slow", 2, i64::MAX)], |_| false);
        let left = Duration::from_secs(60);
        assert_eq!(share(left, &later).as_secs(), 60 - 6 - 20);
        assert_eq!(share(left, &[]), left);
        assert_eq!(grace_max(share(Duration::ZERO, &later)), Duration::ZERO);
    }
}
