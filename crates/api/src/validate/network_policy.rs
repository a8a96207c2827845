//! Network policies and egress policies.

use super::{meta, selector};
use crate::{
    Cidr, EgressPolicy, IntOrString, IpBlock, NetworkPolicy, NetworkPolicyPeer, NetworkPolicyPort,
    errors::Errors, names, path::Path,
};

/// Checks a network policy, whose spec is found at `path`.
pub(crate) fn network(policy: &NetworkPolicy, path: &Path<'_>, errors: &mut Errors) {
    let spec = &policy.spec;
    selector::check(&spec.pod_selector, &path.field("podSelector"), errors);
    let ingress = path.field("ingress");
    for (index, rule) in spec.ingress.iter().enumerate() {
        let path = ingress.index(index);
        ports(&rule.ports, &path.field("ports"), errors);
        peers(&rule.from, &path.field("from"), errors);
    }
    let egress = path.field("egress");
    for (index, rule) in spec.egress.iter().enumerate() {
        let path = egress.index(index);
        ports(&rule.ports, &path.field("ports"), errors);
        peers(&rule.to, &path.field("to"), errors);
    }
    meta::at_most(spec.policy_types.len(), 2, &path.field("policyTypes"), errors);
}

/// Checks an egress policy, whose spec is found at `path`.
pub(crate) fn egress(policy: &EgressPolicy, path: &Path<'_>, errors: &mut Errors) {
    let spec = &policy.spec;
    selector::check(&spec.pod_selector, &path.field("podSelector"), errors);
    let list = path.field("egress");
    if spec.egress.is_empty() {
        errors.required(
            &list,
            "is missing; write for example `- names: [api.example.com]`",
        );
    }
    for (index, rule) in spec.egress.iter().enumerate() {
        let path = list.index(index);
        let list = path.field("names");
        if rule.names.is_empty() {
            errors.required(
                &list,
                "is missing; write for example api.example.com or *.example.com",
            );
        }
        for (index, name) in rule.names.iter().enumerate() {
            errors.about(&list.index(index), name, names::host_pattern(name));
        }
        let list = path.field("ports");
        ports(&rule.ports, &list, errors);
        for (index, port) in rule.ports.iter().enumerate() {
            if matches!(port.port, Some(IntOrString::String(_))) {
                let message = "must be a number: hosts outside the cluster have no names for their ports";
                errors.invalid(&list.index(index).field("port"), message);
            }
        }
    }
}

fn ports(ports: &[NetworkPolicyPort], path: &Path<'_>, errors: &mut Errors) {
    for (index, port) in ports.iter().enumerate() {
        let path = path.index(index);
        let number = match &port.port {
            Some(IntOrString::Int(number)) => {
                meta::port(*number, &path.field("port"), errors);
                Some(*number)
            }
            Some(IntOrString::String(name)) => {
                errors.about(&path.field("port"), name, names::port_name(name));
                None
            }
            None => None,
        };
        let Some(last) = port.end_port else { continue };
        let path = path.field("endPort");
        match number {
            None => errors.forbidden(&path, "must be left out unless port is a number"),
            Some(first) if last < first => {
                errors.invalid(&path, format!("{last} is less than port, which is {first}"));
            }
            Some(_) => meta::port(last, &path, errors),
        }
    }
}

fn peers(peers: &[NetworkPolicyPeer], path: &Path<'_>, errors: &mut Errors) {
    for (index, peer) in peers.iter().enumerate() {
        let path = path.index(index);
        let selectors = [
            ("podSelector", &peer.pod_selector),
            ("namespaceSelector", &peer.namespace_selector),
        ];
        let selects = selectors.iter().any(|(_, wanted)| wanted.is_some());
        for (field, wanted) in selectors {
            if let Some(wanted) = wanted {
                selector::check(wanted, &path.field(field), errors);
            }
        }
        match &peer.ip_block {
            Some(_) if selects => errors.forbidden(
                &path.field("ipBlock"),
                "must be left out beside podSelector and namespaceSelector: write it as an entry of its own",
            ),
            Some(found) => block(found, &path.field("ipBlock"), errors),
            None if !selects => errors.required(
                &path,
                "needs podSelector, namespaceSelector or ipBlock; `podSelector: {}` stands for all pods of the namespace",
            ),
            None => {}
        }
    }
}

fn block(block: &IpBlock, path: &Path<'_>, errors: &mut Errors) {
    let whole = block.cidr.parse::<Cidr>();
    match &whole {
        _ if block.cidr.is_empty() => errors.required(&path.field("cidr"), "is missing"),
        Err(error) => errors.invalid(&path.field("cidr"), error.to_string()),
        Ok(_) => {}
    }
    let list = path.field("except");
    for (index, text) in block.except.iter().enumerate() {
        let path = list.index(index);
        match (&whole, text.parse::<Cidr>()) {
            (_, Err(error)) => errors.invalid(&path, error.to_string()),
            (Ok(whole), Ok(part)) if part == *whole || !whole.covers(part) => {
                errors.invalid(
                    &path,
                    format!("`{text}` is not a part of cidr, which is `{whole}`"),
                );
            }
            _ => {}
        }
    }
}
