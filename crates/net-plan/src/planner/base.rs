//! The permanent chains, sets and maps.

use std::net::Ipv6Addr;

use skep_api::{Cidr, IpFamily};

use super::{part::Part, stack::Stack};
use crate::{
    links::INTERFACE_PREFIX,
    rules::{
        ChainType,
        ConnectionState::{Established, Invalid, Related},
        DataKind, Field, Hook, HookPoint, Name, Rule, SetKind, Step, Test, Value, Verdict,
    },
};

/// The frontends of services, by address, protocol and port.
pub(super) const SERVICES: &str = "services";
/// The cluster IPs that lead to all ports of their endpoints.
pub(super) const ALL_PORTS: &str = "all-ports";
/// Node ports, by protocol and port.
pub(super) const NODE_PORTS: &str = "node-ports";
/// The endpoints of services, numbered for each frontend.
pub(super) const ENDPOINTS: &str = "endpoints";
/// The same for node ports.
pub(super) const NODE_ENDPOINTS: &str = "node-endpoints";
/// Host ports of pods, by protocol and port.
pub(super) const HOST_PORTS: &str = "host-ports";
/// Host ports of pods that are open at one address only.
pub(super) const HOST_ADDRESSES: &str = "host-addresses";
/// The addresses that belong to services only.
pub(super) const VIRTUAL_IPS: &str = "virtual-ips";
/// The addresses of endpoints outside the pod CIDR.
pub(super) const OUTER_ENDPOINTS: &str = "outer-endpoints";
/// The node's pods by interface and address.
pub(super) const PODS: &str = "pods";
/// The interfaces of the node's pods.
pub(super) const INTERFACES: &str = "interfaces";
/// Each pod's address as source and destination, for hairpin connections.
pub(super) const SELVES: &str = "selves";
/// The node's pods whose outgoing connections are restricted.
pub(super) const EGRESS: &str = "restricted-egress";
/// The node's pods whose incoming connections are restricted.
pub(super) const INGRESS: &str = "restricted-ingress";
/// Rejects connections.
pub(super) const REFUSE: &str = "refuse";

const DISPATCH_ALL: &str = "dispatch-all";
const DISPATCH: &str = "dispatch";
const DISPATCH_NODE: &str = "dispatch-node";
const FROM_POD: &str = "from-pod";

pub(super) const TCP: u8 = 6;

/// The priorities of nftables' named hooks, and one after the filters of other programs.
const RAW: i32 = -300;
const DSTNAT: i32 = -100;
pub(super) const SRCNAT: i32 = 100;
const LATE: i32 = 10;

/// The permanent chains, sets and maps.
pub(super) fn part(stack: Stack) -> Part {
    let mut part = Part::default();
    sets(&mut part);
    let mut base = |name: &str, r#type, at, priority, rules: Vec<Rule>| {
        let hook = Hook { r#type, at, priority };
        part.chains.insert(name.into(), (Some(hook), rules));
    };
    let filter = ChainType::Filter;
    let nat = ChainType::Nat;
    base("guard", filter, HookPoint::Prerouting, RAW, guard());
    base("prerouting", nat, HookPoint::Prerouting, DSTNAT, arrivals());
    base(
        "output",
        nat,
        HookPoint::Output,
        DSTNAT,
        vec![rule([jump(DISPATCH)])],
    );
    base(
        "postrouting",
        nat,
        HookPoint::Postrouting,
        SRCNAT,
        masquerade(stack.pods),
    );
    base("egress", filter, HookPoint::Forward, LATE, egress(stack.pods));
    base(
        "egress-to-node",
        filter,
        HookPoint::Input,
        LATE,
        restricted(Field::Source, EGRESS),
    );
    base(
        "ingress",
        filter,
        HookPoint::Forward,
        LATE + 1,
        restricted(Field::Destination, INGRESS),
    );
    part.chain(FROM_POD.into(), from_pod());
    part.chain(DISPATCH_ALL.into(), all(stack.services));
    part.chain(DISPATCH.into(), services());
    part.chain(DISPATCH_NODE.into(), node_ports(stack.family()));
    part.chain(REFUSE.into(), refuse());
    part
}

fn sets(part: &mut Part) {
    use Field::{Destination, InInterface, Port, Protocol, Random, Source};
    let verdict = Some(DataKind::Verdict);
    let target = Some(DataKind::Target);
    for (name, key, data) in [
        (SERVICES, vec![Destination, Protocol, Port], verdict),
        (ALL_PORTS, vec![Destination], verdict),
        (NODE_PORTS, vec![Protocol, Port], verdict),
        (ENDPOINTS, vec![Destination, Protocol, Port, Random(1)], target),
        (NODE_ENDPOINTS, vec![Protocol, Port, Random(1)], target),
        (HOST_PORTS, vec![Protocol, Port], target),
        (HOST_ADDRESSES, vec![Destination, Protocol, Port], target),
        (VIRTUAL_IPS, vec![Destination], None),
        (OUTER_ENDPOINTS, vec![Destination], None),
        (PODS, vec![InInterface, Source], None),
        (INTERFACES, vec![InInterface], None),
        (SELVES, vec![Source, Destination], None),
        (EGRESS, vec![Source], verdict),
        (INGRESS, vec![Destination], verdict),
    ] {
        let timeout = None;
        part.sets.insert(name.into(), SetKind { key, data, timeout });
    }
}

/// Drops packets with a forged source address, before connection tracking sees them.
fn guard() -> Vec<Rule> {
    vec![from_own_pods(FROM_POD)]
}

fn from_own_pods(chain: &str) -> Rule {
    let known = within(&[Field::InInterface], INTERFACES);
    rule([from_any_pod(), known, verdict(Verdict::Goto(chain.into()))])
}

/// Also of other clusters that have a node on this machine.
fn from_any_pod() -> Step {
    Step::Test(Field::InInterface, Test::Prefix(INTERFACE_PREFIX))
}

fn from_pod() -> Vec<Rule> {
    let own = within(&[Field::InInterface, Field::Source], PODS);
    vec![
        rule([own, verdict(Verdict::Accept)]),
        rule([verdict(Verdict::Drop)]),
    ]
}

/// Packets from the pods of another cluster on this machine are left to its own table.
fn arrivals() -> Vec<Rule> {
    vec![
        from_own_pods(DISPATCH_ALL),
        rule([from_any_pod(), verdict(Verdict::Accept)]),
        rule([verdict(Verdict::Goto(DISPATCH.into()))]),
    ]
}

/// Packets from pods to an unassigned cluster IP are dropped, not rejected: its service may not have arrived here yet, and the
/// client tries again. The node's own address may be in the service CIDR.
fn all(services: Cidr) -> Vec<Rule> {
    let to_virtual = Step::Test(Field::Destination, Test::Within(services));
    vec![
        rule([jump(DISPATCH)]),
        rule([Step::ToNode, verdict(Verdict::Accept)]),
        rule([to_virtual, verdict(Verdict::Drop)]),
    ]
}

/// Sends connections to the endpoints of services, and rejects those to other ports of their addresses.
fn services() -> Vec<Rule> {
    let to_service = verdicts(&[Field::Destination, Field::Protocol, Field::Port], SERVICES);
    let to_virtual = within(&[Field::Destination], VIRTUAL_IPS);
    vec![
        rule([to_service]),
        rule([Step::ToNode, verdict(Verdict::Goto(DISPATCH_NODE.into()))]),
        rule([verdicts(&[Field::Destination], ALL_PORTS)]),
        rule([to_virtual, verdict(Verdict::Goto(REFUSE.into()))]),
    ]
}

/// Host ports and node ports, except on loopback addresses, from which the kernel does not route.
fn node_ports(family: IpFamily) -> Vec<Rule> {
    use Field::{Destination, Port, Protocol};
    let outside = || Step::Test(Destination, Test::Outside(loopback(family)));
    let redirect = |key: &[Field], map: &str| {
        Step::Redirect(crate::rules::Target::Mapped {
            key: key.to_vec(),
            map: map.into(),
        })
    };
    vec![
        rule([
            outside(),
            redirect(&[Destination, Protocol, Port], HOST_ADDRESSES),
        ]),
        rule([outside(), redirect(&[Protocol, Port], HOST_PORTS)]),
        rule([outside(), verdicts(&[Protocol, Port], NODE_PORTS)]),
    ]
}

fn refuse() -> Vec<Rule> {
    let is_tcp = Step::Test(Field::Protocol, Test::Is(Value::Protocol(TCP)));
    vec![rule([is_tcp, Step::Reset]), rule([Step::Unreachable])]
}

/// Source NAT for connections whose replies would bypass this node: hairpin connections, from outside the cluster to another
/// node, and from pods to the outside. Destination NAT of other programs is left alone.
fn masquerade(pods: Cidr) -> Vec<Rule> {
    use Field::{Destination, Source};
    let is_from_outside = || Step::Test(Source, Test::Outside(pods));
    let to_itself = within(&[Source, Destination], SELVES);
    let to_own_pod = within(&[Destination, Destination], SELVES);
    let to_pod = Step::Test(Destination, Test::Within(pods));
    let to_outer = within(&[Destination], OUTER_ENDPOINTS);
    let leaves = Step::Test(Destination, Test::Outside(pods));
    vec![
        rule([Step::Redirected, to_itself, Step::Masquerade]),
        rule([Step::Redirected, to_own_pod, verdict(Verdict::Accept)]),
        rule([Step::Redirected, is_from_outside(), to_pod, Step::Masquerade]),
        rule([Step::Redirected, is_from_outside(), to_outer, Step::Masquerade]),
        rule([Step::Test(Source, Test::Within(pods)), leaves, Step::Masquerade]),
    ]
}

/// Drops invalid packets, which NAT does not translate: the client would answer them with a reset.
fn egress(pods: Cidr) -> Vec<Rule> {
    let invalid = |field| {
        rule([
            Step::State(&[Invalid]),
            Step::Test(field, Test::Within(pods)),
            verdict(Verdict::Drop),
        ])
    };
    let mut rules = restricted(Field::Source, EGRESS);
    rules.insert(1, invalid(Field::Source));
    rules.insert(2, invalid(Field::Destination));
    rules
}

/// Evaluates the policies for new connections of restricted pods, except from a pod to itself.
fn restricted(pod: Field, map: &str) -> Vec<Rule> {
    vec![
        rule([Step::State(&[Established, Related]), verdict(Verdict::Accept)]),
        rule([
            within(&[Field::Source, Field::Destination], SELVES),
            verdict(Verdict::Accept),
        ]),
        rule([verdicts(&[pod], map)]),
    ]
}

pub(super) fn rule<const N: usize>(steps: [Step; N]) -> Rule {
    Rule(steps.into())
}

pub(super) fn verdict(verdict: Verdict) -> Step {
    Step::Verdict(verdict)
}

pub(super) fn within(key: &[Field], set: &str) -> Step {
    let set: Name = set.into();
    Step::In {
        key: key.to_vec(),
        set,
    }
}

fn jump(chain: &str) -> Step {
    verdict(Verdict::Jump(chain.into()))
}

fn verdicts(key: &[Field], map: &str) -> Step {
    Step::Verdicts {
        key: key.to_vec(),
        map: map.into(),
    }
}

fn loopback(family: IpFamily) -> Cidr {
    let (address, prefix) = match family {
        IpFamily::IPv4 => ([127, 0, 0, 0].into(), 8),
        IpFamily::IPv6 => (Ipv6Addr::LOCALHOST.into(), 128),
    };
    Cidr { address, prefix }
}
