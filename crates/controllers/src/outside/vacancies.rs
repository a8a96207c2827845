//! Which free address of the pools each Service gets that waits for one.

use std::{collections::BTreeMap, net::IpAddr};

use skep_api::{AddressPool, Exposure, ObjectKey, Resource, Service, ServiceType};
use skep_state::{Claim, State};

use super::{foreign, nodes};

/// Addresses for the Services that wait for one at the same time, though all look at the same state: the first free one for the
/// first of them by name, and so on.
#[derive(Debug, Default)]
pub(crate) struct Vacancies(BTreeMap<ObjectKey, IpAddr>);

impl Vacancies {
    pub(super) fn of(state: &State) -> Self {
        let services = state.list::<Service>(None);
        let waiting = services.filter(|service| waits(service) && kept(state, service).is_none());
        let waiting = waiting.map(Resource::key);
        let pools = state
            .list::<AddressPool>(None)
            .filter(|pool| gives_by_itself(pool));
        let addresses = pools.flat_map(|pool| pool.spec.ranges().collect::<Vec<_>>());
        let addresses = addresses.flat_map(|range| range.addresses());
        let free = addresses.filter(|address| is_free(state, *address));
        Self(waiting.zip(free).collect())
    }

    pub(super) fn address_for(&self, service: &ObjectKey) -> Option<IpAddr> {
        self.0.get(service).copied()
    }
}

/// True for a pool whose addresses Services get that ask for none.
pub(super) fn gives_by_itself(pool: &AddressPool) -> bool {
    pool.spec.auto_assign && !pool.metadata.is_deleting() && pool.spec.ranges().next().is_some()
}

/// True where neither a Service nor a node has the address.
pub(super) fn is_free(state: &State, address: IpAddr) -> bool {
    state.holder(Claim::LoadBalancerIp(address)).is_none() && !nodes::has_address(state, &address.to_string())
}

fn waits(service: &Service) -> bool {
    service.spec.r#type == ServiceType::LoadBalancer
        && service.spec.load_balancer_class.is_none()
        && service.spec.load_balancer_ip.is_empty()
        && !service.metadata.is_deleting()
        && foreign::of_service(service).is_none()
}

/// The address that a Service has and may keep, with its pool.
pub(super) fn kept<'a>(state: &'a State, service: &Service) -> Option<(IpAddr, &'a AddressPool)> {
    if service.exposure() != Some(Exposure::Pool) {
        return None;
    }
    let present = &service.status.load_balancer.ingress.first()?.ip;
    let asked = &service.spec.load_balancer_ip;
    let address = present
        .parse()
        .ok()
        .filter(|_| asked.is_empty() || asked == present)?;
    Some((address, pool_of(state, address)?))
}

/// The pool that an address belongs to.
pub(super) fn pool_of(state: &State, address: IpAddr) -> Option<&AddressPool> {
    let mut pools = state.list::<AddressPool>(None);
    pools.find(|pool| !pool.metadata.is_deleting() && pool.spec.contains(address))
}
