//! Simulated agents: they report pods as started and stopped after a while, as long as their node is up.

use std::{collections::BTreeMap, time::Duration};

use skep_api::marks::{SIM_RUNS_FOR, SIM_START};
use skep_api::{
    Condition, ConditionStatus, ContainerState, ContainerStateRunning, ContainerStateTerminated,
    ContainerStatus, Node, NodeCondition, NodeConditionType, Pod, PodPhase, Resource, StorageDriver, Time,
    duration,
};
use skep_controllers::{Lease, is_taken_for_lost};
use skep_state::{Change, DeleteOptions};

use crate::{NodeGroup, Timing};

/// An event on a pod's node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum PodEvent {
    /// Its containers are ready.
    Started,
    /// Its containers have succeeded.
    Succeeded,
    /// Its containers have stopped, as requested.
    Stopped,
}

/// The nodes and their last heartbeats.
#[derive(Default)]
pub(crate) struct Agents {
    leases: BTreeMap<String, Lease>,
    /// Nodes that are up.
    alive: BTreeMap<String, ()>,
}

impl Agents {
    /// The leases of these nodes.
    pub(crate) fn leases(&self, names: &[&str]) -> BTreeMap<String, Lease> {
        let found = names.iter().filter_map(|name| self.leases.get_key_value(*name));
        found.map(|(node, lease)| (node.clone(), *lease)).collect()
    }

    pub(crate) fn is_alive(&self, node: &str) -> bool {
        self.alive.contains_key(node)
    }

    pub(crate) fn begin(&mut self, node: &str, now: Time) {
        self.alive.insert(node.to_owned(), ());
        self.leases.insert(node.to_owned(), Lease { renewed: now });
    }

    pub(crate) fn silence(&mut self, node: &str) {
        self.alive.remove(node);
    }

    pub(crate) fn remove(&mut self, node: &str) {
        self.alive.remove(node);
        self.leases.remove(node);
    }

    /// Renews the leases of all nodes that are up.
    pub(crate) fn heartbeat(&mut self, now: Time) {
        for (node, lease) in &mut self.leases {
            if self.alive.contains_key(node) {
                lease.renewed = now;
            }
        }
    }
}

/// The agent's next action for a bound pod, and after which time; `None` for nothing.
pub(crate) fn next(pod: &Pod, timing: &Timing) -> Option<(PodEvent, Duration)> {
    if pod.metadata.is_deleting() {
        let grace = pod.metadata.deletion_grace_period_seconds.unwrap_or(0);
        let grace = Duration::from_secs(u64::try_from(grace).unwrap_or(0));
        let wait = if pod.is_terminal() {
            Duration::ZERO
        } else {
            timing.stop.0.min(grace)
        };
        return Some((PodEvent::Stopped, wait));
    }
    match pod.status.phase {
        PodPhase::Pending => Some((
            PodEvent::Started,
            annotated_duration(pod, SIM_START).unwrap_or(timing.start.0),
        )),
        // It kept running while its node was unreachable.
        PodPhase::Running if is_taken_for_lost(pod) => Some((PodEvent::Started, Duration::ZERO)),
        PodPhase::Running => annotated_duration(pod, SIM_RUNS_FOR).map(|wait| (PodEvent::Succeeded, wait)),
        _ => None,
    }
}

fn annotated_duration(pod: &Pod, annotation: &str) -> Option<Duration> {
    let text = pod.metadata.annotations.get(annotation)?;
    duration::parse(text).ok()
}

/// The change with which an agent reports an event; `None` if it is outdated.
pub(crate) fn report(pod: &Pod, pod_event: &PodEvent, now: Time) -> Option<Change> {
    match pod_event {
        PodEvent::Stopped if pod.metadata.is_deleting() => {
            let options = DeleteOptions {
                grace_seconds: Some(0),
                ..DeleteOptions::default()
            };
            Some(Change::delete(&pod.clone().into(), options))
        }
        PodEvent::Started if pod.status.phase == PodPhase::Pending || is_taken_for_lost(pod) => {
            let running = ContainerState {
                running: Some(ContainerStateRunning {
                    started_at: Some(now.whole_secs()),
                }),
                ..ContainerState::default()
            };
            Some(status(pod, PodPhase::Running, &running, now))
        }
        PodEvent::Succeeded if pod.status.phase == PodPhase::Running => {
            let terminated = ContainerState {
                terminated: Some(Box::new(ContainerStateTerminated {
                    reason: "Completed".to_owned(),
                    finished_at: Some(now.whole_secs()),
                    ..ContainerStateTerminated::default()
                })),
                ..ContainerState::default()
            };
            Some(status(pod, PodPhase::Succeeded, &terminated, now))
        }
        _ => None,
    }
}

fn status(pod: &Pod, phase: PodPhase, state: &ContainerState, now: Time) -> Change {
    let mut pod = pod.clone();
    let ready = phase == PodPhase::Running;
    pod.status.phase = phase;
    pod.status.start_time.get_or_insert(now.whole_secs());
    pod.status.container_statuses = pod
        .spec
        .containers
        .iter()
        .map(|container| ContainerStatus {
            name: container.name.clone(),
            image: container.image.clone(),
            state: state.clone(),
            ready,
            ..ContainerStatus::default()
        })
        .collect();
    for (r#type, holds) in [
        ("Initialized", true),
        ("ContainersReady", ready),
        ("Ready", ready),
    ] {
        let status = if holds {
            ConditionStatus::True
        } else {
            ConditionStatus::False
        };
        let condition = Condition {
            last_transition_time: Some(now.whole_secs()),
            ..Condition::new(r#type, status, "", "")
        };
        Condition::set(&mut pod.status.conditions, condition);
    }
    Change::update_status(pod)
}

/// The nodes of a group, as their agents register them.
pub(crate) fn nodes(group: &NodeGroup, now: Time) -> Vec<Node> {
    let count = group.count.unwrap_or(1);
    (0..count)
        .map(|index| {
            let name = match group.count {
                None => group.name.clone(),
                Some(_) => format!("{}-{}", group.name, index + 1),
            };
            node(group, name, index as usize, now)
        })
        .collect()
}

fn node(group: &NodeGroup, name: String, index: usize, now: Time) -> Node {
    let mut node = Node::default();
    node.metadata.labels.clone_from(&group.labels);
    let labels = &mut node.metadata.labels;
    labels.insert("kubernetes.io/hostname".to_owned(), name.clone());
    if !group.pool.is_empty() {
        labels.insert(skep_api::marks::POOL.to_owned(), group.pool.clone());
    }
    if let Some(zone) = group.zones.get(index.checked_rem(group.zones.len()).unwrap_or(0)) {
        labels.insert("topology.kubernetes.io/zone".to_owned(), zone.clone());
    }
    node.metadata.name = name;
    node.spec.taints.clone_from(&group.taints);
    node.status.storage_drivers = StorageDriver::BASIC.map(|driver| driver.name().to_owned()).into();
    node.status.capacity.extend(group.resources.clone());
    let pods = "110".parse().expect("a number is a quantity");
    node.status.capacity.entry("pods".to_owned()).or_insert(pods);
    node.status.allocatable.clone_from(&node.status.capacity);
    set_ready(&mut node, now);
    node
}

/// The change with which an agent reports its node as healthy; `None` if it is known to be.
pub(crate) fn healthy(node: &Node, now: Time) -> Option<Change> {
    let mut updated = node.clone();
    set_ready(&mut updated, now);
    (updated.status != node.status).then(|| Change::update_status(updated))
}

fn set_ready(node: &mut Node, now: Time) {
    use NodeConditionType::{DiskPressure, MemoryPressure, PIDPressure, Ready};
    for r#type in [MemoryPressure, DiskPressure, PIDPressure, Ready] {
        let status = if r#type == Ready {
            ConditionStatus::True
        } else {
            ConditionStatus::False
        };
        let condition = NodeCondition {
            r#type,
            status,
            last_heartbeat_time: Some(now.whole_secs()),
            last_transition_time: Some(now.whole_secs()),
            ..NodeCondition::default()
        };
        let known = NodeCondition::find(&node.status.conditions, &condition.r#type);
        if known.is_none_or(|known| known.status != status) {
            NodeCondition::set(&mut node.status.conditions, condition);
        }
    }
}

/// The name of a pod's node, if it is bound.
pub(crate) fn node_of(pod: &Pod) -> Option<&str> {
    Some(pod.spec.node_name.as_str()).filter(|node| !node.is_empty())
}

pub(crate) fn name_of(object: &impl Resource) -> &str {
    &object.meta().name
}
