//! Turns the reports of agents into changes and events.

use skep_api::{
    Condition, Event, EventType, FromValue, Kind, ObjectKey, ObjectMeta, ObjectReference, Pod, PodStatus,
    Resource, Service, convert,
};
use skep_controllers::EventNote;
use skep_net_gateway::GatewayKind;
use skep_proto::{EventReport, PodReport};
use skep_state::{Change, DeleteOptions, State};

use super::limits;
use crate::agent_registry::Merge;

/// The conditions that a report replaces, or removes by leaving them out.
const REPORTED: [&str; 10] = [
    "PodReadyToStartContainers",
    Pod::ALL_CONTAINERS_RESTARTING,
    "Initialized",
    "ContainersReady",
    "Ready",
    Pod::RESIZE_PENDING,
    Pod::RESIZE_IN_PROGRESS,
    Pod::OVERDUE,
    skep_api::stack::IMAGE_VOLUMES,
    skep_net_plan::attachment::ATTACHED,
];

/// The change for a report about a pod; `None` if the pod is gone. Adds the size of the status to `bytes`, those of the message.
///
/// # Errors
/// Why it is refused.
pub(super) fn pod_change(
    state: &State,
    node: &str,
    report: PodReport,
    bytes: &mut usize,
) -> Result<Option<Merge>, String> {
    let key = ObjectKey::new(report.namespace, report.name);
    let stored = state.object(Kind::Pod, &key);
    let Some(stored) = stored.filter(|pod| pod.meta().uid == report.uid) else {
        return Ok(None);
    };
    if Pod::from_object(stored).is_none_or(|pod| pod.spec.node_name != node) {
        return Err("it is not on this node".to_owned());
    }
    if report.gone {
        let options = DeleteOptions {
            grace_seconds: Some(0),
            ..DeleteOptions::default()
        };
        return Ok(Some(Merge::new(stored, move |_, pod| {
            Some(Change::delete(pod, options.clone()))
        })));
    }
    let status = convert::value_from_struct(report.status.unwrap_or_default());
    let size = limits::document(&status)?;
    if *bytes + size > limits::MESSAGE_BYTES_MAX {
        return Err("its message is too large".to_owned());
    }
    *bytes += size;
    let status = PodStatus::from_value(status).map_err(|error| error.to_string())?;
    Ok(Some(Merge::new(stored, move |_, stored| {
        Some(Change::update_status(Pod {
            status: keep_foreign(Pod::from_object(stored)?, status.clone()),
            metadata: ObjectMeta {
                name: key.name.clone(),
                namespace: key.namespace.clone(),
                uid: stored.meta().uid.clone(),
                ..ObjectMeta::default()
            },
            ..Pod::default()
        }))
    })))
}

/// Completes a report with what others have written: their conditions, and the end of the pod. The conditions of readiness gates
/// are kept where the change is applied.
fn keep_foreign(stored: &Pod, mut status: PodStatus) -> PodStatus {
    let is_foreign =
        |name: &str| !REPORTED.contains(&name) && !stored.readiness_gates().any(|gate| gate == name);
    let mut conditions = stored.status.conditions.clone();
    conditions.retain(|condition| is_foreign(&condition.r#type));
    for scheduled in conditions
        .iter_mut()
        .filter(|condition| condition.r#type == "PodScheduled")
    {
        scheduled.observed_generation = scheduled.observed_generation.max(status.observed_generation);
    }
    status
        .conditions
        .retain(|reported| Condition::find(&conditions, &reported.r#type).is_none());
    status.conditions.splice(..0, conditions);
    if stored.is_terminal() && status.phase != stored.status.phase {
        status.phase = stored.status.phase;
        status.reason.clone_from(&stored.status.reason);
        status.message.clone_from(&stored.status.message);
    }
    status
}

/// The event for a report; `None` if it is about something that is not on this node.
pub(super) fn note(state: &State, node: &str, report: EventReport) -> Option<EventNote> {
    let kind =
        Kind::from_name(&report.kind).or_else(|| Some(GatewayKind::from_name(&report.kind)?.kind()))?;
    let key = ObjectKey::new(report.namespace, report.name);
    let mut uid = report.uid;
    let about_this_node = match kind {
        Kind::Node => key.name == node,
        // Every node may announce its addresses, and serves its ports.
        Kind::Service => state.get::<Service>(&key).is_some_and(|service| {
            uid.clone_from(&service.metadata.uid);
            service.is_reached_from_outside()
        }),
        Kind::Pod => state
            .get::<Pod>(&key)
            .is_none_or(|pod| pod.spec.node_name == node),
        // All nodes serve it, and find the same.
        Kind::Ingress | Kind::Custom(_) => {
            !is_duplicate_event(state, kind, &key, (&uid, &report.reason, &report.message))
        }
        _ => false,
    };
    about_this_node.then(|| EventNote {
        regarding: ObjectReference {
            api_version: kind.api_version().to_owned(),
            kind: kind.as_str().to_owned(),
            namespace: key.namespace,
            name: key.name,
            uid,
            field_path: report.field_path,
            ..ObjectReference::default()
        },
        r#type: if report.warning {
            EventType::Warning
        } else {
            EventType::Normal
        },
        reason: report.reason,
        message: report.message,
        // Exporters and alerts select the events of nodes by this name.
        component: "kubelet".to_owned(),
    })
}

/// True if the object has an equal event already, or does not exist.
fn is_duplicate_event(
    state: &State,
    kind: Kind,
    key: &ObjectKey,
    identity: (&String, &String, &String),
) -> bool {
    let object = state.object(kind, key);
    let mut events = state.list::<Event>(Some(key.namespace.as_str()));
    object.is_none_or(|object| object.meta().uid != *identity.0)
        || events.any(|event| (&event.involved_object.uid, &event.reason, &event.message) == identity)
}

#[cfg(test)]
mod tests {
    use skep_api::{ConditionStatus::True, PodPhase};
    use skep_test_kit::pod;

    use super::*;

    #[test]
    fn a_report_keeps_what_clients_have_written() {
        let stored = pod("web")
            .ready()
            .condition("example.com/checked", True)
            .condition(Pod::RESIZE_PENDING, True);
        let stored = stored.phase(PodPhase::Failed).build();
        let status = keep_foreign(&stored, pod("web").running().build().status);
        let names: Vec<&str> = status.conditions.iter().map(|one| one.r#type.as_str()).collect();
        assert_eq!(names, ["PodScheduled", "example.com/checked", "Ready"]);
        assert_eq!(status.phase, PodPhase::Failed);
    }
}
