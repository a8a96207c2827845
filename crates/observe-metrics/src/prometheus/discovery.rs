//! Prometheus' HTTP service discovery, for pods and Services with the annotation `prometheus.io/scrape: "true"`.

use std::{collections::BTreeSet, net::SocketAddr};

use serde_json::{Value, json};
use skep_api::{EndpointSlice, ObjectKey, ObjectMeta, Pod, PodPhase, Protocol, Service, StringMap};
use skep_state::State;

use super::text::sanitize;

/// The target groups: one for each annotated running pod, and for each endpoint of an annotated Service.
pub fn targets(state: &State) -> Vec<Value> {
    let pods = state.list::<Pod>(None).filter_map(of_pod);
    let endpoints = state
        .list::<EndpointSlice>(None)
        .filter_map(|slice| of_slice(state, slice));
    pods.chain(endpoints.flatten()).collect()
}

fn of_pod(pod: &Pod) -> Option<Value> {
    let declared = pod
        .spec
        .lasting_containers()
        .flat_map(|container| &container.ports);
    let declared = declared
        .filter(|port| port.protocol == Protocol::Tcp)
        .map(|port| (port.name.as_str(), port.container_port));
    let scrape =
        Scrape::of(&pod.metadata, "pod", declared).filter(|_| pod.status.phase == PodPhase::Running)?;
    scrape.group(&pod.status.pod_ip, &pod.metadata.name, &pod.spec.node_name)
}

fn of_slice(state: &State, slice: &EndpointSlice) -> Option<Vec<Value>> {
    let service = state.get::<Service>(&ObjectKey::new(&slice.metadata.namespace, slice.service()?))?;
    let declared = slice
        .ports
        .iter()
        .filter(|port| port.protocol.is_none_or(|protocol| protocol == Protocol::Tcp));
    let declared = declared.filter_map(|port| Some((port.name.as_deref().unwrap_or(""), port.port?)));
    let scrape = Scrape::of(&service.metadata, "service", declared)?;
    let groups = slice.endpoints.iter().filter_map(|endpoint| {
        let pod = endpoint.target_ref.as_ref().map_or("", |target| &target.name);
        scrape.group(
            endpoint.addresses.first()?,
            pod,
            endpoint.node_name.as_deref().unwrap_or(""),
        )
    });
    Some(groups.collect())
}

/// The scrape settings in the annotations of an object.
struct Scrape {
    ports: BTreeSet<u16>,
    labels: StringMap,
}

impl Scrape {
    fn of<'a>(meta: &ObjectMeta, role: &str, declared: impl Iterator<Item = (&'a str, i32)>) -> Option<Self> {
        meta.annotations
            .get("prometheus.io/scrape")
            .filter(|scrape| *scrape == "true")?;
        let wanted = meta.annotations.get("prometheus.io/port");
        let ports = match wanted.and_then(|port| port.parse().ok()) {
            Some(number) => BTreeSet::from([number]),
            None => declared
                .filter(|(name, _)| wanted.is_none_or(|wanted| wanted == name))
                .filter_map(|(_, number)| u16::try_from(number).ok())
                .collect(),
        };
        let own = meta
            .labels
            .iter()
            .map(|(key, value)| (format!("__meta_kubernetes_{role}_label_{}", sanitize(key)), value));
        let options = meta
            .annotations
            .iter()
            .filter_map(|(key, value)| Some((option(key, value)?, value)));
        let names = [
            ("namespace".to_owned(), &meta.namespace),
            (role.to_owned(), &meta.name),
        ];
        let labels = own
            .chain(options)
            .chain(names)
            .map(|(name, value)| (name, value.clone()))
            .collect();
        (!ports.is_empty()).then_some(Self { ports, labels })
    }

    fn group(&self, address: &str, pod: &str, node: &str) -> Option<Value> {
        let address = address.parse().ok()?;
        let targets: Vec<_> = self
            .ports
            .iter()
            .map(|port| SocketAddr::new(address, *port))
            .collect();
        let mut labels = json!(self.labels);
        labels["pod"] = pod.into();
        labels["node"] = node.into();
        Some(json!({ "targets": targets, "labels": labels }))
    }
}

/// The label by which an annotation changes the URL.
fn option(key: &str, value: &str) -> Option<String> {
    match (key.strip_prefix("prometheus.io/")?, value) {
        ("path", _) => Some("__metrics_path__".to_owned()),
        ("scheme", "http" | "https") => Some("__scheme__".to_owned()),
        (other, _) => Some(format!("__param_{}", sanitize(other.strip_prefix("param_")?))),
    }
}
