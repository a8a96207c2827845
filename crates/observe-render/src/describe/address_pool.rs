//! Address pools.

use skep_api::{AddressPool, LabelSelector, Service, ServiceAllocation};
use skep_state::State;

use super::{labels, names, page::Page};
use crate::{cells, table::outside_addresses};

pub(super) fn pool(page: &mut Page, state: &State, pool: &AddressPool) {
    let spec = &pool.spec;
    let status = &pool.status;
    names(page, &pool.metadata);
    labels(page, 0, &pool.metadata);
    page.list(0, "Addresses", &spec.addresses);
    page.field(0, "Auto Assign", spec.auto_assign.to_string());
    let nodes = spec.node_selector.as_ref();
    page.field(0, "Nodes", nodes.map_or("all".to_owned(), cells::selector));
    if let Some(allocation) = &spec.service_allocation {
        reservation(page, allocation);
    }
    page.field(0, "Assigned", status.assigned.to_string());
    page.field(0, "Free", status.free.to_string());
    page.list(0, "Services", services(state, pool));
}

fn reservation(page: &mut Page, allocation: &ServiceAllocation) {
    let selectors = |all: &[LabelSelector]| all.iter().map(cells::selector).collect::<Vec<_>>().join(" or ");
    page.heading(0, "Service Allocation");
    page.field(1, "Priority", allocation.priority.to_string());
    page.field_if(1, "Namespaces", allocation.namespaces.join(", "));
    page.field_if(
        1,
        "Namespace Selectors",
        selectors(&allocation.namespace_selectors),
    );
    page.field_if(1, "Service Selectors", selectors(&allocation.service_selectors));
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
