//! Records events about the node and its pods.

use std::sync::Arc;

use skep_api::{Container, Pod};
use skep_proto::EventReport;

use super::Outbox;
use crate::clock;

/// An event about the pod.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PodEvent {
    /// The container that the event is about; empty for the pod.
    pub container: String,
    /// True for the type Warning.
    pub warning: bool,
    /// In CamelCase.
    pub reason: &'static str,
    /// In words.
    pub message: String,
}

/// Queues events for the server.
pub struct Events {
    node_name: String,
    outbox: Arc<Outbox>,
}

impl Events {
    /// Sends the events of this node through the outbox.
    pub fn new(node_name: &str, outbox: Arc<Outbox>) -> Self {
        Self {
            node_name: node_name.to_owned(),
            outbox,
        }
    }

    /// Records an event about a pod.
    pub fn pod(&self, pod: &Pod, pod_event: PodEvent) {
        let is_in = |list: &[Container]| list.iter().any(|container| container.name == pod_event.container);
        let field_path = match pod_event.container.as_str() {
            "" => String::new(),
            name if is_in(&pod.spec.init_containers) => format!("spec.initContainers{{{name}}}"),
            name if is_in(&pod.spec.ephemeral_containers) => format!("spec.ephemeralContainers{{{name}}}"),
            name => format!("spec.containers{{{name}}}"),
        };
        self.outbox.event(EventReport {
            field_path,
            warning: pod_event.warning,
            reason: pod_event.reason.to_owned(),
            message: pod_event.message,
            ..about(pod)
        });
    }

    /// Records a warning about a pod whose reason is computed, such as `OutOfcpu`.
    pub fn pod_warning(&self, pod: &Pod, reason: &str, message: &str) {
        self.outbox.event(EventReport {
            warning: true,
            reason: reason.to_owned(),
            message: message.to_owned(),
            ..about(pod)
        });
    }

    /// Records an event about the node.
    pub fn node(&self, warning: bool, reason: &str, message: String) {
        self.outbox.event(EventReport {
            kind: "Node".to_owned(),
            name: self.node_name.clone(),
            warning,
            reason: reason.to_owned(),
            message,
            time_millis: clock::now().as_millis(),
            ..EventReport::default()
        });
    }
}

fn about(pod: &Pod) -> EventReport {
    let meta = &pod.metadata;
    EventReport {
        kind: "Pod".to_owned(),
        namespace: meta.namespace.clone(),
        name: meta.name.clone(),
        uid: meta.uid.clone(),
        time_millis: clock::now().as_millis(),
        ..EventReport::default()
    }
}
