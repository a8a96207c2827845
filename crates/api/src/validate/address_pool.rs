//! Address pools.

use super::selector;
use crate::{AddressPool, AddressRange, ServiceAllocation, errors::Errors, names, path::Path};

/// A pool has at most as many addresses of IPv4 as a block /16.
const ADDRESSES_MAX: u128 = 1 << 16;

/// Checks a pool, whose spec is found at `path`.
pub(crate) fn check(pool: &AddressPool, path: &Path<'_>, errors: &mut Errors) {
    let list = path.field("addresses");
    if pool.spec.addresses.is_empty() {
        errors.required(&list, "is missing; write for example 192.168.1.200-192.168.1.220");
    }
    let mut ranges: Vec<(AddressRange, &str)> = Vec::new();
    for (index, text) in pool.spec.addresses.iter().enumerate() {
        let path = list.index(index);
        let range: AddressRange = match text.parse() {
            Ok(range) => range,
            Err(error) => {
                errors.invalid(&path, format!("`{text}` {error}"));
                continue;
            }
        };
        let overlaps = |other: &AddressRange| other.contains(range.first()) || range.contains(other.first());
        if let Some((_, other)) = ranges.iter().find(|(other, _)| overlaps(other)) {
            errors.invalid(&path, format!("`{text}` has addresses that `{other}` has too"));
        }
        let ends = [range.first(), range.last()].map(|address| names::unicast_ip(&address.to_string()));
        errors.about(&path, text, ends.into_iter().flatten().next());
        ranges.push((range, text));
    }
    let total: u128 = ranges
        .iter()
        .filter(|(range, _)| range.first().is_ipv4())
        .map(|(range, _)| range.count())
        .sum();
    if total > ADDRESSES_MAX {
        errors.invalid(
            &list,
            format!("has {total} addresses, {ADDRESSES_MAX} are allowed"),
        );
    }
    if let Some(wanted) = &pool.spec.node_selector {
        selector::check(wanted, &path.field("nodeSelector"), errors);
    }
    if let Some(allocation) = &pool.spec.service_allocation {
        check_allocation(allocation, &path.field("serviceAllocation"), errors);
    }
}

fn check_allocation(allocation: &ServiceAllocation, path: &Path<'_>, errors: &mut Errors) {
    if allocation.priority < 0 {
        errors.invalid(&path.field("priority"), "must not be negative".to_owned());
    }
    for (name, selectors) in [
        ("namespaceSelectors", &allocation.namespace_selectors),
        ("serviceSelectors", &allocation.service_selectors),
    ] {
        for (index, wanted) in selectors.iter().enumerate() {
            selector::check(wanted, &path.field(name).index(index), errors);
        }
    }
}
