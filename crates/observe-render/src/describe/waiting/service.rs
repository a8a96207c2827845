//! Why a service has no endpoints.

use skep_api::{EndpointSlice, IntOrString, Pod, Service, ServicePort, ServiceType, StringMap, Time};
use skep_controllers::ServiceRanges;
use skep_state::State;

use super::pod;
use crate::describe::endpoints;

/// The most pods that are listed individually.
const PODS_MAX: usize = 5;

/// The reasons why ports of the service lack endpoints; empty if all have some, or it needs none.
pub(crate) fn service(state: &State, service: &Service, now: Time) -> Vec<String> {
    let spec = &service.spec;
    let lacks = |port: &&ServicePort| endpoints::of_port(state, service, port).is_empty();
    let lacking: Vec<&ServicePort> = spec.ports.iter().filter(lacks).collect();
    let is_served = match spec.ports.is_empty() {
        true => !endpoints::of_service(state, service).is_empty(),
        false => lacking.is_empty(),
    };
    let is_own = service.is_api()
        || service.metadata.key() == ServiceRanges::resolver_key() && spec.selector.is_empty();
    if spec.r#type == ServiceType::ExternalName || is_served || is_own {
        return Vec::new();
    }
    if spec.selector.is_empty() {
        let label = EndpointSlice::SERVICE_NAME;
        return vec![format!(
            "an EndpointSlice with the label {label}={}, as the service has no selector",
            service.metadata.name
        )];
    }
    let pods = state.list::<Pod>(Some(service.metadata.namespace.as_str()));
    let pods: Vec<&Pod> = pods.filter(|pod| !pod.is_terminal()).collect();
    let is_selected = |pod: &&&Pod| spec.selector.iter().all(|label| has(pod, label));
    let selected: Vec<&Pod> = pods.iter().filter(is_selected).copied().collect();
    if selected.is_empty() {
        return vec![no_pod(&spec.selector, &pods)];
    }
    let mut waits = unready(state, &selected, now);
    waits.extend(lacking.iter().filter_map(|port| nameless(port, &selected)));
    if waits.is_empty() {
        waits.push("its endpoints to be listed".to_owned());
    }
    waits
}

fn has(pod: &Pod, (key, value): (&String, &String)) -> bool {
    pod.metadata.labels.get(key) == Some(value)
}

/// Names the labels of the selector that no pod has: mostly one of them is mistyped.
fn no_pod(selector: &StringMap, pods: &[&Pod]) -> String {
    let text = |label: (&String, &String)| format!("{}={}", label.0, label.1);
    let all: Vec<String> = selector.iter().map(text).collect();
    let unknown = selector
        .iter()
        .filter(|label| !pods.iter().any(|pod| has(pod, *label)));
    let unknown: Vec<String> = unknown.map(text).collect();
    let why = match (pods.len(), unknown.as_slice()) {
        (0, _) => "there is no pod in its namespace".to_owned(),
        (_, []) => "no pod of its namespace has all of them".to_owned(),
        (_, unknown) => format!("no pod of its namespace has {}", unknown.join(" or ")),
    };
    format!("a pod with the labels {}: {why}", all.join(","))
}

fn unready(state: &State, pods: &[&Pod], now: Time) -> Vec<String> {
    let unready: Vec<&&Pod> = pods.iter().filter(|pod| !pod.is_ready()).collect();
    let mut waits: Vec<String> = unready
        .iter()
        .take(PODS_MAX)
        .map(|pod| {
            let why = super::messages(pod::waits(state, pod, now)).join(", and for ");
            format!("pod {}, which waits for {why}", pod.metadata.name)
        })
        .collect();
    if unready.len() > PODS_MAX {
        waits.push(format!("{} more pods", unready.len() - PODS_MAX));
    }
    waits
}

/// A port whose target is a name that no container port has.
fn nameless(port: &ServicePort, pods: &[&Pod]) -> Option<String> {
    let Some(IntOrString::String(name)) = &port.target_port else {
        return None;
    };
    let ports = pods
        .iter()
        .flat_map(|pod| pod.spec.lasting_containers())
        .flat_map(|container| &container.ports);
    let names: Vec<&str> = ports
        .filter(|own| own.protocol == port.protocol && !own.name.is_empty())
        .map(|own| own.name.as_str())
        .collect();
    if names.contains(&name.as_str()) {
        return None;
    }
    let known: std::collections::BTreeSet<&str> = names.into_iter().collect();
    let known = match known.is_empty() {
        true => "they name none".to_owned(),
        false => format!("they have {}", known.into_iter().collect::<Vec<_>>().join(", ")),
    };
    Some(format!(
        "a container port with the name {name}, the targetPort of port {}, in its pods: {known}",
        port.port
    ))
}
