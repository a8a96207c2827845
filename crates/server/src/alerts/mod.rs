//! Sends the alert policies to the agents, and their alerts to the audit log and to webhooks.

mod webhook;

use std::sync::Arc;

use serde_json::{Value, json};
use skep_api::{
    AlertPolicy, AlertPolicySpec, Ipv6Prefix, Kind, Object, ObjectKey, ObjectMeta, Pod, Time, convert,
};
use skep_proto::{AlertReport, AlertSettings, EventReport};
use skep_state::State;

pub(crate) use self::webhook::Queues;
use crate::{agent_registry::Reports, authorize::Authorizer, clock::now, replica::Replica, streams::Streams};

/// The most bytes of a text that an agent chooses.
const TEXT_BYTES_MAX: usize = 1024;

/// Delivers the alerts of agents.
pub(crate) struct Alerts {
    pub replica: Arc<Replica>,
    pub authorizer: Arc<Authorizer>,
    pub streams: Arc<Streams>,
    pub reports: Reports,
    pub queues: Queues,
}

/// The policies for agents; `None` without any. Webhooks and annotations are left out, as a URL may be a credential.
pub(crate) fn settings(replica: &Replica) -> Option<AlertSettings> {
    let reduced = |policy: &AlertPolicy| {
        convert::to_struct(&Object::from(AlertPolicy {
            metadata: ObjectMeta {
                name: policy.metadata.name.clone(),
                ..ObjectMeta::default()
            },
            spec: AlertPolicySpec {
                webhook: None,
                ..policy.spec.clone()
            },
        }))
    };
    let policies: Vec<_> = replica.view().list::<AlertPolicy>(None).map(reduced).collect();
    let ipv4 = [
        replica.settings.cluster_cidr,
        replica.settings.services.cluster_ips,
    ];
    let ipv6 = replica.view().ipv6_prefix().map(Ipv6Prefix::all);
    (!policies.is_empty()).then(|| AlertSettings {
        policies,
        cluster_cidrs: ipv4
            .into_iter()
            .chain(ipv6)
            .map(|block| block.to_string())
            .collect(),
    })
}

/// Writes an event to the audit log and queues it for webhooks, if it is an alert about the node or one of its pods.
pub(crate) fn forward(alerts: &Arc<Alerts>, node: &str, event: &EventReport) {
    let Some(alert) = &event.alert else { return };
    let state = alerts.replica.view();
    if !is_own(&state, node, event) {
        return;
    }
    let document = document(node, event, alert);
    if let Some(audit) = &alerts.authorizer.audit {
        audit.write(&document);
    }
    for AlertPolicy { metadata, spec } in state.list::<AlertPolicy>(None) {
        if spec.webhook.is_some()
            && alert.policies.contains(&metadata.name)
            && skep_observe_alerts::watches(spec, &event.namespace)
        {
            alerts
                .queues
                .push(alerts, &metadata.name, document.to_string().into());
        }
    }
}

/// A pod that is gone counts: deleting it must not erase its alerts.
fn is_own(state: &State, node: &str, event: &EventReport) -> bool {
    match Kind::from_name(&event.kind) {
        Some(Kind::Node) => event.name == node && event.namespace.is_empty(),
        Some(Kind::Pod) => state
            .get::<Pod>(&ObjectKey::new(&event.namespace, &event.name))
            .is_none_or(|pod| pod.spec.node_name == node),
        _ => false,
    }
}

fn document(node: &str, event: &EventReport, alert: &AlertReport) -> Value {
    json!({
        "apiVersion": "skep.io/v1",
        "kind": "Alert",
        "rule": cut(&alert.rule),
        "message": cut(&event.message),
        "node": node,
        "namespace": event.namespace,
        "pod": if event.namespace.is_empty() { "" } else { &event.name },
        "container": cut(&alert.container),
        "image": cut(&alert.image),
        "program": cut(&alert.program),
        "time": format!("{:.3}", Time::from_millis(event.time_millis)),
        "stageTimestamp": format!("{:.6}", now()),
    })
}

fn cut(text: &str) -> &str {
    &text[..text.floor_char_boundary(TEXT_BYTES_MAX)]
}
