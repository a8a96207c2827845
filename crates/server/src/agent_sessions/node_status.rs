//! Merges an agent's report into its Node; a heartbeat alone is no change.

use skep_api::{
    Kind, Node, NodeCondition, NodeDaemonEndpoints, NodeEngine, NodeStatus, Resource, Time, csi,
    format::KUBERNETES_1_36_SINCE, node_limits,
};
use skep_state::{Change, State};

use super::addresses;
use crate::{agent_registry::Merge, clock};

/// The first format with `status.runtimeHandlers`, `status.daemonEndpoints` and conditions of any type.
const HANDLERS_SINCE: u32 = 8;

/// `None` if the stored node is up to date.
pub(super) fn status_merge(state: &State, reported: &Node) -> Option<Merge> {
    let change = |state: &State, stored: &Node, reported: &NodeStatus| {
        let status = status_change(
            stored,
            &addresses::in_use(state, reported),
            state.format(),
            clock::now(),
        )?;
        Some(Change::update_status(Node {
            status,
            ..stored.clone()
        }))
    };
    let stored = state.object(Kind::Node, &reported.key())?;
    change(state, Node::from_object(stored)?, &reported.status)?;
    let reported = reported.status.clone();
    Some(Merge::new(stored, move |state, stored| {
        change(state, Node::from_object(stored)?, &reported)
    }))
}

/// A reported status without the fields that servers of this format lack.
pub(super) fn in_format(reported: &NodeStatus, format: u32) -> NodeStatus {
    let mut status = reported.clone();
    if format < HANDLERS_SINCE {
        status.runtime_handlers.clear();
        status.conditions.retain(|one| !is_about_limits(one));
        status.daemon_endpoints = NodeDaemonEndpoints::default();
    }
    if format < NodeEngine::SINCE {
        status.engine = None;
    }
    if format < KUBERNETES_1_36_SINCE {
        status.declared_features.clear();
    }
    if format < csi::SINCE {
        status.csi_drivers.clear();
        status.volumes_in_use.clear();
    }
    status
}

/// The status to write in a cluster of this format; `None` if the stored one is equal, apart from the time of the last
/// heartbeat. What clients have added to it stays.
pub(crate) fn status_change(
    node: &Node,
    reported: &NodeStatus,
    format: u32,
    now: Time,
) -> Option<NodeStatus> {
    let stored = &node.status;
    let mut status = NodeStatus {
        conditions: stored.conditions.clone(),
        volumes_attached: stored.volumes_attached.clone(),
        ..in_format(reported, format)
    };
    let others = stored
        .volumes_in_use
        .iter()
        .filter(|name| !name.starts_with(csi::UNIQUE_PREFIX) && !reported.volumes_in_use.contains(name));
    status.volumes_in_use.extend(others.cloned());
    let foreign = stored
        .addresses
        .iter()
        .filter(|one| !one.is_reported() && !reported.addresses.contains(one));
    status.addresses.extend(foreign.cloned());
    for (name, amount) in &stored.capacity {
        if !reported.capacity.contains_key(name) && is_advertised(node, name) {
            status.capacity.insert(name.clone(), *amount);
            status.allocatable.insert(name.clone(), *amount);
        }
    }
    // An agent reports this condition only while it holds.
    if !reported.conditions.iter().any(is_about_limits) {
        status.conditions.retain(|one| !is_about_limits(one));
    }
    let mut changed = status.conditions.len() != stored.conditions.len();
    for condition in reported
        .conditions
        .iter()
        .filter(|one| format >= HANDLERS_SINCE || !is_about_limits(one))
    {
        let mut condition = condition.clone();
        let before = NodeCondition::find(&stored.conditions, &condition.r#type);
        if before.is_none_or(|before| before.status != condition.status) {
            condition.last_transition_time = Some(now);
        }
        changed |= NodeCondition::set(&mut status.conditions, condition);
    }
    let same = NodeStatus {
        conditions: stored.conditions.clone(),
        ..status.clone()
    } == *stored;
    (changed || !same).then_some(status)
}

fn is_about_limits(condition: &NodeCondition) -> bool {
    condition.r#type.as_str() == node_limits::CONDITION
}

/// True for an extended resource that a client has written; without a field manager, it is a device that the agent has lost.
fn is_advertised(node: &Node, resource: &str) -> bool {
    let path = format!(".status.capacity.{resource}");
    let mut managers = node.metadata.managed_fields.iter();
    resource.contains('/') && managers.any(|entry| entry.fields_v1.paths().contains(&path))
}

#[cfg(test)]
mod tests {
    use serde_json::json;
    use skep_api::{ConditionStatus, NodeConditionType};
    use skep_test_kit::at;

    use super::*;

    fn ready(status: ConditionStatus, heartbeat: u64) -> NodeStatus {
        let condition = NodeCondition {
            r#type: NodeConditionType::Ready,
            status,
            last_heartbeat_time: Some(at(heartbeat)),
            last_transition_time: Some(at(0)),
            ..NodeCondition::default()
        };
        NodeStatus {
            conditions: vec![condition],
            ..NodeStatus::default()
        }
    }

    #[test]
    fn the_condition_on_limits_goes_when_it_is_no_longer_reported() {
        let healthy = ready(ConditionStatus::True, 0);
        let mut lacking = healthy.clone();
        lacking
            .conditions
            .extend(node_limits::Limit::condition(&[node_limits::Limit::Memory]));
        let node = Node {
            status: status_change(&Node::default(), &lacking, HANDLERS_SINCE, at(0)).unwrap(),
            ..Node::default()
        };
        assert!(status_change(&node, &lacking, HANDLERS_SINCE, at(1)).is_none());
        let mended = status_change(&node, &healthy, HANDLERS_SINCE, at(1)).unwrap();
        assert_eq!(mended.conditions.len(), 1);
    }

    #[test]
    fn a_heartbeat_alone_is_not_written() {
        let stored = Node {
            status: ready(ConditionStatus::True, 0),
            ..Node::default()
        };
        assert_eq!(
            status_change(&stored, &ready(ConditionStatus::True, 10), 8, at(10)),
            None
        );
    }

    #[test]
    fn what_clients_have_written_stays_and_a_lost_device_goes() {
        let fields = json!({ "f:status": { "f:capacity": { "f:example.com/seat": {} } } });
        let stored = json!({
            "metadata": { "managedFields": [{ "manager": "kubectl", "fieldsV1": fields }] },
            "status": {
                "capacity": { "example.com/seat": "2", "example.com/serial": "1" },
                "conditions": [{ "type": "DiskSlow", "status": "False" }],
                "addresses": [{ "type": "ExternalIP", "address": "192.0.2.1" }],
            },
        });
        let mut stored: Node = serde_json::from_value(stored).unwrap();
        let reported = ready(ConditionStatus::True, 0);
        stored.status = status_change(&stored, &reported, 8, at(0)).unwrap();
        let status = &stored.status;
        assert_eq!(json!(status.allocatable), json!({ "example.com/seat": "2" }));
        assert_eq!(status.capacity, status.allocatable);
        assert_eq!((status.conditions.len(), status.addresses.len()), (2, 1));
        assert_eq!(status_change(&stored, &reported, 8, at(10)), None);
    }

    #[test]
    fn a_node_whose_heartbeats_resume_becomes_ready_again() {
        let stored = Node {
            status: ready(ConditionStatus::Unknown, 0),
            ..Node::default()
        };
        let status = status_change(&stored, &ready(ConditionStatus::True, 60), 8, at(60)).unwrap();
        assert_eq!(status.conditions[0].status, ConditionStatus::True);
        assert_eq!(status.conditions[0].last_transition_time, Some(at(60)));
    }
}
