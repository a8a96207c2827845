//! The rules for packets between nodes: only the cluster's nodes may send it VXLAN.

use std::net::IpAddr;

use skep_api::{
    Node,
    tunnels::{Tunnels, VXLAN_PORT, is_awaited, public_address},
};

use super::{
    base::{rule, verdict, within},
    part::Part,
    peers::address,
};
use crate::{
    facts::Facts,
    rules::{ChainType, Field, Hook, HookPoint, Rule, SetKind, Step, Test, Value, Verdict},
    settings::Settings,
};

/// The addresses from which nodes send.
const NODES: &str = "nodes";
/// Decides on VXLAN packets with the cluster's network identifier.
const FROM_VXLAN: &str = "from-vxlan";
const UDP: u8 = 17;

/// The rules for the cluster's VXLAN packets; those of other networks at the same port are left alone.
///
/// They are checked after destination NAT, which may lead to the port. Forwarded ones are checked too: masquerading would give
/// them the address of this node.
pub(super) fn part(facts: &Facts, settings: &Settings, vxlan_id: u32) -> Part {
    let mut part = Part::default();
    let kind = SetKind {
        key: vec![Field::Source],
        data: None,
        timeout: None,
    };
    part.sets.insert(NODES.into(), kind);
    let nodes = || facts.list::<Node>(None).map(|(_, node)| node);
    let sources = nodes().flat_map(|node| [address(node), public_address(node).map(IpAddr::V4)]);
    for source in sources.flatten().filter(IpAddr::is_ipv4) {
        part.element(NODES, vec![Value::Address(source)], None);
    }
    let are_sources_known = nodes().all(|node| Tunnels::of(node).is_some() || !is_awaited(node));
    part.chain(FROM_VXLAN.into(), from_vxlan(settings, are_sources_known));
    for (name, at) in [
        ("vxlan-input", HookPoint::Input),
        ("vxlan-forward", HookPoint::Forward),
    ] {
        let hook = Hook {
            r#type: ChainType::Filter,
            at,
            priority: 0,
        };
        let own = rule([
            Step::Test(Field::Protocol, Test::Is(Value::Protocol(UDP))),
            Step::Test(Field::Port, Test::Is(Value::Port(VXLAN_PORT))),
            Step::Vxlan(vxlan_id),
            verdict(Verdict::Goto(FROM_VXLAN.into())),
        ]);
        part.chains.insert(name.into(), (Some(hook), vec![own]));
    }
    part
}

/// While an agent of an earlier release may send from any address of its machine, only pods are refused.
fn from_vxlan(settings: &Settings, are_sources_known: bool) -> Vec<Rule> {
    let from_node = rule([within(&[Field::Source], NODES), verdict(Verdict::Accept)]);
    let mut refuse = rule([Step::Count, verdict(Verdict::Drop)]);
    if !are_sources_known {
        let from_pod = Step::Test(Field::Source, Test::Within(settings.pods));
        refuse.0.insert(0, from_pod);
    }
    vec![from_node, refuse]
}
