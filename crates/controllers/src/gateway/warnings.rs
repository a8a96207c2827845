//! Warnings for `skep status` about Gateways and routes. Some cannot be in a condition: no controller answers for a Gateway without a
//! class, or for a route without a Gateway.

use serde_json::Value;
use skep_api::{CustomObject, Node, ObjectKey};
use skep_net_gateway::{CONTROLLER, Gateway, GatewayKind, Route, mesh};
use skep_state::State;

use super::conditions::listed;

/// The objects that are not served as they are written, each with its name and its problem.
pub(crate) fn warnings(state: &State) -> Vec<(skep_net_gateway::Name, &CustomObject, String)> {
    let line = |name: skep_net_gateway::Name| {
        let object = name.get(state)?;
        let problem = match name.kind {
            GatewayKind::Gateway => of_gateway(state, object),
            GatewayKind::BackendTlsPolicy => of_entries(listed(object, "ancestors")),
            _ => of_route(state, object),
        };
        Some((name, object, problem?))
    };
    skep_net_gateway::all(state)
        .into_iter()
        .filter_map(line)
        .collect()
}

/// The routes that are not served as they are written, each with its problem.
pub(crate) fn route_problems(state: &State) -> impl Iterator<Item = (&CustomObject, String)> {
    let routes = skep_net_gateway::all(state)
        .into_iter()
        .filter(|name| name.kind.is_route());
    routes.filter_map(move |name| {
        let route = name.get(state)?;
        Some((route, of_route(state, route)?))
    })
}

fn of_gateway(state: &State, gateway: &CustomObject) -> Option<String> {
    let class = GatewayKind::GatewayClass.named(ObjectKey::cluster(gateway.text("spec.gatewayClassName")));
    if class.get(state).is_none() {
        return Some(format!(
            "there is no GatewayClass {}: name the class `skep`, or install that controller",
            class.key.name
        ));
    }
    Gateway::of(state, gateway)?;
    let of_listener = |status: &Value| {
        Some(format!(
            "listener {}: {}",
            status["name"].as_str()?,
            failed(status)?
        ))
    };
    failed(gateway.field("status")?).or_else(|| listed(gateway, "listeners").iter().find_map(of_listener))
}

fn of_route(state: &State, route: &CustomObject) -> Option<String> {
    let parents = listed(route, "parents");
    let is_answered = route.field("spec.parentRefs")?.as_array()?.len() <= parents.len();
    let missing = (!is_answered)
        .then(|| Route::of(state, route)?.missing.into_iter().next())
        .flatten();
    missing
        .map(|key| format!("its parent, Gateway {key}, does not exist"))
        .or_else(|| of_entries(parents))
        .or_else(|| older_node(state, route))
}

fn older_node(state: &State, route: &CustomObject) -> Option<String> {
    if !mesh::has_service_parent(route) {
        return None;
    }
    let node = state.list::<Node>(None).find(|node| {
        node.older_agent_format()
            .is_some_and(|format| format < mesh::SINCE)
    })?;
    Some(format!(
        "has no effect for clients on node {}: upgrade skep there",
        node.metadata.name
    ))
}

fn of_entries(entries: &[Value]) -> Option<String> {
    entries
        .iter()
        .filter(|entry| entry["controllerName"] == CONTROLLER)
        .find_map(failed)
}

fn failed(holder: &Value) -> Option<String> {
    let mut conditions = holder["conditions"].as_array()?.iter();
    let failed =
        conditions.find(|condition| condition["status"] == "False" && condition["type"] != "Conflicted")?;
    failed["message"].as_str().map(str::to_owned)
}
