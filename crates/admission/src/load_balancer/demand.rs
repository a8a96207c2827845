//! The addresses that a Service of type LoadBalancer may get, from its request and the pools, regardless of other Services.

use std::net::IpAddr;

use skep_api::{
    AddressPool, Exposure, IpFamily, LabelSelector, Namespace, ObjectKey, Service, ServiceAllocation,
    ServiceType,
};
use skep_state::State;

use super::{metallb, request::Request, sharing};

/// The source of a Service's address.
#[derive(Debug)]
pub enum Demand<'a> {
    /// The Service's present address.
    Kept(IpAddr, &'a AddressPool),
    /// The Service requests this address.
    Address(IpAddr, &'a AddressPool),
    /// Any address of these pools, the preferred one first.
    Pools(Vec<&'a AddressPool>),
    /// No pool has addresses for it.
    Nodes,
}

/// Why a Service does not get what it asks for.
#[derive(Clone, Debug)]
pub struct Unmet {
    /// The reason of the condition and the event.
    pub reason: &'static str,
    /// The explanation, with a remedy.
    pub message: String,
}

impl Unmet {
    /// From a reason and its explanation.
    pub fn new(reason: &'static str, message: impl Into<String>) -> Self {
        Self {
            reason,
            message: message.into(),
        }
    }
}

impl<'a> Demand<'a> {
    /// For each family of the Service, the primary one first. The second counts only if the first is served by a pool.
    pub fn all(state: &'a State, service: &Service) -> Vec<(IpFamily, Result<Self, Unmet>)> {
        let families = service.families().iter();
        let mut all = Vec::from_iter(families.map(|&family| (family, Self::of(state, service, family))));
        if matches!(all[0].1, Ok(Self::Nodes) | Err(_)) {
            all.truncate(1);
        }
        all
    }

    /// As [`Self::requested`], but annotations that no pool can meet leave a Service where it is reached now: manifests for MetalLB
    /// run in clusters without its pools, too.
    pub fn of(state: &'a State, service: &Service, family: IpFamily) -> Result<Self, Unmet> {
        Self::requested(state, service, family).or_else(|unmet| {
            match Self::meeting(state, service, family, Request::of_spec(service, family)) {
                Ok(kept @ Self::Kept(..)) => Ok(kept),
                Ok(Self::Nodes | Self::Pools(_)) if service.exposure() == Some(Exposure::Nodes) => {
                    Ok(Self::Nodes)
                }
                _ => Err(unmet),
            }
        })
    }

    /// The demand exactly as the Service states it.
    ///
    /// # Errors
    /// If the request is invalid, or no pool that is open to the Service can meet it.
    pub fn requested(state: &'a State, service: &Service, family: IpFamily) -> Result<Self, Unmet> {
        let request =
            Request::of(service, family).map_err(|message| Unmet::new("InvalidAnnotation", message))?;
        Self::meeting(state, service, family, request)
    }

    fn meeting(
        state: &'a State,
        service: &Service,
        family: IpFamily,
        request: Request<'_>,
    ) -> Result<Self, Unmet> {
        let is_requested = |pool: &&AddressPool| request.pool.is_none_or(|name| name == pool.metadata.name);
        let mut open: Vec<_> = pools(state)
            .filter(is_requested)
            .filter(|pool| is_open_to(state, pool, service))
            .collect();
        let pool_of = |address: IpAddr| {
            open.iter()
                .copied()
                .find(|pool| family.has(address) && pool.spec.contains(address))
        };
        if let Some(address) =
            held(service, family).filter(|held| request.address.is_none_or(|requested| requested == *held))
            && let Some(pool) = pool_of(address)
            && !sharing::has_to_leave(state, service, address)
        {
            return Ok(Self::Kept(address, pool));
        }
        if let Some(name) = request.pool.filter(|_| open.is_empty()) {
            return Err(pools(state)
                .find(is_requested)
                .map_or_else(|| unknown_pool(name), reserved));
        }
        if let Some(address) = request.address {
            let pool = pool_of(address).ok_or_else(|| outside_pools(state, address, request.pool))?;
            return Ok(Self::Address(address, pool));
        }
        open.retain(|pool| pool.spec.ranges_of(family).next().is_some());
        if let Some(name) = request.pool.filter(|_| open.is_empty()) {
            let message = format!(
                "AddressPool {name} has no addresses of {family:?}: add some, or ask for another pool"
            );
            return Err(Unmet::new("NoFreeAddress", message));
        }
        open.retain(|pool| pool.spec.auto_assign || request.pool.is_some());
        open.sort_by_key(|pool| {
            let priority = pool
                .spec
                .service_allocation
                .as_ref()
                .map(|allocation| allocation.priority);
            (priority.is_none(), priority == Some(0), priority)
        });
        Ok(if open.is_empty() {
            Self::Nodes
        } else {
            Self::Pools(open)
        })
    }
}

fn pools(state: &State) -> impl Iterator<Item = &AddressPool> {
    let pools = state.list::<AddressPool>(None);
    pools.filter(|pool| !pool.metadata.is_deleting() && pool.spec.ranges().next().is_some())
}

fn held(service: &Service, family: IpFamily) -> Option<IpAddr> {
    let listed = service.status.load_balancer.ingress.iter();
    let held = listed
        .filter_map(|one| one.ip.parse().ok())
        .find(|address| family.has(*address));
    held.filter(|_| service.exposure() == Some(Exposure::Pool) || metallb::has_allocated(service))
}

fn is_open_to(state: &State, pool: &AddressPool, service: &Service) -> bool {
    let Some(ServiceAllocation {
        namespaces,
        namespace_selectors,
        service_selectors,
        ..
    }) = &pool.spec.service_allocation
    else {
        return true;
    };
    let selects =
        |selectors: &[LabelSelector], labels| selectors.iter().any(|selector| selector.matches(labels));
    let namespace = state.get::<Namespace>(&ObjectKey::cluster(&service.metadata.namespace));
    let has_namespace = namespaces.is_empty() && namespace_selectors.is_empty()
        || namespaces.contains(&service.metadata.namespace)
        || namespace.is_some_and(|namespace| selects(namespace_selectors, &namespace.metadata.labels));
    has_namespace && (service_selectors.is_empty() || selects(service_selectors, &service.metadata.labels))
}

fn unknown_pool(name: &str) -> Unmet {
    let message = format!(
        "there is no AddressPool {}: create it, or ask for another pool",
        name.escape_debug()
    );
    Unmet::new("PoolUnknown", message)
}

fn reserved(pool: &AddressPool) -> Unmet {
    let message = format!(
        "the serviceAllocation of AddressPool {} leaves this Service out",
        pool.metadata.name
    );
    Unmet::new("PoolReserved", message)
}

/// For an address that is in none of the pools which the Service asks for and may use.
fn outside_pools(state: &State, address: IpAddr, requested: Option<&str>) -> Unmet {
    let message = match (pools(state).find(|pool| pool.spec.contains(address)), requested) {
        (_, Some(name)) => format!("{address} is not of AddressPool {name}: ask for another address or pool"),
        (Some(pool), None) => return reserved(pool),
        (None, None) => {
            format!("{address} is of no AddressPool: put it into one, or ask for another address")
        }
    };
    Unmet::new("AddressUnknown", message)
}

/// True if skep serves the ports of a Service at the addresses of all nodes, once they are free.
pub(crate) fn answers_at_nodes(state: &State, service: &Service) -> bool {
    service.may_have_own_balancer()
        && (service.has_own_balancer() || !metallb::is_installed(state))
        && matches!(
            Demand::of(state, service, service.families()[0]),
            Ok(Demand::Nodes)
        )
}

/// The address that a Service asks for, if only Services of other namespaces have it.
pub(crate) fn foreign_address(state: &State, service: &Service) -> Option<IpAddr> {
    let families = service.families().iter();
    let mut requested = families.filter_map(|&family| Request::of(service, family).ok()?.address);
    let is_foreign =
        |address: &IpAddr| sharing::is_foreign(service, &Vec::from_iter(state.services_at(*address)));
    requested
        .find(is_foreign)
        .filter(|_| service.spec.r#type == ServiceType::LoadBalancer)
}
