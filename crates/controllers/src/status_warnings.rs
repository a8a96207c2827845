//! The warnings of `skep status` about privileges, ports, routes and secrets.

use skep_admission::privileges;
use skep_api::{Condition, ConditionStatus, ConfigMap, Kind, Node, Object, secret_operators::OperatorKind};
use skep_net_plan::dns_config::DnsConfig;
use skep_state::State;

use crate::{attachment, gateway};

/// One line for each object with a privilege that its namespace does not grant, or that is not served as it is written.
pub fn status_warnings(state: &State) -> Vec<String> {
    let mut lines = gateway::warnings(state);
    lines.extend(attachment::warnings(state));
    lines.extend(dns_warning(state));
    lines.extend(secret_warnings(state));
    privileges::warnings(state, lines)
}

/// An earlier release has stored any content, and its agents ignore the map.
fn dns_warning(state: &State) -> Option<String> {
    let key = DnsConfig::key();
    if let Err(error) = DnsConfig::of(state.get::<ConfigMap>(&key)?) {
        return Some(format!("ConfigMap {key}: has no effect: {error}"));
    }
    let node = state.list::<Node>(None).find(|node| {
        node.older_agent_format()
            .is_some_and(|format| format < DnsConfig::SINCE)
    })?;
    Some(format!(
        "ConfigMap {key}: has no effect on node {}: upgrade skep there",
        node.metadata.name
    ))
}

/// A Secret that is no longer filled goes stale unnoticed. The reason is left to the object, which fewer users may read.
fn secret_warnings(state: &State) -> impl Iterator<Item = String> {
    let served = [
        OperatorKind::ExternalSecret.kind(),
        OperatorKind::SealedSecret.kind(),
    ]
    .into_iter()
    .filter(move |kind| OperatorKind::served(state.catalog(), *kind).is_some());
    served
        .chain([Kind::ExternalSecret, Kind::SealedSecret])
        .flat_map(move |kind| state.objects(kind, None))
        .filter(|object| fails_to_sync(object))
        .map(|object| {
            let kind = object.kind();
            format!(
                "{kind} {}: cannot fill its Secret: see `skep get {} -A -o wide`",
                object.key(),
                kind.qualified()
            )
        })
}

fn fails_to_sync(object: &Object) -> bool {
    let is_false = |condition: &Condition| condition.status == ConditionStatus::False;
    match object {
        Object::ExternalSecret(external) => external.status.conditions.iter().any(is_false),
        Object::SealedSecret(sealed) => sealed.status.conditions.iter().any(is_false),
        Object::Custom(custom) => custom
            .field("status.conditions")
            .is_some_and(|list| list[0]["status"] == "False"),
        _ => false,
    }
}
