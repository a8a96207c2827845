//! How many addresses of each AddressPool are taken.

use skep_api::{AddressPool, AddressPoolStatus, AddressRange, Kind, ObjectKey, Resource, Service};
use skep_state::{Change, State, StateEvent};

use crate::{Context, Controller, Reconciled, pods::versions};

/// Keeps the status of AddressPools.
#[derive(Clone, Copy, Debug)]
pub(crate) struct AddressPoolController;

impl Controller for AddressPoolController {
    fn name(&self) -> &'static str {
        "address-pool-controller"
    }

    fn kind(&self) -> Option<Kind> {
        Some(Kind::AddressPool)
    }

    fn wakes(&self, state: &State, event: &StateEvent) -> Vec<ObjectKey> {
        if let Some((_, after)) = versions::<AddressPool>(event) {
            return after.map(Resource::key).into_iter().collect();
        }
        let moved = versions::<Service>(event).is_some_and(|(before, after)| {
            before.and_then(Service::exposure) != after.and_then(Service::exposure)
                || before.map(|service| &service.status.load_balancer)
                    != after.map(|service| &service.status.load_balancer)
        });
        if moved { self.all(state) } else { Vec::new() }
    }

    fn all(&self, state: &State) -> Vec<ObjectKey> {
        state.list::<AddressPool>(None).map(Resource::key).collect()
    }

    fn reconcile(&self, ctx: &Context<'_>, key: &ObjectKey) -> Reconciled {
        let mut result = Reconciled::default();
        let Some(pool) = ctx.state.get::<AddressPool>(key) else {
            return result;
        };
        let status = usage(ctx.state, pool.spec.ranges());
        if status != pool.status {
            result.changes.push(Change::update_status(AddressPool {
                status,
                ..pool.clone()
            }));
        }
        result
    }
}

/// The taken and the free addresses of these ranges.
pub(super) fn usage(state: &State, ranges: impl Iterator<Item = AddressRange>) -> AddressPoolStatus {
    let mut all = 0_u128;
    let mut assigned = 0;
    for range in ranges {
        all = all.saturating_add(range.count());
        assigned += state.load_balancer_ips(range.first(), range.last());
    }
    let free = all.saturating_sub(assigned as u128);
    AddressPoolStatus {
        assigned: i32::try_from(assigned).unwrap_or(i32::MAX),
        free: i32::try_from(free).unwrap_or(i32::MAX),
    }
}
