//! Leads pods that ask a node's kubelet for metrics to their own node's API proxy: a server answers for every node.

use skep_api::{Cidr, IpFamily, Node, well_known::KUBELET_PORT};

use super::{
    address_in,
    backends::Target,
    base::{SERVICES, TCP, rule},
    part::Part,
};
use crate::{
    facts::{Facts, Frontend},
    rules::{self, Field, Step, Test, Value, Verdict},
};

const CHAIN: &str = "kubelet";

/// A Service that has this port at a node's address keeps it.
pub(super) fn add(part: &mut Part, facts: &Facts, pods: Cidr, (gateway, port): Target) {
    let redirect = rule([
        Step::Test(Field::Source, Test::Within(pods)),
        Step::Test(Field::Protocol, Test::Is(Value::Protocol(TCP))),
        Step::Redirect(rules::Target::One(gateway, port)),
    ]);
    part.chain(CHAIN.into(), vec![redirect]);
    let addresses = facts
        .list::<Node>(None)
        .filter_map(|(_, node)| address_in(node, IpFamily::of(gateway)));
    for address in addresses.filter(|address| !address.is_loopback()) {
        let frontend = Frontend {
            address: Some(address),
            protocol: TCP,
            port: KUBELET_PORT,
        };
        if facts.services_behind(frontend).next().is_none() {
            let key = vec![
                Value::Address(address),
                Value::Protocol(TCP),
                Value::Port(KUBELET_PORT),
            ];
            part.verdict(SERVICES, key, Verdict::Jump(CHAIN.into()));
        }
    }
}
