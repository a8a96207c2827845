//! Defaults of network policies and egress policies.

use crate::{EgressPolicy, NetworkPolicy, PolicyType};

/// Sets the defaults of a network policy.
pub(crate) fn network(policy: &mut NetworkPolicy, warnings: &mut Vec<String>) {
    let spec = &mut policy.spec;
    let ingress = spec.ingress.iter_mut().flat_map(|rule| &mut rule.ports);
    let egress = spec.egress.iter_mut().flat_map(|rule| &mut rule.ports);
    for port in ingress.chain(egress) {
        port.protocol.get_or_insert_default();
    }
    if spec.policy_types.is_empty() {
        let both = [PolicyType::Ingress, PolicyType::Egress];
        spec.policy_types = both
            .into_iter()
            .filter(|direction| spec.restricts(*direction))
            .collect();
    }
    for (field, direction, has_rules) in [
        ("ingress", PolicyType::Ingress, !spec.ingress.is_empty()),
        ("egress", PolicyType::Egress, !spec.egress.is_empty()),
    ] {
        if has_rules && !spec.restricts(direction) {
            warnings.push(format!(
                "spec.{field}: has no effect, as policyTypes does not list {direction:?}"
            ));
        }
    }
}

/// Sets the defaults of an egress policy.
pub(crate) fn egress(policy: &mut EgressPolicy) {
    for port in policy.spec.egress.iter_mut().flat_map(|rule| &mut rule.ports) {
        port.protocol.get_or_insert_default();
    }
}
