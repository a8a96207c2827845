//! The nftables table in a pod's own network namespace, which diverts its TCP connections to the proxy.
//!
//! The proxy's connections leave the pod with the addresses and ports of the original ones, so the node's rules for Services and
//! policies apply to them unchanged.

use std::net::{IpAddr, Ipv4Addr};

use skep_api::{Cidr, IpFamily};

use crate::rules::{
    ChainType, Change, ConnectionState, Field, Hook, HookPoint, Rule, Step, Target, Test, Value, Verdict,
};

/// The proxy's port for connections to the pod, unless the pod uses it.
pub const INBOUND_PORT: u16 = 15006;

/// The proxy's port on loopback for connections from the pod, unless the pod uses it.
pub const OUTBOUND_PORT: u16 = 15001;

/// The mark of the proxy's outbound sockets, which are not diverted again.
pub const PROXY_MARK: u32 = 0x73;

const TCP: Step = Step::Test(Field::Protocol, Test::Is(Value::Protocol(6)));
const FROM_NETWORK: Step = Step::Test(Field::InInterface, Test::Prefix("eth0"));
const ACCEPT: Step = Step::Verdict(Verdict::Accept);
const DROP: Step = Step::Verdict(Verdict::Drop);

/// The proxy connects to the application from this address. Source NAT replaces it by the client's, which is the socket's mark.
pub fn delivery_source(family: IpFamily) -> IpAddr {
    match family {
        IpFamily::IPv4 => Ipv4Addr::new(127, 0, 0, 6).into(),
        IpFamily::IPv6 => family.localhost(),
    }
}

/// The parameters of a pod's table, all of the cluster's primary family.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Capture {
    /// The pod's address.
    pub address: IpAddr,
    /// The address of the pod's own node, whose connections, such as probes, bypass the proxy.
    pub gateway: IpAddr,
    /// The destinations of the outbound connections to divert: the pod CIDR and the service CIDR.
    pub destinations: [Cidr; 2],
    /// See [`INBOUND_PORT`].
    pub inbound_port: u16,
    /// See [`OUTBOUND_PORT`].
    pub outbound_port: u16,
}

impl Capture {
    /// A table that diverts new connections.
    pub fn rules(&self) -> Vec<Change> {
        use ChainType::{Filter, Nat};
        let from_node = Rule(vec![source(self.gateway), ACCEPT]);
        let to_proxy = Step::Redirect(Target::One(self.address, self.inbound_port));
        let inbound = vec![
            from_node.clone(),
            Rule(vec![FROM_NETWORK, TCP, Step::Syn, to_proxy]),
        ];
        // NAT skips invalid packets, which would leave in plaintext, and a SYN that follows another packet of its connection.
        let invalid = Rule(vec![TCP, Step::State(&[ConnectionState::Invalid]), DROP]);
        let undiverted = vec![
            from_node,
            Rule(vec![Step::Redirected, ACCEPT]),
            Rule(vec![FROM_NETWORK, TCP, Step::Syn, DROP]),
        ];
        [
            chain("inbound", Nat, HookPoint::Prerouting, inbound),
            chain("outbound", Nat, HookPoint::Output, self.outbound()),
            chain("guard-inbound", Filter, HookPoint::Input, undiverted),
            chain("guard-outbound", Filter, HookPoint::Output, vec![invalid]),
            self.released(),
        ]
        .concat()
    }

    /// A table that diverts nothing, but keeps NAT active for the connections that the proxy still carries.
    pub fn released(&self) -> Vec<Change> {
        let mut steps = vec![source(delivery_source(self.family()))];
        match self.address {
            IpAddr::V4(_) => steps.push(Step::SourceFromMark(None)),
            // IPv6 has one loopback address, which the application uses too.
            IpAddr::V6(own) => steps.extend([
                Step::Test(Field::Destination, Test::Is(Value::Address(self.address))),
                Step::SourceFromMark(Some(own)),
            ]),
        }
        chain(
            "delivery",
            ChainType::Nat,
            HookPoint::Postrouting,
            // Istio's proxy connects from the same address, without a mark.
            vec![Rule(vec![Step::Marked(0), ACCEPT]), Rule(steps)],
        )
    }

    /// The family of the table.
    pub fn family(&self) -> IpFamily {
        IpFamily::of(self.address)
    }

    fn outbound(&self) -> Vec<Rule> {
        let to = |block| vec![Step::Test(Field::Destination, Test::Within(block))];
        let diverted = self
            .destinations
            .map(|block| divert(to(block), self.family(), self.outbound_port));
        [[skip_proxy(), Rule(vec![Step::ToNode, ACCEPT])], diverted].concat()
    }
}

pub(crate) fn skip_proxy() -> Rule {
    Rule(vec![Step::Marked(PROXY_MARK), ACCEPT])
}

/// Diverts the matching outbound connections to a port on loopback.
pub(crate) fn divert(mut matches: Vec<Step>, family: IpFamily, port: u16) -> Rule {
    matches.extend([
        TCP,
        Step::Syn,
        Step::Redirect(Target::One(family.localhost(), port)),
    ]);
    Rule(matches)
}

fn source(address: IpAddr) -> Step {
    Step::Test(Field::Source, Test::Is(Value::Address(address)))
}

fn chain(name: &str, r#type: ChainType, at: HookPoint, rules: Vec<Rule>) -> Vec<Change> {
    let hook = Hook {
        r#type,
        at,
        priority: 0,
    };
    vec![
        Change::AddChain(name.into(), Some(hook)),
        Change::SetRules(name.into(), rules),
    ]
}
