//! Which address of the pools each Service gets that waits for one.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::IpAddr,
};

use skep_admission::load_balancer::{
    demand::{Demand, Unmet},
    metallb::has_allocated,
    sharing,
};
use skep_api::{
    AddressPool, BackupSchedule, Exposure, IpFamily, Node, ObjectKey, Resource, Service, ServiceType,
};
use skep_state::State;

use super::foreign;

/// Addresses for the Services that wait for one at the same time, though all see the same state. Services that request a certain
/// address come first; otherwise the order is by age, then by name.
#[derive(Debug, Default)]
pub(crate) struct FreeAddresses(BTreeMap<(ObjectKey, IpFamily), Assignment>);

/// An address, and the name of its pool.
pub(super) type Assignment = Result<(IpAddr, String), Unmet>;

/// The holders of addresses while they are handed out.
struct Ledger<'a> {
    state: &'a State,
    holders: BTreeMap<IpAddr, Vec<&'a Service>>,
    nodes: BTreeSet<IpAddr>,
    /// The addresses that other load balancers have given to Services.
    foreign: BTreeMap<IpAddr, &'a Service>,
    /// By pool, the addresses that the search for a free one has not passed yet.
    unseen: BTreeMap<(&'a str, IpFamily), Box<dyn Iterator<Item = IpAddr> + 'a>>,
}

impl FreeAddresses {
    pub(super) fn of(state: &State) -> Self {
        let services = state
            .list::<Service>(None)
            .filter(|service| is_ours(state, service));
        let demands = services.flat_map(|service| {
            let all = Demand::all(state, service).into_iter();
            all.filter_map(move |(family, demand)| Some((service, family, demand.ok()?)))
        });
        let mut demands: Vec<_> = demands.collect();
        demands.sort_by_key(|(service, _, demand)| {
            (
                matches!(demand, Demand::Pools(_)),
                !service
                    .metadata
                    .annotations
                    .contains_key(BackupSchedule::ADDRESSES),
                service.metadata.creation_timestamp,
            )
        });
        let mut ledger = Ledger::of(state);
        let assign = |(service, family, demand)| {
            Some((
                (Service::key(service), family),
                ledger.assign(service, family, demand)?,
            ))
        };
        Self(demands.into_iter().filter_map(assign).collect())
    }

    /// `None` for a Service that does not wait for an address of a pool.
    pub(super) fn get(&self, service: ObjectKey, family: IpFamily) -> Option<&Assignment> {
        self.0.get(&(service, family))
    }
}

impl<'a> Ledger<'a> {
    fn of(state: &'a State) -> Self {
        let nodes = state.list::<Node>(None).flat_map(|node| &node.status.addresses);
        let mut ledger = Self {
            state,
            holders: BTreeMap::new(),
            nodes: nodes.filter_map(|one| one.address.parse().ok()).collect(),
            foreign: BTreeMap::new(),
            unseen: BTreeMap::new(),
        };
        for service in state
            .list::<Service>(None)
            .filter(|service| service.spec.r#type == ServiceType::LoadBalancer)
        {
            let listed = service.status.load_balancer.ingress.iter();
            for address in listed.filter_map(|one| one.ip.parse().ok()) {
                if service.exposure() == Some(Exposure::Pool) {
                    ledger.holders.entry(address).or_default().push(service);
                } else if !is_ours(state, service) || has_allocated(service) {
                    ledger.foreign.insert(address, service);
                }
            }
        }
        ledger
    }

    fn assign(&mut self, service: &'a Service, family: IpFamily, demand: Demand<'a>) -> Option<Assignment> {
        let found = match demand {
            Demand::Kept(..) | Demand::Nodes => return None,
            Demand::Address(address, pool) => match self.obstacle(service, address) {
                Some(message) => Err(Unmet::new("AddressTaken", message)),
                None => Ok((address, pool)),
            },
            Demand::Pools(pools) => self
                .restored(service, family, &pools)
                .or_else(|| self.shared(service, family, &pools))
                .or_else(|| {
                    pools
                        .iter()
                        .find_map(|pool| Some((self.next_free(pool, family)?, *pool)))
                })
                .ok_or_else(|| exhausted(&pools)),
        };
        Some(found.map(|(address, pool)| {
            self.holders.entry(address).or_default().push(service);
            (address, pool.metadata.name.clone())
        }))
    }

    /// The address that the Service had in a backup, if one of the pools has it, and no other namespace.
    fn restored(
        &self,
        service: &Service,
        family: IpFamily,
        pools: &[&'a AddressPool],
    ) -> Option<(IpAddr, &'a AddressPool)> {
        let listed = service.metadata.annotations.get(BackupSchedule::ADDRESSES)?;
        let address = listed
            .split(',')
            .filter_map(|text| text.parse().ok())
            .find(|address| family.has(*address))?;
        let pool = pools.iter().find(|pool| pool.spec.contains(address))?;
        let is_foreign = sharing::is_foreign(service, &self.others(service, address));
        (!is_foreign && self.obstacle(service, address).is_none()).then_some((address, *pool))
    }

    fn obstacle(&self, service: &Service, address: IpAddr) -> Option<String> {
        if self.nodes.contains(&address) {
            return Some(format!("{address} is the address of a node: ask for another one"));
        }
        if let Some(holder) = self.foreign.get(&address) {
            let holder = holder.key();
            return Some(format!(
                "another load balancer has given {address} to Service {holder}: ask for another address"
            ));
        }
        sharing::obstacle(self.state, service, address, &self.others(service, address))
    }

    fn others(&self, service: &Service, address: IpAddr) -> Vec<&'a Service> {
        let holders = self.holders.get(&address).into_iter().flatten().copied();
        holders.filter(|holder| holder.key() != service.key()).collect()
    }

    /// An address of the Service's own namespace that it can share.
    fn shared(
        &self,
        service: &Service,
        family: IpFamily,
        pools: &[&'a AddressPool],
    ) -> Option<(IpAddr, &'a AddressPool)> {
        service.sharing_key()?;
        let mut fitting = self.holders.keys().copied().filter(|address| {
            family.has(*address)
                && !sharing::is_foreign(service, &self.others(service, *address))
                && self.obstacle(service, *address).is_none()
        });
        fitting.find_map(|address| Some((address, *pools.iter().find(|pool| pool.spec.contains(address))?)))
    }

    fn next_free(&mut self, pool: &'a AddressPool, family: IpFamily) -> Option<IpAddr> {
        let unseen = self.unseen.entry((&pool.metadata.name, family));
        let unseen = unseen
            .or_insert_with(|| Box::new(pool.spec.ranges_of(family).flat_map(|range| range.addresses())));
        unseen.find(|address| {
            !self.holders.contains_key(address)
                && !self.nodes.contains(address)
                && !self.foreign.contains_key(address)
        })
    }
}

fn is_ours(state: &State, service: &Service) -> bool {
    service.may_have_own_balancer()
        && !service.metadata.is_deleting()
        && foreign::of_service(state, service).is_none()
}

fn exhausted(pools: &[&AddressPool]) -> Unmet {
    let names: Vec<&str> = pools.iter().map(|pool| pool.metadata.name.as_str()).collect();
    let message = format!(
        "all addresses of AddressPool {} are taken: add some, or delete Services of type LoadBalancer",
        names.join(", ")
    );
    Unmet::new("NoFreeAddress", message)
}
