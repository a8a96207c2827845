//! Address pools.

use skep_api::{AddressPool, Service};
use skep_state::State;

use super::{labels, names, page::Page};
use crate::{cells, table::outside_addresses};

pub(super) fn pool(page: &mut Page, state: &State, pool: &AddressPool) {
    let (spec, status) = (&pool.spec, &pool.status);
    names(page, &pool.metadata);
    labels(page, 0, &pool.metadata);
    page.list(0, "Addresses", &spec.addresses);
    page.field(0, "Auto Assign", spec.auto_assign.to_string());
    let nodes = spec.node_selector.as_ref();
    page.field(0, "Nodes", nodes.map_or("all".to_owned(), cells::selector));
    page.field(0, "Assigned", status.assigned.to_string());
    page.field(0, "Free", status.free.to_string());
    page.list(0, "Services", services(state, pool));
}

/// `192.168.1.200 default/web`, for each address that a service has.
fn services(state: &State, pool: &AddressPool) -> Vec<String> {
    let mut used = Vec::new();
    for service in state.list::<Service>(None) {
        for address in outside_addresses(&service.status.load_balancer) {
            if address.parse().is_ok_and(|ip| pool.spec.contains(ip)) {
                let meta = &service.metadata;
                used.push(format!("{address} {}/{}", meta.namespace, meta.name));
            }
        }
    }
    used
}
