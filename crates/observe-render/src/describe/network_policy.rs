//! Network policies and egress policies, in words.

use skep_api::{
    EgressPolicy, IntOrString, LabelSelector, NetworkPolicy, NetworkPolicyPeer, NetworkPolicyPort,
    ObjectMeta, Pod, PolicyType,
};
use skep_state::State;

use super::{labels, names, page::Page};
use crate::{age::date, cells};

/// As many pods as are named.
const PODS_MAX: usize = 10;

pub(super) fn network(page: &mut Page, state: &State, policy: &NetworkPolicy) {
    let meta = &policy.metadata;
    let spec = &policy.spec;
    head(page, state, meta, &spec.pod_selector);
    let ingress = spec.ingress.iter().map(|rule| (&rule.ports, &rule.from));
    let egress = spec.egress.iter().map(|rule| (&rule.ports, &rule.to));
    direction(
        page,
        spec.restricts(PolicyType::Ingress),
        &INGRESS,
        ingress.collect(),
    );
    direction(
        page,
        spec.restricts(PolicyType::Egress),
        &EGRESS,
        egress.collect(),
    );
    let types = spec.policy_types.iter().map(|one| format!("{one:?}"));
    page.text(
        1,
        &format!("Policy Types: {}", types.collect::<Vec<_>>().join(", ")),
    );
}

pub(super) fn egress(page: &mut Page, state: &State, policy: &EgressPolicy) {
    let meta = &policy.metadata;
    let spec = &policy.spec;
    head(page, state, meta, &spec.pod_selector);
    page.text(1, "Allowing egress traffic:");
    for (index, rule) in spec.egress.iter().enumerate() {
        if index > 0 {
            page.text(2, "----------");
        }
        ports(page, &rule.ports);
        page.text(2, "To:");
        for name in &rule.names {
            page.text(3, &format!("Host: {name}"));
        }
    }
}

fn head(page: &mut Page, state: &State, meta: &ObjectMeta, selector: &LabelSelector) {
    names(page, meta);
    page.field(0, "Created on", date(meta.creation_timestamp));
    labels(page, 0, meta);
    page.heading(0, "Spec");
    let selected = match selector.is_empty() {
        true => "<none> (all pods of the namespace)".to_owned(),
        false => selector.to_string(),
    };
    page.text(1, &format!("PodSelector:     {selected}"));
    let pods = state
        .list::<Pod>(Some(meta.namespace.as_str()))
        .filter(|pod| !pod.is_terminal() && selector.matches(&pod.metadata.labels));
    let pods: Vec<&str> = pods.map(|pod| pod.metadata.name.as_str()).collect();
    let shown = pods[..pods.len().min(PODS_MAX)].join(", ");
    let more = match pods.len().saturating_sub(PODS_MAX) {
        0 => String::new(),
        more => format!(" and {more} more"),
    };
    page.text(1, &format!("Pods:            {}{more}", cells::or_none(shown)));
}

/// The words for a direction.
struct DirectionLabels {
    name: &'static str,
    peer: &'static str,
    other_end: &'static str,
}

const INGRESS: DirectionLabels = DirectionLabels {
    name: "ingress",
    peer: "From",
    other_end: "source",
};

const EGRESS: DirectionLabels = DirectionLabels {
    name: "egress",
    peer: "To",
    other_end: "destination",
};

type Rule<'a> = (&'a Vec<NetworkPolicyPort>, &'a Vec<NetworkPolicyPeer>);

fn direction(page: &mut Page, restricts: bool, words: &DirectionLabels, rules: Vec<Rule<'_>>) {
    let DirectionLabels {
        name,
        peer,
        other_end,
    } = words;
    if !restricts {
        return page.text(1, &format!("Not affecting {name} traffic"));
    }
    page.text(1, &format!("Allowing {name} traffic:"));
    if rules.is_empty() {
        page.text(
            2,
            &format!("<none> (Selected pods are isolated for {name} connectivity)"),
        );
    }
    for (index, (allowed, peers)) in rules.into_iter().enumerate() {
        if index > 0 {
            page.text(2, "----------");
        }
        ports(page, allowed);
        if peers.is_empty() {
            page.text(
                2,
                &format!("{peer}: <any> (traffic not restricted by {other_end})"),
            );
        }
        for one in peers {
            page.text(2, &format!("{peer}:"));
            self::peer(page, one);
        }
    }
}

fn ports(page: &mut Page, ports: &[NetworkPolicyPort]) {
    if ports.is_empty() {
        page.text(2, "To Port: <any> (traffic allowed to all ports)");
    }
    for port in ports {
        let first = port
            .port
            .as_ref()
            .map_or("<any>".to_owned(), IntOrString::to_string);
        let last = port.end_port.map_or(String::new(), |last| format!("-{last}"));
        let protocol = port.protocol.unwrap_or_default();
        page.text(2, &format!("To Port: {first}{last}/{protocol}"));
    }
}

fn peer(page: &mut Page, peer: &NetworkPolicyPeer) {
    let selector = |selector: &LabelSelector, all: &str| match selector.is_empty() {
        true => format!("<none> ({all})"),
        false => selector.to_string(),
    };
    if let Some(namespaces) = &peer.namespace_selector {
        let text = selector(namespaces, "all namespaces");
        page.text(3, &format!("NamespaceSelector: {text}"));
    }
    if let Some(pods) = &peer.pod_selector {
        let text = selector(pods, "all pods");
        page.text(3, &format!("PodSelector: {text}"));
    }
    if let Some(block) = &peer.ip_block {
        page.text(3, "IPBlock:");
        page.text(4, &format!("CIDR: {}", block.cidr));
        page.text(4, &format!("Except: {}", block.except.join(", ")));
    }
}
