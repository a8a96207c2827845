//! The privileges of Services: well-known ports of the nodes, and addresses that nobody has allocated to them.

use std::{collections::BTreeSet, rc::Rc};

use skep_api::{
    FieldError, Object, Protocol, Reason, Resource, Service, ServicePort, reserved_port,
    stack::{NETWORKS, owns_network},
};
use skep_state::State;

use super::{Privilege, Request};
use crate::{
    grants::{ALL, Setting},
    load_balancer::{TAKE_INGRESS_PORTS, answers_at_nodes, foreign_address, takes_ingress_ports},
};

/// Ports below this one are for the machine's own services, as in Linux.
const UNPRIVILEGED_PORT_MIN: i32 = 1024;

/// The field that opens ports at 127.0.0.1.
pub(super) const LOCALHOST_FIELD: &str = "metadata.annotations[skep.io/localhost]";

pub(super) fn privileges(state: &State, service: &Service) -> Vec<Privilege> {
    let mut privileges = Vec::new();
    if answers_at_nodes(state, service) {
        let ports = service.spec.ports.iter().enumerate();
        for (index, port) in ports.filter(|(_, port)| port.port < UNPRIVILEGED_PORT_MIN) {
            let why = format!(
                "without an AddressPool, a LoadBalancer takes port {} of every node, and those below {UNPRIVILEGED_PORT_MIN} are the machine's",
                port.label()
            );
            let field = format!("spec.ports[{index}].port");
            privileges.push(Privilege::new(
                Setting::Ports,
                &port.port.to_string(),
                &field,
                why,
            ));
        }
    }
    // Whatever its type: a pool may go, and leave the Service at the nodes' addresses.
    for port in service.spec.ports.iter().filter(|_| service.wants_localhost()) {
        let why = format!(
            "the Service gets what programs of the nodes send to port {} of 127.0.0.1",
            port.label()
        );
        privileges.push(Privilege::new(
            Setting::Ports,
            &port.port.to_string(),
            LOCALHOST_FIELD,
            why,
        ));
    }
    let ports: Rc<BTreeSet<String>> = Rc::new(service.spec.ports.iter().map(ServicePort::label).collect());
    // Any address may be that of a node, a pod or a host outside, now or later.
    for (index, address) in service.spec.external_ips.iter().enumerate() {
        let why = format!("the Service gets the connections of all nodes and pods to {address}");
        let privilege = Privilege::new(
            Setting::Addresses,
            address,
            &format!("spec.externalIPs[{index}]"),
            why,
        );
        privileges.push(privilege.used_for(Rc::clone(&ports)));
    }
    privileges.extend(of_other_namespaces(state, service));
    privileges.extend(on_networks(service));
    privileges
}

/// A name on a network hides the hosts outside that the network's pods know by that name.
fn on_networks(service: &Service) -> impl Iterator<Item = Privilege> {
    let names = service.metadata.annotations.get(skep_api::stack::COMPOSE_NAME);
    let names: Rc<BTreeSet<String>> = Rc::new(
        names
            .into_iter()
            .flat_map(|names| names.split(','))
            .map(str::to_owned)
            .collect(),
    );
    let foreign = service
        .stack_networks()
        .filter(|network| !owns_network(&service.metadata.namespace, network));
    foreign.map(move |network| {
        let why = format!(
            "the pods of other stacks on network {} resolve the Service's names",
            network.escape_debug()
        );
        let field = format!("metadata.annotations[{NETWORKS}]");
        Privilege::new(Setting::Networks, network, &field, why).used_for(Rc::clone(&names))
    })
}

/// The addresses and ports that the Service takes and other namespaces use.
fn of_other_namespaces(state: &State, service: &Service) -> impl Iterator<Item = Privilege> {
    let annotation = |key: &str| format!("metadata.annotations[{key}]");
    let address = foreign_address(state, service).map(|address| {
        let stated = service.metallb_annotation("loadBalancerIPs");
        let field = stated.map_or_else(|| "spec.loadBalancerIP".to_owned(), |(key, _)| annotation(key));
        let why = format!("{address} belongs to a Service of another namespace");
        Privilege::new(Setting::Addresses, &address.to_string(), &field, why)
    });
    let hosts = takes_ingress_ports(service).then(|| {
        let why = "the Service may get the requests for the Ingresses of all namespaces".to_owned();
        Privilege::new(Setting::Hosts, ALL, &annotation(TAKE_INGRESS_PORTS), why)
    });
    address.into_iter().chain(hosts)
}

/// Refuses skep's own ports, whoever asks for them.
pub(super) fn check_reserved(
    state: &State,
    request: Request<'_>,
    live: Option<&Object>,
    service: &Service,
) -> Result<(), Vec<FieldError>> {
    let live = live.and_then(Service::from_object);
    let held = live
        .into_iter()
        .flat_map(|live| reserved(state, request.api_ports, live));
    let held: BTreeSet<String> = held.map(|error| error.message).collect();
    let mut errors = reserved(state, request.api_ports, service);
    errors.retain(|error| !held.contains(&error.message));
    if errors.is_empty() { Ok(()) } else { Err(errors) }
}

/// The ports of skep that a Service asks for at addresses which may be those of a machine.
pub(super) fn reserved(state: &State, api_ports: &[u16], service: &Service) -> Vec<FieldError> {
    if service.spec.external_ips.is_empty() && !answers_at_nodes(state, service) {
        return Vec::new();
    }
    let error = |(index, port): (usize, &ServicePort)| {
        let is_api =
            port.protocol == Protocol::Tcp && api_ports.iter().any(|api| i32::from(*api) == port.port);
        let purpose = reserved_port(port.protocol, port.port).or(is_api.then_some("the API"))?;
        let message = format!(
            "skep has port {} of the machines for {purpose}: choose another port, or an address of an AddressPool",
            port.label()
        );
        Some(FieldError::new(
            format!("spec.ports[{index}].port"),
            Reason::Forbidden,
            message,
        ))
    };
    service.spec.ports.iter().enumerate().filter_map(error).collect()
}
