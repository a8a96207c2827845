//! Who may join the Services at an address, and who leaves when they no longer fit together.

use std::net::IpAddr;

use skep_api::{ADDRESS_SHARING_SINCE, Condition, Exposure, Resource, Service, TrafficPolicy};
use skep_state::State;

use crate::grants::{Grants, Setting};

/// Why the Service cannot join the holders of an address.
///
/// Anybody can write a sharing key, so the address of another namespace takes a grant too. Admission cannot see to that alone: the
/// other namespace may get the address after the write.
pub fn obstacle(state: &State, service: &Service, address: IpAddr, holders: &[&Service]) -> Option<String> {
    let first = holders.first()?;
    let belongs = |holder: &Service| format!("{address} belongs to Service {}", holder.key());
    if service.sharing_key().is_none() {
        return Some(format!("{}: ask for another address", belongs(first)));
    }
    if state.format() < ADDRESS_SHARING_SINCE {
        return Some(format!(
            "{}: sharing it needs all servers at format {ADDRESS_SHARING_SINCE}",
            belongs(first)
        ));
    }
    let namespace = &service.metadata.namespace;
    if is_foreign(service, holders)
        && !Grants::of(state, namespace).allows(Setting::Addresses, &address.to_string())
    {
        return Some(format!(
            "{}: to share it, an administrator lists it in the annotation {} of namespace {namespace}",
            belongs(first),
            Setting::Addresses.annotation()
        ));
    }
    holders.iter().find_map(|holder| {
        let conflict = service.sharing_conflict(holder)?;
        Some(format!("{}, and cannot be shared: {conflict}", belongs(holder)))
    })
}

/// True if the address has holders, and none in the Service's namespace.
pub fn is_foreign(service: &Service, holders: &[&Service]) -> bool {
    let is_neighbour = |holder: &&Service| holder.metadata.namespace == service.metadata.namespace;
    !holders.is_empty() && !holders.iter().any(is_neighbour)
}

/// True if the Service has to give up the address that it shares. Of two that conflict, the one that was edited leaves, so that
/// nobody can push another Service off its address; if both were, the younger one.
pub fn has_to_leave(state: &State, service: &Service, address: IpAddr) -> bool {
    let order = |one: &Service| (is_edited(one), one.metadata.creation_timestamp, one.key());
    let mut holders = state.services_at(address);
    holders.any(|holder| order(holder) < order(service) && service.sharing_conflict(holder).is_some())
}

/// The message of the condition [`Exposure::SHAREABLE`]: every input of a sharing conflict, except for the ports.
pub fn terms(service: &Service) -> Option<String> {
    let key = service.sharing_key()?;
    let is_local = service.spec.external_traffic_policy == Some(TrafficPolicy::Local);
    let policy = if is_local { "Local" } else { "Cluster" };
    let selector = &service.spec.selector;
    Some(format!(
        "key {key:?}, externalTrafficPolicy {policy}, selector {selector:?}"
    ))
}

fn is_edited(service: &Service) -> bool {
    let recorded = Condition::find(&service.status.conditions, Exposure::SHAREABLE);
    recorded.map(|condition| &condition.message) != terms(service).as_ref()
}
