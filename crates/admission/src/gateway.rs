//! The Service of type LoadBalancer that skep makes for a Gateway.

use std::collections::BTreeSet;

use skep_api::{
    CustomObject, IpFamily, IpFamilyPolicy, Object, ObjectKey, OwnerReference, Protocol, Resource, Service,
    ServicePort, ServiceType, TrafficDistribution, default, names,
};
use skep_net_gateway::{Gateway, GatewayKind, check_class, spec::GatewaySpec};
use skep_state::State;

/// The name of the GatewayClass that skep makes.
pub const OWN_CLASS: &str = "skep";

/// The label by which the Gateway API finds what was made for a Gateway.
const GATEWAY_NAME: &str = "gateway.networking.k8s.io/gateway-name";

/// The Service that a Gateway has or will get, for admission; `None` if it is another controller's.
pub(crate) fn future_service(state: &State, object: &CustomObject, spec: &GatewaySpec) -> Option<Service> {
    let class = GatewayKind::GatewayClass.named(ObjectKey::cluster(&spec.gateway_class_name));
    let is_own = class
        .get(state)
        .map_or(class.key.name == OWN_CLASS, |class| check_class(class).is_some());
    is_own.then(|| desired_service(state, object, spec, Gateway::service(state, object)))
}

/// The Service as the Gateway asks for it.
///
/// Fields that the Gateway has no word for, such as `loadBalancerSourceRanges`, stay as somebody has set them.
pub fn desired_service(
    state: &State,
    gateway: &CustomObject,
    spec: &GatewaySpec,
    present: Option<&Service>,
) -> Service {
    let mut service = present.cloned().unwrap_or_default();
    let meta = &mut service.metadata;
    let owner = &gateway.metadata;
    ObjectKey {
        namespace: meta.namespace,
        name: meta.name,
    } = Gateway::service_key(&owner.key());
    meta.owner_references = vec![OwnerReference::controller_of(GatewayKind::Gateway.kind(), owner)];
    meta.annotations.clone_from(&spec.infrastructure.annotations);
    meta.labels.clone_from(&spec.infrastructure.labels);
    if names::label_value(&owner.name).is_none() {
        meta.labels.insert(GATEWAY_NAME.to_owned(), owner.name.clone());
    }
    let requested = spec.addresses.iter().find(|address| !address.value.is_empty());
    service.spec.load_balancer_ip = requested.map_or_default(|address| address.value.clone());
    if present.is_none() && state.ip_families().len() > 1 {
        service.spec.ip_family_policy = Some(IpFamilyPolicy::PreferDualStack);
        let first = service.spec.load_balancer_ip.parse().map(IpFamily::of);
        service.spec.ip_families.extend(first);
    }
    service.spec.r#type = ServiceType::LoadBalancer;
    service.spec.selector.clear();
    service.spec.allocate_load_balancer_node_ports = Some(true);
    service.spec.traffic_distribution = Some(TrafficDistribution::PreferSameNode);
    service.spec.ports = ports(spec, &service.spec.ports);
    let mut object = Object::from(service);
    default::apply(&mut object);
    Service::from_object(&object)
        .expect("defaults keep the kind")
        .clone()
}

fn ports(spec: &GatewaySpec, present: &[ServicePort]) -> Vec<ServicePort> {
    let listeners = spec.listeners.iter();
    let ports = listeners
        .filter_map(|listener| Some((listener.port, listener.protocol()?.transport() == Protocol::Udp)));
    let port = |(number, is_udp): (u16, bool)| {
        let (protocol, label) = if is_udp {
            (Protocol::Udp, "udp")
        } else {
            (Protocol::Tcp, "tcp")
        };
        let known = present
            .iter()
            .find(|known| known.port == i32::from(number) && known.protocol == protocol);
        ServicePort {
            name: format!("{label}-{number}"),
            protocol,
            port: number.into(),
            node_port: known.map_or(0, |known| known.node_port),
            ..ServicePort::default()
        }
    };
    BTreeSet::from_iter(ports).into_iter().map(port).collect()
}
