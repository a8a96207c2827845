//! The Service of a Gateway. It is a LoadBalancer like any other, so pools, shared addresses and privileges apply. Its endpoints are
//! the proxies, each at its node's address in the pod network and at the Service's node ports.

use std::{collections::BTreeSet, net::IpAddr};

use skep_api::{
    Cidr, Condition, CustomObject, Endpoint, EndpointConditions, EndpointPort, Exposure, FieldError,
    IpFamily, IpFamilyPolicy, Kind, Node, NodeCondition, NodeConditionType, Object, ObjectKey,
    OwnerReference, Protocol, Resource, Service, ServicePort, ServiceType, TrafficDistribution, default,
    hash, names, validate,
};
use skep_net_gateway::{Fault, Gateway, GatewayKind, check_class, spec::GatewaySpec};
use skep_state::{Change, State};

use super::{NAME, class};
use crate::{
    Allocation, Context,
    endpoints::{Group, Slices},
};

/// The label by which the Gateway API finds what was made for a Gateway.
const GATEWAY_NAME: &str = "gateway.networking.k8s.io/gateway-name";

/// Keeps the Service and its endpoints, and returns its addresses.
///
/// # Errors
/// Why the Gateway is not reached yet.
pub(super) fn reconcile(
    ctx: &Context<'_>,
    gateway: &Gateway<'_>,
    asked: &[IpAddr],
    changes: &mut Vec<Change>,
) -> Result<Vec<String>, Fault> {
    let key = Gateway::service_key(&gateway.object.metadata.key());
    let present = Gateway::service(ctx.state, gateway.object);
    let unassigned = |why: &str| Fault::new("AddressNotAssigned", format!("its Service {key} {why}"));
    if present.is_none() && ctx.state.get::<Service>(&key).is_some() {
        return Err(unassigned(
            "exists already, and is not the Gateway's: rename one of them",
        ));
    }
    let mut wanted = wanted(ctx.state, gateway.object, &gateway.spec, present);
    if Some(&wanted) != present {
        complete(ctx, &mut wanted)
            .map_err(|errors| unassigned(&format!("cannot be written: {}", errors[0])))?;
        changes.push(if present.is_some() {
            Change::update(wanted)
        } else {
            Change::create(wanted)
        });
    }
    let service = present
        .ok_or_else(|| unassigned("is being created; if that lasts, look at the quotas of the namespace"))?;
    let proxies = proxies(ctx.state);
    let has_proxies = proxies.iter().any(|node| !node.spec.pod_cidr.is_empty());
    changes.extend(slices(ctx.state, service, &proxies));
    let addresses = addresses(service, asked).map_err(|why| Fault {
        reason: if asked.is_empty() {
            "AddressNotAssigned"
        } else {
            "AddressNotUsable"
        },
        ..unassigned(&why)
    })?;
    let message =
        "no node runs the proxy yet; agents with --no-ingress or of a release before 0.7.0 never do";
    has_proxies
        .then_some(addresses)
        .ok_or_else(|| Fault::new("NoResources", message))
}

/// The Service that a Gateway has or will get, for admission; `None` if it is another controller's.
pub(crate) fn future_service(state: &State, object: &CustomObject, spec: &GatewaySpec) -> Option<Service> {
    let class = GatewayKind::GatewayClass.named(ObjectKey::cluster(&spec.gateway_class_name));
    let is_own = class
        .get(state)
        .map_or(class.key.name == class::OWN, |class| check_class(class).is_some());
    is_own.then(|| wanted(state, object, spec, Gateway::service(state, object)))
}

/// Fields that the Gateway has no word for, such as `loadBalancerSourceRanges`, stay as somebody has set them.
fn wanted(state: &State, gateway: &CustomObject, spec: &GatewaySpec, present: Option<&Service>) -> Service {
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
    let asked = spec.addresses.iter().find(|address| !address.value.is_empty());
    service.spec.load_balancer_ip = asked.map(|address| address.value.clone()).unwrap_or_default();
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

/// Gateways that are reconciled together may choose the same port: the state refuses one, and its next try has another seed.
fn complete(ctx: &Context<'_>, service: &mut Service) -> Result<(), Vec<FieldError>> {
    let seed = hash::fnv(&[
        service.key().to_string().as_bytes(),
        &ctx.state.revision().to_le_bytes(),
    ]);
    Allocation::new(ctx.state, &ctx.settings.services, seed).complete(service)?;
    let errors = validate::object(&service.clone().into());
    if errors.is_empty() { Ok(()) } else { Err(errors) }
}

fn addresses(service: &Service, asked: &[IpAddr]) -> Result<Vec<String>, String> {
    let assigned = service
        .status
        .load_balancer
        .ingress
        .iter()
        .map(|one| one.ip.clone());
    let assigned: Vec<String> = assigned.filter(|address| !address.is_empty()).collect();
    if assigned.is_empty() {
        let condition = Condition::find(&service.status.conditions, Exposure::CONDITION);
        return Err(condition.map_or("has no address yet".to_owned(), |why| {
            format!("has no address: {}", why.message)
        }));
    }
    match asked
        .iter()
        .find(|address| !assigned.contains(&address.to_string()))
    {
        Some(address) => Err(format!(
            "does not have {address}: a Gateway gets one address, the first that it states"
        )),
        None => Ok(assigned),
    }
}

/// The nodes with a proxy that are ready; all, if none is: a proxy outlives its agent.
fn proxies(state: &State) -> Vec<&Node> {
    let is_ready = |node: &Node| NodeCondition::is_true(&node.status.conditions, NodeConditionType::Ready);
    let serves = |node: &&Node| node.status.ingress.as_ref().is_some_and(|proxy| proxy.gateways);
    let mut nodes: Vec<&Node> = state.list(None).filter(serves).collect();
    if nodes.iter().any(|node| is_ready(node)) {
        nodes.retain(|node| is_ready(node));
    }
    nodes
}

/// The proxy of a node, at the first address of its block of this family.
fn endpoint(node: &Node, family: IpFamily) -> Option<Endpoint> {
    let blocks = [&node.spec.pod_cidr].into_iter().chain(&node.spec.pod_cidrs);
    let mut addresses = blocks.filter_map(|block| Some(block.parse::<Cidr>().ok()?.address));
    Some(Endpoint {
        addresses: vec![addresses.find(|address| family.has(*address))?.to_string()],
        conditions: EndpointConditions {
            ready: Some(true),
            ..EndpointConditions::default()
        },
        node_name: Some(node.metadata.name.clone()),
        ..Endpoint::default()
    })
}

fn slices(state: &State, service: &Service, nodes: &[&Node]) -> Vec<Change> {
    let ports = service.spec.ports.iter().map(|port| EndpointPort {
        name: Some(port.name.clone()),
        protocol: Some(port.protocol),
        port: Some(port.node_port),
        ..EndpointPort::default()
    });
    let group = |family: &IpFamily| Group {
        address_type: (*family).into(),
        ports: ports.clone().collect(),
        endpoints: nodes.iter().filter_map(|node| endpoint(node, *family)).collect(),
    };
    let slices = Slices {
        state,
        owner: OwnerReference::controller_of(Kind::Service, &service.metadata),
        meta: &service.metadata,
        manager: NAME,
        labels: Default::default(),
        placeholders: Vec::new(),
        share: None,
    };
    slices.changes(service.families().iter().map(group).collect())
}
