//! The addresses of Services of type LoadBalancer.

use std::net::IpAddr;

use skep_api::{
    AddressPool, Condition, ConditionStatus, Exposure, Kind, Namespace, ObjectKey, Protocol, Resource,
    Service, ServicePort, ServiceStatus, ServiceType, reserved_port,
};
use skep_state::{Claim, State, StateEvent};

use super::{
    foreign, listed, metallb, nodes,
    vacancies::{Vacancies, gives_by_itself, is_free, kept, pool_of},
};
use crate::{
    Context, Controller, EventNote, Reconciled,
    admission::privileges::{Grants, Setting},
    pods::versions,
};

const NAME: &str = "service-lb-controller";

/// Gives Services of type LoadBalancer an address of a pool, or those of all nodes where no pool has any to give.
#[derive(Clone, Copy, Debug)]
pub(crate) struct LoadBalancerController;

/// How a Service is to be reached.
enum Outcome {
    Reached(Exposure, Vec<IpAddr>, String),
    /// With the reason and the message.
    Pending(&'static str, String),
}

impl Controller for LoadBalancerController {
    fn name(&self) -> &'static str {
        NAME
    }

    fn kind(&self) -> Option<Kind> {
        Some(Kind::Service)
    }

    fn wakes(&self, state: &State, event: &StateEvent) -> Vec<ObjectKey> {
        if let Some((before, after)) = versions::<Service>(event) {
            let is_balanced = |service: &Service| service.spec.r#type == ServiceType::LoadBalancer;
            let concerned = [before, after].into_iter().flatten().any(is_balanced);
            let mut keys: Vec<_> = after
                .map(Resource::key)
                .filter(|_| concerned)
                .into_iter()
                .collect();
            // An address or port may be free now that others wait for.
            if before.is_some_and(holds_something) {
                keys.extend(balanced(state, |service| service.exposure().is_none()));
            }
            return keys;
        }
        let is_pool = versions::<AddressPool>(event)
            .is_some_and(|(before, after)| before.map(|pool| &pool.spec) != after.map(|pool| &pool.spec));
        if is_pool || metallb::concerns(event) {
            return balanced(state, |_| true);
        }
        if let Some((Some(before), Some(after))) = versions::<Namespace>(event)
            && before.metadata.annotations != after.metadata.annotations
        {
            return balanced(state, |service| service.metadata.namespace == after.metadata.name);
        }
        if nodes::concerns(event) {
            return balanced(state, |service| service.exposure() != Some(Exposure::Pool));
        }
        Vec::new()
    }

    fn all(&self, state: &State) -> Vec<ObjectKey> {
        balanced(state, |_| true)
    }

    fn reconcile(&self, ctx: &Context<'_>, key: &ObjectKey) -> Reconciled {
        let mut result = Reconciled::default();
        let Some(service) = ctx.state.get::<Service>(key) else {
            return result;
        };
        let is_ours = service.spec.r#type == ServiceType::LoadBalancer
            && service.spec.load_balancer_class.is_none()
            && !service.metadata.is_deleting();
        let is_metallbs = is_ours && metallb::is_installed(ctx.state);
        if is_metallbs {
            let note = EventNote::normal(
                service,
                NAME,
                "ForeignController",
                "MetalLB is installed, so skep leaves the address to it",
            );
            result
                .events
                .extend((!crate::events::is_recorded(ctx.state, &note)).then_some(note));
        }
        let known = Condition::find(&service.status.conditions, Exposure::CONDITION);
        let publisher = foreign::of_service(service);
        let status = if is_ours && !is_metallbs && publisher.is_none() {
            let outcome = outcome(ctx, service);
            if let Outcome::Pending(reason, message) = &outcome
                && known.is_none_or(|known| known.message != *message)
            {
                result
                    .events
                    .push(EventNote::warning(service, NAME, reason, message));
            }
            status(ctx, service, outcome)
        } else if known.is_some() && !service.metadata.is_deleting() {
            // It was ours.
            let mut status = service.status.clone();
            match publisher {
                Some(publisher) => result.events.push(foreign::note(service, NAME, publisher)),
                None => status.load_balancer.ingress.clear(),
            }
            let own = [Exposure::CONDITION, Exposure::OVERRIDES];
            status
                .conditions
                .retain(|condition| !own.contains(&condition.r#type.as_str()));
            status
        } else {
            return result;
        };
        if status != service.status {
            result.changes.push(foreign::update_status(Service {
                status,
                ..service.clone()
            }));
        }
        result
    }
}

/// True if skep serves the ports of a Service at the addresses of all nodes, once they are free.
pub(crate) fn answers_at_nodes(state: &State, service: &Service) -> bool {
    let spec = &service.spec;
    spec.r#type == ServiceType::LoadBalancer
        && spec.load_balancer_class.is_none()
        && spec.load_balancer_ip.is_empty()
        && !metallb::is_installed(state)
        && kept(state, service).is_none()
        && !state.list::<AddressPool>(None).any(gives_by_itself)
}

fn holds_something(service: &Service) -> bool {
    service.exposure().is_some() || service.spec.ports.iter().any(|port| port.node_port != 0)
}

/// Services of type LoadBalancer.
fn balanced(state: &State, holds: impl Fn(&Service) -> bool) -> Vec<ObjectKey> {
    if state.count(Kind::Service) == 0 {
        return Vec::new();
    }
    let services = state.list::<Service>(None);
    services
        .filter(|service| service.spec.r#type == ServiceType::LoadBalancer && holds(service))
        .map(Resource::key)
        .collect()
}

fn status(ctx: &Context<'_>, service: &Service, outcome: Outcome) -> ServiceStatus {
    let mut status = service.status.clone();
    let (holds, reason, message, addresses) = match outcome {
        Outcome::Reached(exposure, addresses, message) => {
            (ConditionStatus::True, exposure.reason(), message, addresses)
        }
        Outcome::Pending(reason, message) => (ConditionStatus::False, reason, message, Vec::new()),
    };
    status.load_balancer.ingress = listed(addresses);
    let condition = Condition {
        last_transition_time: Some(ctx.now),
        ..Condition::new(Exposure::CONDITION, holds, reason, message)
    };
    Condition::set(&mut status.conditions, condition);
    if reason == Exposure::Nodes.reason() {
        Condition::set(&mut status.conditions, overrides(ctx, service));
    } else {
        status
            .conditions
            .retain(|condition| condition.r#type != Exposure::OVERRIDES);
    }
    status
}

/// The ports that nodes give the Service even where a program listens: those that it has in this way, and those granted.
fn overrides(ctx: &Context<'_>, service: &Service) -> Condition {
    let grants = Grants::of(ctx.state, &service.metadata.namespace);
    let is_granted = |port: &&ServicePort| grants.allows(Setting::Ports, &port.port.to_string());
    let mut ports = service.overriding_ports();
    ports.extend(
        service
            .spec
            .ports
            .iter()
            .filter(is_granted)
            .map(ServicePort::label),
    );
    let (holds, reason, message) = if ports.is_empty() {
        (
            ConditionStatus::False,
            "NotAllowed",
            "programs of the nodes keep their ports".to_owned(),
        )
    } else {
        let ports = Vec::from_iter(ports).join(" ");
        (
            ConditionStatus::True,
            "Allowed",
            format!("it has these ports even where a program of a node listens: {ports}"),
        )
    };
    Condition {
        last_transition_time: Some(ctx.now),
        ..Condition::new(Exposure::OVERRIDES, holds, reason, message)
    }
}

fn outcome(ctx: &Context<'_>, service: &Service) -> Outcome {
    let state = ctx.state;
    let from = |pool: &AddressPool, address: IpAddr| {
        let message = format!("{address} is of AddressPool {}", pool.metadata.name);
        Outcome::Reached(Exposure::Pool, vec![address], message)
    };
    if let Some((address, pool)) = kept(state, service) {
        return from(pool, address);
    }
    let found = |address: IpAddr| Some((address, pool_of(state, address)?));
    let asked = &service.spec.load_balancer_ip;
    if !asked.is_empty() {
        return match asked.parse().ok().and_then(found) {
            Some((address, pool)) if is_free(state, address) => from(pool, address),
            Some((address, _)) => Outcome::Pending("AddressTaken", taken(state, address)),
            None => Outcome::Pending(
                "AddressUnknown",
                format!("{asked} is of no AddressPool: put it into one, or ask for another address"),
            ),
        };
    }
    if !state.list::<AddressPool>(None).any(gives_by_itself) {
        return at_nodes(state, service);
    }
    let vacancies = ctx.shared.vacancies.get_or_init(|| Vacancies::of(state));
    match vacancies.address_for(&service.key()).and_then(found) {
        Some((address, pool)) => from(pool, address),
        None => Outcome::Pending(
            "NoFreeAddress",
            "all addresses of the AddressPools are taken: add some, or delete Services of type LoadBalancer"
                .to_owned(),
        ),
    }
}

fn taken(state: &State, address: IpAddr) -> String {
    match state.holder(Claim::LoadBalancerIp(address)) {
        Some(holder) => format!("{address} belongs to Service {holder}: ask for another address"),
        None => format!("{address} is the address of a node: ask for another one"),
    }
}

/// Its ports at the addresses of all nodes, where no other Service has them.
fn at_nodes(state: &State, service: &Service) -> Outcome {
    let key = service.key();
    let is_reserved = |port: &ServicePort| reserved_port(port.protocol, port.port).is_some();
    // With further ports, nodes serve those alone.
    if service.spec.ports.iter().all(is_reserved)
        && let Some(port) = service.spec.ports.first()
    {
        let message = format!(
            "port {} of the nodes belongs to skep: choose another port, or add an AddressPool",
            port.label()
        );
        return Outcome::Pending("PortTaken", message);
    }
    for port in &service.spec.ports {
        let number = u16::try_from(port.port).unwrap_or_default();
        let holder = state.holder(Claim::NodePort(port.protocol, number));
        let is_tcp = port.protocol == Protocol::Tcp;
        if holder.is_none() && is_tcp && nodes::serve_ingresses_at(state, port.port) {
            let message = format!(
                "port {number} of the nodes belongs to the proxy for Ingresses: choose another port, or add an AddressPool"
            );
            return Outcome::Pending("PortTaken", message);
        }
        if let Some(holder) = holder.filter(|holder| **holder != key) {
            let protocol = if port.protocol == Protocol::Udp {
                "UDP port"
            } else {
                "port"
            };
            let message = format!(
                "{protocol} {number} of the nodes belongs to Service {holder}: choose another port, or add an AddressPool"
            );
            return Outcome::Pending("PortTaken", message);
        }
    }
    let addresses = nodes::addresses(state);
    if addresses.is_empty() {
        return Outcome::Pending("NoNodes", "no node has an address yet".to_owned());
    }
    let message = "there is no AddressPool with addresses to give: all nodes answer".to_owned();
    Outcome::Reached(Exposure::Nodes, addresses.into_iter().collect(), message)
}
