//! The Service of a Gateway. It is a LoadBalancer like any other, so pools, shared addresses and privileges apply. Its endpoints are
//! the proxies, each at its node's address in the pod network and at the Service's node ports.

use std::net::IpAddr;

use skep_admission::gateway::desired_service;
use skep_api::{
    Cidr, Condition, Endpoint, EndpointConditions, EndpointPort, Exposure, FieldError, IpFamily, Kind, Node,
    NodeCondition, NodeConditionType, OwnerReference, Resource, Service, hash, validate,
};
use skep_net_gateway::{Fault, Gateway};
use skep_state::{Change, State};

use super::NAME;
use crate::{
    Allocation, Context,
    endpoints::{Group, Slices},
};

/// Keeps the Service and its endpoints, and returns its addresses.
///
/// # Errors
/// Why the Gateway is not reached yet.
pub(super) fn reconcile(
    ctx: &Context<'_>,
    gateway: &Gateway<'_>,
    requested: &[IpAddr],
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
    let mut wanted = desired_service(ctx.state, gateway.object, &gateway.spec, present);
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
    let addresses = addresses(service, requested).map_err(|why| Fault {
        reason: if requested.is_empty() {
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

fn addresses(service: &Service, requested: &[IpAddr]) -> Result<Vec<String>, String> {
    let assigned = service
        .status
        .load_balancer
        .ingress
        .iter()
        .map(|one| if one.ip.is_empty() { &one.hostname } else { &one.ip }.clone());
    let assigned: Vec<String> = assigned.filter(|address| !address.is_empty()).collect();
    if assigned.is_empty() {
        let condition = Condition::find(&service.status.conditions, Exposure::CONDITION);
        return Err(condition.map_or("has no address yet".to_owned(), |why| {
            format!("has no address: {}", why.message)
        }));
    }
    match requested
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
