//! The pods behind a Service, and when they change.

use std::time::Duration;

use skep_api::{
    EndpointPort, IntOrString, Kind, Namespace, Node, ObjectKey, ObjectReference, Pod, Protocol, Service,
    ServiceType, well_known,
};
use skep_state::{State, StateEvent};

use crate::{
    pods::versions,
    rollout::{Traffic, share, switched},
};

/// Changes of readiness alone wait so long for others, for each endpoint of the Service.
const REST_FOR_EACH: Duration = Duration::from_micros(200);
const REST_MAX: Duration = Duration::from_millis(200);

/// A pod behind a Service.
pub(crate) struct Backend<'a> {
    pub pod: &'a Pod,
    /// The ports of the Service, as the pod has them. Those with a name that the pod does not know are left out.
    pub ports: Vec<EndpointPort>,
    /// True if a blue/green rollout keeps the traffic from it.
    pub standby: bool,
}

impl<'a> Backend<'a> {
    /// The pods of a Service that have an address and may use it.
    pub(crate) fn all(state: &'a State, service: &'a Service) -> Vec<Self> {
        if service.spec.r#type == ServiceType::ExternalName {
            return Vec::new();
        }
        let pods = state.pods_labelled(&service.metadata.namespace, &service.spec.selector);
        let mut traffic = Traffic::of(state, service);
        pods.filter(|pod| has_address(pod))
            .map(|pod| Self {
                pod,
                ports: ports(service, pod),
                standby: traffic.is_standby(pod),
            })
            .collect()
    }

    /// True where it takes new connections.
    pub(crate) fn is_ready(&self, service: &Service) -> bool {
        let takes_traffic = self.pod.is_ready() && !self.pod.metadata.is_deleting();
        !self.standby && (service.spec.publish_not_ready_addresses || takes_traffic)
    }

    /// The name by which the Service's name finds it.
    pub(super) fn hostname(&self, service: &Service) -> Option<String> {
        let spec = &self.pod.spec;
        let is_named = !spec.hostname.is_empty() && spec.subdomain == service.metadata.name;
        is_named.then(|| spec.hostname.clone())
    }

    pub(super) fn reference(&self) -> ObjectReference {
        let meta = &self.pod.metadata;
        ObjectReference {
            kind: Kind::Pod.as_str().to_owned(),
            namespace: meta.namespace.clone(),
            name: meta.name.clone(),
            uid: meta.uid.clone(),
            ..ObjectReference::default()
        }
    }
}

/// The Service of this key, where its endpoints are for controllers to find.
pub(super) fn selecting_service<'a>(state: &'a State, key: &ObjectKey) -> Option<&'a Service> {
    let service = state.get::<Service>(key)?;
    let is_ours = !service.spec.selector.is_empty() && !service.metadata.is_deleting();
    (is_ours && takes_objects(state, &key.namespace)).then_some(service)
}

/// False where the namespace is being deleted.
pub(super) fn takes_objects(state: &State, namespace: &str) -> bool {
    let namespace = state.get::<Namespace>(&ObjectKey::cluster(namespace));
    namespace.is_some_and(|namespace| !namespace.metadata.is_deleting())
}

/// How long the endpoints of a Service rest that has so many.
pub(super) fn rest(endpoints: usize) -> Duration {
    let endpoints = u32::try_from(endpoints).unwrap_or(u32::MAX);
    REST_FOR_EACH.saturating_mul(endpoints).min(REST_MAX)
}

/// The Services whose endpoints may be others after the event.
pub(super) fn concerned(state: &State, event: &StateEvent) -> Vec<ObjectKey> {
    if state.count(Kind::Service) == 0 {
        return Vec::new();
    }
    if let Some((before, after)) = versions::<Service>(event) {
        let differs = after.is_some() && before.map(wanted) != after.map(wanted);
        return differs.then(|| (*event.key).clone()).into_iter().collect();
    }
    if skep_api::rollout::KINDS.contains(&event.kind) {
        return [switched(state, event), share::shifted(state, event)].concat();
    }
    if let Some((before, after)) = versions::<Node>(event) {
        let moved = before.and_then(zone) != after.and_then(zone);
        let pods = moved.then(|| state.pods_on(&event.key.name));
        return pods
            .into_iter()
            .flatten()
            .flat_map(|pod| services_of(state, pod))
            .collect();
    }
    let Some((before, after)) = versions::<Pod>(event) else {
        return Vec::new();
    };
    let before = before.filter(|pod| has_address(pod));
    let after = after.filter(|pod| has_address(pod));
    if before.map(facts) == after.map(facts) {
        return Vec::new();
    }
    let mut keys: Vec<_> = after
        .into_iter()
        .flat_map(|pod| services_of(state, pod))
        .collect();
    if before.map(|pod| &pod.metadata.labels) != after.map(|pod| &pod.metadata.labels) {
        keys.extend(before.into_iter().flat_map(|pod| services_of(state, pod)));
    }
    keys
}

/// The fields of a Service that affect endpoints.
fn wanted(service: &Service) -> impl PartialEq + use<'_> {
    (&service.spec, &service.metadata.labels)
}

fn services_of(state: &State, pod: &Pod) -> Vec<ObjectKey> {
    let meta = &pod.metadata;
    let services = state.selecting(Kind::Service, &meta.namespace, &meta.labels);
    services.map(|service| service.key()).collect()
}

/// The zone of a node.
pub(super) fn zone(node: &Node) -> Option<&String> {
    node.metadata.labels.get(well_known::ZONE)
}

/// False for pods that have ended as well: another pod may have their address by now.
fn has_address(pod: &Pod) -> bool {
    !pod.status.pod_ip.is_empty() && !pod.spec.node_name.is_empty() && !pod.is_terminal()
}

/// The fields of a pod that affect endpoints.
fn facts(pod: &Pod) -> impl PartialEq + use<'_> {
    let meta = &pod.metadata;
    (
        &pod.status.pod_ip,
        &pod.status.pod_ips,
        pod.is_ready(),
        meta.is_deleting(),
        &meta.labels,
        &meta.uid,
    )
}

fn ports(service: &Service, pod: &Pod) -> Vec<EndpointPort> {
    let ports = service.spec.ports.iter().filter_map(|port| {
        let number = match &port.target_port {
            Some(IntOrString::String(name)) => named_port(pod, name, port.protocol)?,
            Some(IntOrString::Int(number)) if *number != 0 => *number,
            _ => port.port,
        };
        Some(EndpointPort {
            name: Some(port.name.clone()),
            protocol: Some(port.protocol),
            port: Some(number),
            app_protocol: port.app_protocol.clone(),
        })
    });
    ports.collect()
}

fn named_port(pod: &Pod, name: &str, protocol: Protocol) -> Option<i32> {
    let mut ports = pod
        .spec
        .lasting_containers()
        .flat_map(|container| &container.ports);
    let port = ports.find(|port| port.name == name && port.protocol == protocol)?;
    Some(port.container_port)
}
