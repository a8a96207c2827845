//! The rules for packets between nodes: only the cluster's nodes may send it VXLAN, and nobody while encryption is enforced.

use skep_api::{
    Cidr, IpFamily, Node, ObjectKey,
    tunnels::{Tunnels, VXLAN_PORT, is_awaited, public_address},
};

use super::{
    Planner,
    base::{SRCNAT, rule, verdict, within},
    part::Part,
    peers::address,
    stack::Stack,
};
use crate::{
    facts::Facts,
    links::INTERFACE_PREFIX,
    rules::{ChainType, Field, Hook, HookPoint, Rule, SetKind, Step, Test, Value, Verdict},
};

/// The addresses from which nodes send.
const NODES: &str = "nodes";
/// Decides on VXLAN packets with the cluster's network identifier.
const FROM_VXLAN: &str = "from-vxlan";
const UDP: u8 = 17;
const FILTER: (ChainType, i32) = (ChainType::Filter, 0);

/// The VXLAN identifier and IP family of the tunnels between nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Underlay {
    /// The network identifier of the cluster's VXLAN packets.
    pub vxlan_id: u32,
    /// That of the node's address.
    pub family: IpFamily,
}

/// The rules that guard VXLAN, for the table of the underlay's family.
pub(super) fn guard(planner: &Planner, underlay: Underlay) -> Part {
    let mut part = Part::default();
    check_vxlan(&mut part, underlay.vxlan_id);
    if planner.encryption().is_enforced() {
        part.chain(FROM_VXLAN.into(), vec![refuse([])]);
    } else {
        accept_nodes(&mut part, &planner.facts, underlay.family, planner.settings.pods);
    }
    part
}

/// The rules for the packets of one family that travel between nodes.
pub(super) fn part(planner: &Planner, stack: Stack, underlay: Underlay) -> Part {
    let facts = &planner.facts;
    let encryption = planner.encryption();
    let mut part = Part::default();
    if encryption.is_enforced() {
        refuse_plain_text(&mut part, stack.pods);
    }
    let own = facts.get::<Node>(&ObjectKey::cluster(&planner.node));
    let is_direct = stack.family() == underlay.family
        && planner.settings.direct_routes
        && encryption.generations().is_empty();
    if let Some(own) = own.filter(|_| !is_direct) {
        translate_source(&mut part, stack.pods, &stack.blocks_of(own));
    }
    part
}

/// Selects the cluster's VXLAN packets; those of other networks at the same port are left alone.
///
/// They are checked after destination NAT, which may lead to the port. Forwarded ones are checked too: masquerading would give
/// them the address of this node.
fn check_vxlan(part: &mut Part, id: u32) {
    let own = rule([
        Step::Test(Field::Protocol, Test::Is(Value::Protocol(UDP))),
        Step::Test(Field::Port, Test::Is(Value::Port(VXLAN_PORT))),
        Step::Vxlan(id),
        verdict(Verdict::Goto(FROM_VXLAN.into())),
    ]);
    base(part, "vxlan-input", HookPoint::Input, FILTER, vec![own.clone()]);
    base(part, "vxlan-forward", HookPoint::Forward, FILTER, vec![own]);
}

/// While an agent of an earlier release may send from any address of its machine, only pods are refused.
fn accept_nodes(part: &mut Part, facts: &Facts, family: IpFamily, pods: Cidr) {
    let kind = SetKind {
        key: vec![Field::Source],
        data: None,
        timeout: None,
    };
    part.sets.insert(NODES.into(), kind);
    let nodes = || facts.list::<Node>(None).map(|(_, node)| node);
    let sources = nodes().flat_map(|node| [address(node), public_address(node)]);
    for source in sources.flatten().filter(|source| family.has(*source)) {
        part.element(NODES, vec![Value::Address(source)], None);
    }
    let from_node = rule([within(&[Field::Source], NODES), verdict(Verdict::Accept)]);
    let is_current = |node| Tunnels::of(node).is_some() || !is_awaited(node);
    let from_others = if family == IpFamily::IPv6 || nodes().all(is_current) {
        refuse([])
    } else {
        refuse([Step::Test(Field::Source, Test::Within(pods))])
    };
    part.chain(FROM_VXLAN.into(), vec![from_node, from_others]);
}

/// Packets from pods arrive, and packets to pods leave, only by skep's interfaces and loopback. Those to a node without a route
/// would otherwise take the default route.
fn refuse_plain_text(part: &mut Part, pods: Cidr) {
    for (name, at, interface, pod) in [
        (
            "plain-input",
            HookPoint::Prerouting,
            Field::InInterface,
            Field::Source,
        ),
        (
            "plain-output",
            HookPoint::Postrouting,
            Field::OutInterface,
            Field::Destination,
        ),
    ] {
        let accept = |field, test| rule([Step::Test(field, test), verdict(Verdict::Accept)]);
        let rules = vec![
            accept(interface, Test::Prefix(INTERFACE_PREFIX)),
            accept(interface, Test::Is(Value::Interface("lo".into()))),
            refuse([Step::Test(pod, Test::Within(pods))]),
        ];
        base(part, name, at, FILTER, rules);
    }
}

/// Gives connections from outside to the pods of other nodes the first address of this node's block, before they are masqueraded:
/// the kernel ends a masqueraded connection when its route moves to another interface.
fn translate_source(part: &mut Part, pods: Cidr, blocks: &[Cidr]) {
    let Some(first) = blocks.first() else { return };
    let mut to_other_node = vec![
        Step::Redirected,
        Step::Test(Field::Source, Test::Outside(pods)),
        Step::Test(Field::Destination, Test::Within(pods)),
    ];
    let outside = |block: &Cidr| Step::Test(Field::Destination, Test::Outside(*block));
    to_other_node.extend(blocks.iter().map(outside));
    to_other_node.push(Step::Source(first.address));
    let order = (ChainType::Nat, SRCNAT - 1);
    base(
        part,
        "to-tunnel",
        HookPoint::Postrouting,
        order,
        vec![Rule(to_other_node)],
    );
}

fn refuse<const N: usize>(matches: [Step; N]) -> Rule {
    let steps = matches.into_iter().chain([Step::Count, verdict(Verdict::Drop)]);
    Rule(steps.collect())
}

fn base(part: &mut Part, name: &str, at: HookPoint, (r#type, priority): (ChainType, i32), rules: Vec<Rule>) {
    let hook = Hook { r#type, at, priority };
    part.chains.insert(name.into(), (Some(hook), rules));
}
