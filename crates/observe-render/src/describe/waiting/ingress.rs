//! The reasons why requests for an ingress are not answered, besides services and secrets that are missing: its rules show those.

use std::collections::BTreeSet;

use skep_api::{HttpIngressPath, Ingress, Node, PathType, Protocol, Resource, Service, Time};
use skep_controllers::serves;
use skep_state::{Claim, State};

use super::service;

/// The most nodes that are listed individually.
const NODES_MAX: usize = 5;

/// The reasons why some requests for the ingress are not answered; empty where another program serves it.
pub(crate) fn ingress(state: &State, ingress: &Ingress, now: Time) -> Vec<String> {
    if !serves(state, ingress) {
        return Vec::new();
    }
    let mut waits = nodes(state);
    waits.extend(conflicts(state, ingress));
    let own = ingress
        .services()
        .into_iter()
        .filter(|key| key.namespace == ingress.metadata.namespace);
    for key in own {
        let name = &key.name;
        let service = state.get::<Service>(&key);
        let missing = service.map(|found| service::service(state, found, now));
        let missing = missing.into_iter().flatten();
        waits.extend(missing.map(|what| format!("service {name}, which waits for {what}")));
    }
    waits
}

/// Ports of nodes that another program has; or a node, where none serves ingresses.
fn nodes(state: &State) -> Vec<String> {
    let serving = state.list::<Node>(None).filter_map(|node| {
        let ingress = node.status.ingress.as_ref()?;
        Some((node, ingress))
    });
    let serving: Vec<_> = serving.collect();
    if serving.is_empty() {
        return vec![
            "a node that serves ingresses: all do but those with --no-ingress or --pod-network engine"
                .to_owned(),
        ];
    }
    let ports: BTreeSet<i32> = serving
        .iter()
        .flat_map(|(_, ingress)| [ingress.http_port, ingress.https_port])
        .collect();
    let conflicts = ports.into_iter().filter_map(|port| {
        let claim = Claim::NodePort(Protocol::Tcp, u16::try_from(port).ok()?);
        let holder = state.holder(claim)?;
        Some(format!("port {port} of the nodes, which Service {holder} has"))
    });
    let troubled = serving.iter().filter(|(_, ingress)| !ingress.message.is_empty());
    troubled
        .take(NODES_MAX)
        .map(|(node, ingress)| format!("node {}: {}", node.metadata.name, ingress.message))
        .chain(conflicts)
        .collect()
}

/// Paths that an older ingress has already.
fn conflicts(state: &State, ingress: &Ingress) -> Vec<String> {
    if is_canary(ingress) {
        return Vec::new();
    }
    let age = |ingress: &Ingress| (ingress.metadata.creation_timestamp, ingress.key());
    let older = state
        .list::<Ingress>(None)
        .filter(|other| age(other) < age(ingress) && !is_canary(other) && serves(state, other));
    let older: Vec<&Ingress> = older.collect();
    let mut waits = Vec::new();
    for (host, route) in routes(ingress) {
        let is_same = |(other_host, other): (&str, &HttpIngressPath)| {
            host.eq_ignore_ascii_case(other_host) && route_key(route) == route_key(other)
        };
        if let Some(owner) = older.iter().find(|other| routes(other).any(is_same)) {
            let host = if host.is_empty() { "every host" } else { host };
            waits.push(format!(
                "path {} of {host}, which Ingress {} has already",
                Some(route.path.trim_end_matches('/'))
                    .filter(|path| !path.is_empty())
                    .unwrap_or("/"),
                owner.key()
            ));
        }
    }
    waits
}

/// A canary shares the paths of another ingress.
fn is_canary(ingress: &Ingress) -> bool {
    ingress.option("canary") == Some("true")
}

fn routes(ingress: &Ingress) -> impl Iterator<Item = (&str, &HttpIngressPath)> {
    ingress.spec.rules.iter().flat_map(|rule| {
        let paths = rule.http.iter().flat_map(|http| &http.paths);
        paths.map(|path| (rule.host.as_str(), path))
    })
}

/// Two routes of a host with the same place exclude each other: an exact path, or a prefix. That of the type `Prefix` ends with
/// a slash.
fn route_key(route: &HttpIngressPath) -> (bool, String) {
    let path = match route.path.as_str() {
        path if route.path_type == PathType::Prefix || path.is_empty() => {
            format!("{}/", path.trim_end_matches('/'))
        }
        path => path.to_owned(),
    };
    (route.path_type == PathType::Exact, path)
}
