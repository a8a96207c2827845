//! The addresses of Services of type LoadBalancer.

use std::net::IpAddr;

use skep_admission::{
    grants::{Grants, Setting},
    load_balancer::{
        cloud::{gives_addresses, is_on_cloud, needs_own_class},
        demand::{Demand, Unmet},
        metallb::{has_allocated, is_installed as is_metallb_installed, runs},
        proxy_ports, request, sharing,
    },
};
use skep_api::{
    ADDRESS_SHARING_SINCE, AddressPool, Condition, ConditionStatus, Exposure, IpFamily, Kind, Namespace,
    Node, ObjectKey, Protocol, Resource, Service, ServicePort, ServiceStatus, ServiceType, reserved_port,
};
use skep_state::{Change, Claim, State, StateEvent};

use super::{
    foreign,
    free_addresses::FreeAddresses,
    metallb::{self, FORMAT_POLL},
    nodes::{self, listed},
    stacks,
};
use crate::{Context, Controller, EventNote, Reconciled, events::is_recorded, pods::versions};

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
            if before.is_some_and(|before| is_balanced(before) || has_node_ports(before)) {
                keys.extend(balanced(state, |service| {
                    service.exposure().is_none()
                        || service.status.load_balancer.ingress.len() < service.families().len()
                }));
            }
            return keys;
        }
        if let Some(published) = stacks::woken_by(event) {
            return vec![published];
        }
        let is_pool = versions::<AddressPool>(event)
            .is_some_and(|(before, after)| before.map(|pool| &pool.spec) != after.map(|pool| &pool.spec));
        if is_pool || metallb::concerns(event) {
            return balanced(state, |_| true);
        }
        if let Some((Some(before), Some(after))) = versions::<Namespace>(event)
            && (before.metadata.annotations != after.metadata.annotations
                || before.metadata.labels != after.metadata.labels)
        {
            return balanced(state, |service| service.metadata.namespace == after.metadata.name);
        }
        let changes_cloud = versions::<Node>(event).is_some_and(|(before, after)| {
            before.map(Node::has_cloud_manager) != after.map(Node::has_cloud_manager)
        });
        if changes_cloud || nodes::concerns(event) {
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
        let is_ours = service.may_have_own_balancer() && !service.metadata.is_deleting();
        if is_ours && needs_own_class(ctx.state, service) && foreign::of_service(ctx.state, service).is_none()
        {
            let mut claimed = service.clone();
            claimed.spec.load_balancer_class = Some(Service::OWN_BALANCER.to_owned());
            result.changes.push(Change::update(claimed));
            return result;
        }
        let other = is_ours.then(|| other_controller(ctx.state, service)).flatten();
        if let Some(message) = other {
            let note = EventNote::normal(service, NAME, "ForeignController", message);
            result
                .events
                .extend((!is_recorded(ctx.state, &note)).then_some(note));
        }
        let known = Condition::find(&service.status.conditions, Exposure::CONDITION);
        let publisher = foreign::of_service(ctx.state, service);
        let status = if is_ours && other.is_none() && publisher.is_none() {
            let outcome = outcome(ctx, service);
            result.events.extend(warnings(ctx.state, service, &outcome));
            let awaits_format = ctx.state.format() < ADDRESS_SHARING_SINCE && service.sharing_key().is_some();
            result.again_in = awaits_format.then_some(FORMAT_POLL);
            status(ctx, service, outcome)
        } else if known.is_some() && !service.metadata.is_deleting() {
            // It was ours.
            let mut status = service.status.clone();
            match publisher {
                Some(publisher) => result.events.push(foreign::note(service, NAME, publisher)),
                // MetalLB keeps an address of its pools, and clears any other.
                None if other.is_some() && service.exposure() == Some(Exposure::Pool) => {}
                None => status.load_balancer.ingress.clear(),
            }
            let own = [Exposure::CONDITION, Exposure::OVERRIDES, Exposure::SHAREABLE];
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

/// The reason why another program gives the Service its address.
pub(crate) fn other_controller(state: &State, service: &Service) -> Option<&'static str> {
    if service.has_own_balancer() {
        return None;
    }
    if is_metallb_installed(state) {
        return Some("MetalLB has taken over, so skep leaves the address to it");
    }
    (service.exposure().is_none() && gives_addresses(state))
        .then_some("the cluster is on a cloud, so skep leaves the address to the cloud controller manager")
}

/// True if MetalLB has left the Service an address that is of no pool, so that no node announces it.
pub(crate) fn is_left_by_metallb(state: &State, service: &Service) -> bool {
    has_allocated(service)
        && service.may_have_own_balancer()
        && !runs(state)
        && foreign::of_service(state, service).is_some_and(foreign::is_metallb)
        && !is_on_cloud(state)
}

/// True if another controller has written the Service's address.
pub(crate) fn is_published_by_another(state: &State, service: &Service) -> bool {
    foreign::of_service(state, service).is_some()
}

/// The new events: why the Service has no address or not the requested one, and annotations without effect.
fn warnings(state: &State, service: &Service, outcome: &Outcome) -> Vec<EventNote> {
    let note = |reason: &str, message: &str| EventNote::warning(service, NAME, reason, message);
    let ignored = request::ignored(service).into_iter();
    let mut notes: Vec<_> = ignored.map(|line| note("AnnotationIgnored", &line)).collect();
    if let (Outcome::Reached(..), Err(unmet)) =
        (outcome, Demand::requested(state, service, service.families()[0]))
    {
        notes.push(note(
            unmet.reason,
            &format!("{}; the Service stays where it is", unmet.message),
        ));
    }
    notes.retain(|note| !is_recorded(state, note));
    let known = Condition::find(&service.status.conditions, Exposure::CONDITION);
    if let Outcome::Pending(reason, message) = outcome
        && *reason != Exposure::STOPPED
        && known.is_none_or(|known| known.message != *message)
    {
        notes.push(note(reason, message));
    }
    notes
}

fn has_node_ports(service: &Service) -> bool {
    service.spec.ports.iter().any(|port| port.node_port != 0)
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
    match sharing::terms(service).filter(|_| reason == Exposure::Pool.reason()) {
        Some(terms) => {
            let condition = Condition {
                last_transition_time: Some(ctx.now),
                ..Condition::new(Exposure::SHAREABLE, ConditionStatus::True, "SharingKey", terms)
            };
            Condition::set(&mut status.conditions, condition);
        }
        None => status
            .conditions
            .retain(|condition| condition.r#type != Exposure::SHAREABLE),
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

/// The primary family decides; the message explains why a second one has no address.
fn outcome(ctx: &Context<'_>, service: &Service) -> Outcome {
    let mut addresses = Vec::new();
    let mut messages = Vec::new();
    for (family, demand) in Demand::all(ctx.state, service) {
        let assignment = match demand {
            Ok(Demand::Nodes) if addresses.is_empty() => return at_nodes(ctx.state, service),
            Ok(Demand::Nodes) => Err(Unmet::new("NoFreeAddress", "no AddressPool has any to give")),
            Ok(Demand::Kept(address, pool)) => Ok((address, pool.metadata.name.clone())),
            Ok(Demand::Address(..) | Demand::Pools(_)) => {
                let free_addresses = ctx
                    .shared
                    .free_addresses
                    .get_or_init(|| FreeAddresses::of(ctx.state));
                let assignment = free_addresses.get(service.key(), family);
                assignment
                    .expect("vacancies cover each demand on a pool in the same state")
                    .clone()
            }
            Err(unmet) => Err(unmet),
        };
        match assignment {
            Ok((address, pool)) => {
                addresses.push(address);
                messages.push(format!("{address} is of AddressPool {pool}"));
            }
            Err(Unmet { reason, message }) if addresses.is_empty() => {
                return Outcome::Pending(reason, message);
            }
            Err(Unmet { message, .. }) => messages.push(format!("no address of {family:?}: {message}")),
        }
    }
    Outcome::Reached(Exposure::Pool, addresses, messages.join("; "))
}

/// Its ports at the addresses of all nodes, where no other Service has them.
fn at_nodes(state: &State, service: &Service) -> Outcome {
    if stacks::is_stopped(state, service) {
        return Outcome::Pending(
            Exposure::STOPPED,
            "its service is stopped, so its ports are free".to_owned(),
        );
    }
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
        return Outcome::Pending(Exposure::PORT_TAKEN, message);
    }
    for port in &service.spec.ports {
        let number = u16::try_from(port.port).unwrap_or_default();
        let holder = state.holder(Claim::NodePort(port.protocol, number));
        if let Some(holder) = holder.filter(|holder| **holder != key) {
            let protocol = if port.protocol == Protocol::Udp {
                "UDP port"
            } else {
                "port"
            };
            let message = format!(
                "{protocol} {number} of the nodes belongs to Service {holder}: choose another port, or add an AddressPool"
            );
            return Outcome::Pending(Exposure::PORT_TAKEN, message);
        }
    }
    if let Some(message) = proxy_ports::conflict(state, service) {
        return Outcome::Pending(Exposure::PORT_TAKEN, message);
    }
    let mut addresses = nodes::addresses(state);
    addresses.retain(|address| service.families().contains(&IpFamily::of(*address)));
    if addresses.is_empty() {
        let message = format!("no node has an address of {:?} yet", service.families()[0]);
        return Outcome::Pending("NoNodes", message);
    }
    let message = "there is no AddressPool with addresses to give: all nodes answer".to_owned();
    Outcome::Reached(Exposure::Nodes, addresses.into_iter().collect(), message)
}
