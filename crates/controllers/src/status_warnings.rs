//! The objects that `skep status` names for their privileges, or because they are not served as they are written.

use skep_admission::privileges;
use skep_api::{
    Condition, ConditionStatus, ConfigMap, CustomObject, Kind, Node, Object, ObjectKey,
    secret_operators::OperatorKind,
};
use skep_net_plan::dns_config::DnsConfig;
use skep_state::State;

use crate::{attachment, counterparts, gateway};

/// One line for each object with a privilege that its namespace does not grant, or that is not served as it is written.
pub fn status_warnings(state: &State) -> Vec<String> {
    let gateways = gateway::warnings(state).into_iter();
    let mut lines = Vec::from_iter(gateways.map(|(name, _, problem)| format!("{name}: {problem}")));
    lines.extend(attachment::warnings(state).map(|(key, problem)| format!("Pod {key}: {problem}")));
    lines.extend(dns_warning(state).map(|problem| format!("ConfigMap {}: {problem}", DnsConfig::key())));
    lines.extend(stale_secrets(state).map(|object| {
        let (kind, key) = (object.kind(), object.key());
        format!(
            "{kind} {key}: cannot fill its Secret: see `skep get {} -A -o wide`",
            kind.qualified()
        )
    }));
    privileges::warnings(state, lines)
}

/// The objects that are not served as they are written, each with its problem. For routes, see [`crate::broken_routes()`].
pub fn unserved(state: &State) -> Vec<(Kind, ObjectKey, String)> {
    let objects = [Kind::Service, Kind::Ingress]
        .into_iter()
        .flat_map(|kind| state.objects(kind, None));
    let of_object =
        |object: &Object| Some((object.kind(), object.key(), privileges::unserved(state, object)?));
    let mut found = Vec::from_iter(objects.filter_map(|object| of_object(object)));
    let for_programs = counterparts::unserved(state);
    let is_named = |object: &CustomObject| {
        for_programs
            .iter()
            .any(|(kind, key, _)| *kind == object.kind && *key == object.metadata.key())
    };
    let gateways = gateway::warnings(state)
        .into_iter()
        .filter(|(name, object, _)| !name.kind.is_route() && !is_named(object));
    found.extend(gateways.map(|(_, object, problem)| (object.kind, object.metadata.key(), problem)));
    found.extend(attachment::warnings(state).map(|(key, problem)| (Kind::Pod, key, problem)));
    found.extend(dns_warning(state).map(|problem| (Kind::ConfigMap, DnsConfig::key(), problem)));
    found.extend(for_programs);
    found
}

/// An earlier release has stored any content, and its agents ignore the map.
fn dns_warning(state: &State) -> Option<String> {
    let key = DnsConfig::key();
    if let Err(error) = DnsConfig::of(state.get::<ConfigMap>(&key)?) {
        return Some(format!("has no effect: {error}"));
    }
    let node = state.list::<Node>(None).find(|node| {
        node.older_agent_format()
            .is_some_and(|format| format < DnsConfig::SINCE)
    })?;
    Some(format!(
        "has no effect on node {}: upgrade skep there",
        node.metadata.name
    ))
}

/// The ExternalSecrets and SealedSecrets that cannot fill their Secrets.
pub fn stale_secrets(state: &State) -> impl Iterator<Item = &Object> {
    [
        OperatorKind::ExternalSecret.kind(),
        OperatorKind::SealedSecret.kind(),
    ]
    .into_iter()
    .chain([Kind::ExternalSecret, Kind::SealedSecret])
    .flat_map(move |kind| state.objects(kind, None))
    .filter(|object| fails_to_sync(object))
    .map(|object| &**object)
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
