//! Explains why a stateful set or daemon set is not as it should be.

use skep_api::{
    Condition, DaemonSet, DaemonSetUpdateStrategyType, StatefulSet, StatefulSetUpdateStrategyType, Time,
};
use skep_proto::{Wait, wait::Reason};
use skep_state::State;

use super::rollout::{counted, failures, pods, replicas, step};

/// Condition of a stateful set with pods on a lost node.
const WAITING_FOR_NODE: &str = "WaitingForNode";

/// The reasons why the stateful set waits; empty if all its pods are available and up to date.
pub(crate) fn stateful_set(state: &State, set: &StatefulSet, now: Time) -> Vec<Wait> {
    let meta = &set.metadata;
    let spec = &set.spec;
    let status = &set.status;
    if meta.is_deleting() {
        return vec![Wait::new(Reason::Deletion, "its pods to go")];
    }
    if status.observed_generation < meta.generation {
        return vec![Wait::new(
            Reason::Controller,
            "the stateful set controller to take up the newest change",
        )];
    }
    let mut waits = failures(&status.conditions);
    let lost = Condition::find(&status.conditions, WAITING_FOR_NODE);
    waits.extend(lost.map(|lost| Wait::new(Reason::Node, format!("a node: {}", lost.message))));
    waits.extend(pods(state, meta, spec.min_ready_seconds, now));
    waits.extend(step(status.rollout.as_ref()));
    match spec.replicas - status.replicas {
        0 => {}
        missing @ 1.. => {
            let verb = format!(
                "be created, as the policy {:?} allows",
                spec.pod_management_policy
            );
            waits.push(replicas(missing, "pod", &verb));
        }
        excess => waits.push(replicas(-excess, "pod", "end")),
    }
    let partition = spec.update_strategy.rolling_update.as_ref();
    let partition = partition.map_or(0, |update| update.partition);
    let stale = spec.replicas - partition.min(spec.replicas) - status.updated_replicas;
    if stale > 0 && spec.update_strategy.r#type == StatefulSetUpdateStrategyType::OnDelete {
        let message = format!(
            "{} to be deleted by hand: the update strategy is OnDelete",
            counted(stale, "old pod")
        );
        waits.push(Wait::new(Reason::Paused, message));
    }
    waits
}

/// The reasons why the daemon set waits; empty if each of its nodes has an available pod of the current template.
pub(crate) fn daemon_set(state: &State, set: &DaemonSet, now: Time) -> Vec<Wait> {
    let meta = &set.metadata;
    let spec = &set.spec;
    let status = &set.status;
    if meta.is_deleting() {
        return vec![Wait::new(Reason::Deletion, "its pods to go")];
    }
    if status.observed_generation < meta.generation {
        return vec![Wait::new(
            Reason::Controller,
            "the daemon set controller to take up the newest change",
        )];
    }
    let mut waits = failures(&status.conditions);
    waits.extend(pods(state, meta, spec.min_ready_seconds, now));
    let stale = status.desired_number_scheduled - status.updated_number_scheduled;
    if let Some(step) = step(status.rollout.as_ref()) {
        waits.push(step);
    } else if stale > 0 {
        let (reason, how) = match spec.update_strategy.r#type {
            DaemonSetUpdateStrategyType::OnDelete => (Reason::Paused, "once somebody deletes the old one"),
            DaemonSetUpdateStrategyType::RollingUpdate => {
                (Reason::Replicas, "as maxUnavailable and maxSurge allow")
            }
        };
        waits.push(Wait::new(
            reason,
            format!("{} to get the new pod, {how}", counted(stale, "node")),
        ));
    }
    waits
}
