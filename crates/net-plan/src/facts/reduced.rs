//! Reduces objects to the fields that the network of a node needs.

pub use skep_api::marks::{ACME_CHALLENGE, NO_INGRESS};
use skep_api::{
    AddressPool, ConditionStatus, ConfigMap, EgressPolicy, Endpoint, EndpointSlice, Ingress, IngressClass,
    Ipv6Prefix, Namespace, NetworkPolicy, Node, NodeCondition, NodeConditionType, NodeSpec, NodeStatus,
    Object, ObjectMeta, Pod, PodStatus, PrimaryFamily, Secret, Service, ServiceSpec,
    stack::{ALL_PORTS, COMPOSE_NAME, LOCALHOST, NETWORKS, STABLE_ADDRESS},
    tunnels::{Encryption, PUBLIC_ADDRESS, Tunnels},
    well_known::POD_NETWORK,
};

use super::pods::{PodMtls, named_ports, reduced_spec};
use crate::{dns_config::DnsConfig, policy::ClusterPolicy};

/// The label that every namespace has: its name.
const NAMESPACE_NAME: &str = "kubernetes.io/metadata.name";

/// The prefix of the service labels that select a proxy.
const SERVICE_LABELS: &str = "service.kubernetes.io/";

/// The type of TLS secrets.
const TLS: &str = "kubernetes.io/tls";

/// The network-related fields of an object; `None` for objects that nodes do not need.
///
/// The caller selects the secrets that ingresses refer to. An object that is no longer needed, such as a ConfigMap that has
/// lost its label, counts as removed. Idempotent.
pub fn reduced(object: &Object) -> Option<Object> {
    Some(match object {
        Object::Namespace(namespace) => reduced_namespace(namespace).into(),
        Object::Node(node) => reduced_node(node).into(),
        Object::Pod(pod) => reduced_pod(pod).into(),
        Object::Service(service) => reduced_service(service).into(),
        Object::EndpointSlice(slice) if !names_api_itself(slice) => reduced_slice(slice).into(),
        Object::Ingress(ingress) => reduced_ingress(ingress).into(),
        Object::Secret(secret) => reduced_secret(secret)?.into(),
        Object::ConfigMap(map) if is_challenge(&map.metadata) => reduced_map(map).into(),
        Object::ConfigMap(map) if DnsConfig::is_named(&map.metadata) => reduced_map(map).into(),
        Object::IngressClass(class) => {
            let metadata = annotated(&class.metadata);
            let spec = class.spec.clone();
            IngressClass { metadata, spec }.into()
        }
        Object::NetworkPolicy(policy) => {
            let metadata = named(&policy.metadata);
            let spec = policy.spec.clone();
            NetworkPolicy { metadata, spec }.into()
        }
        Object::EgressPolicy(policy) => {
            let metadata = named(&policy.metadata);
            let spec = policy.spec.clone();
            EgressPolicy { metadata, spec }.into()
        }
        Object::AddressPool(pool) => {
            let metadata = named(&pool.metadata);
            let spec = pool.spec.clone();
            let status = Default::default();
            AddressPool {
                metadata,
                spec,
                status,
            }
            .into()
        }
        Object::Custom(plan) if plan.kind == skep_net_gateway::Plan::kind() => object.clone(),
        Object::Custom(policy) if policy.kind == ClusterPolicy::kind() => {
            let mut policy = policy.clone();
            policy.metadata = named(&policy.metadata);
            policy.fields.remove("status");
            Object::Custom(policy)
        }
        _ => return None,
    })
}

fn named(meta: &ObjectMeta) -> ObjectMeta {
    ObjectMeta {
        name: meta.name.clone(),
        namespace: meta.namespace.clone(),
        ..ObjectMeta::default()
    }
}

fn labelled(meta: &ObjectMeta) -> ObjectMeta {
    ObjectMeta {
        labels: meta.labels.clone(),
        ..named(meta)
    }
}

fn annotated(meta: &ObjectMeta) -> ObjectMeta {
    ObjectMeta {
        uid: meta.uid.clone(),
        creation_timestamp: meta.creation_timestamp,
        annotations: meta.annotations.clone(),
        ..labelled(meta)
    }
}

fn reduced_namespace(namespace: &Namespace) -> Namespace {
    let mut metadata = labelled(&namespace.metadata);
    let name = metadata.name.clone();
    metadata.labels.insert(NAMESPACE_NAME.to_owned(), name);
    let mut reduced = Namespace {
        metadata,
        ..Namespace::default()
    };
    if namespace.metadata.key() == Encryption::key() {
        Encryption::of(Some(namespace)).write(&mut reduced);
    }
    if let Some(prefix) =
        Ipv6Prefix::of(Some(namespace)).filter(|_| namespace.metadata.key() == Ipv6Prefix::key())
    {
        let annotations = &mut reduced.metadata.annotations;
        annotations.insert(Ipv6Prefix::ANNOTATION.to_owned(), prefix.to_string());
        if PrimaryFamily::of(Some(namespace)).is_ipv6() {
            annotations.insert(PrimaryFamily::ANNOTATION.to_owned(), true.to_string());
        }
    }
    reduced
}

fn reduced_node(node: &Node) -> Node {
    let mut metadata = labelled(&node.metadata);
    for key in [POD_NETWORK, PUBLIC_ADDRESS] {
        if let Some(value) = node.metadata.annotations.get(key) {
            metadata.annotations.insert(key.to_owned(), value.clone());
        }
    }
    if let Some(report) = Tunnels::of(node) {
        // The rest is for servers and people.
        let report = Tunnels {
            wireguard: report.wireguard,
            enforced: report.enforced,
            ..Tunnels::default()
        };
        metadata
            .annotations
            .insert(Tunnels::ANNOTATION.to_owned(), report.to_annotation());
    }
    Node {
        metadata,
        spec: NodeSpec {
            pod_cidr: node.spec.pod_cidr.clone(),
            pod_cidrs: node.spec.pod_cidrs.clone(),
            additional_pod_cidrs: node.spec.additional_pod_cidrs.clone(),
            ..NodeSpec::default()
        },
        status: NodeStatus {
            addresses: node.status.addresses.clone(),
            conditions: absence(node),
            ..NodeStatus::default()
        },
    }
}

/// The condition of a node that the servers have had no contact with for long, or that shuts down; other conditions matter to nobody.
fn absence(node: &Node) -> Vec<NodeCondition> {
    if node.is_shutting_down() {
        return vec![NodeCondition {
            r#type: NodeConditionType::Ready,
            status: ConditionStatus::False,
            reason: Node::SHUTDOWN.to_owned(),
            ..NodeCondition::default()
        }];
    }
    let ready = NodeCondition::find(&node.status.conditions, NodeConditionType::Ready);
    let lost = ready.filter(|ready| ready.status == ConditionStatus::Unknown);
    let lost = lost.map(|lost| NodeCondition {
        r#type: lost.r#type.clone(),
        status: lost.status,
        ..NodeCondition::default()
    });
    lost.into_iter().collect()
}

fn reduced_pod(pod: &Pod) -> Pod {
    let spec = &pod.spec;
    let ports = named_ports(spec).map(|port| skep_api::ContainerPort {
        host_port: 0,
        host_ip: String::new(),
        ..port.clone()
    });
    PodMtls::of(pod).add_to(Pod {
        metadata: labelled(&pod.metadata),
        spec: reduced_spec(spec.node_name.clone(), spec.host_network, ports.collect()).into(),
        status: PodStatus {
            phase: pod.status.phase,
            pod_ip: pod.status.pod_ip.clone(),
            ..PodStatus::default()
        },
    })
}

fn reduced_service(service: &Service) -> Service {
    let mut metadata = labelled(&service.metadata);
    metadata.labels.retain(|key, _| key.starts_with(SERVICE_LABELS));
    for key in [COMPOSE_NAME, LOCALHOST, NETWORKS, STABLE_ADDRESS, ALL_PORTS] {
        if let Some(value) = service.metadata.annotations.get(key) {
            metadata.annotations.insert(key.to_owned(), value.clone());
        }
    }
    Service {
        metadata,
        spec: ServiceSpec {
            selector: Default::default(),
            ..service.spec.clone()
        },
        status: service.status.clone(),
    }
}

/// True for the slice that lists the address of the Service `kubernetes` as its endpoint. It is for clients: the backend is each
/// node's own agent.
pub(super) fn names_api_itself(slice: &EndpointSlice) -> bool {
    slice.metadata.key() == Service::api_key()
}

fn reduced_slice(slice: &EndpointSlice) -> EndpointSlice {
    let mut metadata = labelled(&slice.metadata);
    metadata
        .labels
        .retain(|key, _| key == EndpointSlice::SERVICE_NAME);
    let share = slice
        .metadata
        .annotations
        .get_key_value(skep_api::rollout::TrafficShare::ANNOTATION);
    metadata
        .annotations
        .extend(share.map(|(key, value)| (key.clone(), value.clone())));
    let endpoints = slice.endpoints.iter().map(|endpoint| Endpoint {
        addresses: endpoint.addresses.iter().take(1).cloned().collect(),
        target_ref: None,
        deprecated_topology: Default::default(),
        ..endpoint.clone()
    });
    EndpointSlice {
        metadata,
        address_type: slice.address_type,
        endpoints: endpoints.collect(),
        ports: slice.ports.clone(),
    }
}

fn reduced_ingress(ingress: &Ingress) -> Ingress {
    Ingress {
        metadata: annotated(&ingress.metadata),
        spec: ingress.spec.clone(),
        ..Ingress::default()
    }
}

/// All of a TLS secret; of any other, only passwords and authorities.
fn reduced_secret(secret: &Secret) -> Option<Secret> {
    let mut data = secret.data.clone();
    if secret.r#type != TLS {
        let keys: Vec<&str> = secret.passwords().map(|(key, _)| key).collect();
        data.retain(|key, _| {
            keys.binary_search(&key.as_str()).is_ok() || Secret::AUTHORITY_KEYS.contains(&key.as_str())
        });
    }
    (secret.r#type == TLS || !data.is_empty()).then(|| Secret {
        metadata: named(&secret.metadata),
        data,
        r#type: secret.r#type.clone(),
        ..Secret::default()
    })
}

/// The proxy answers only those of the servers' own namespace.
fn is_challenge(meta: &ObjectMeta) -> bool {
    meta.namespace == "kube-system" && meta.labels.contains_key(ACME_CHALLENGE)
}

fn reduced_map(map: &ConfigMap) -> ConfigMap {
    ConfigMap {
        metadata: labelled(&map.metadata),
        data: map.data.clone(),
        ..ConfigMap::default()
    }
}
