//! Diverts the connections of the node's own processes to its proxy, if they lead to a pod with mutual TLS on another node.

use std::{collections::BTreeSet, net::IpAddr};

use skep_api::IpFamily;

use super::{
    base::within,
    part::{Batch, Part},
    stack::Stack,
};
use crate::{
    facts::Facts,
    mesh::{divert, mode, skip_proxy},
    rules::{ChainType, Field, Hook, HookPoint, SetKind, Step, Test, Value},
};

const MESHED: &str = "meshed";

/// The pods with mutual TLS on other nodes. There are no rules until the node has a proxy.
#[derive(Clone, Debug, Default)]
pub(super) struct Meshed {
    addresses: BTreeSet<IpAddr>,
    /// The addresses in which the kernel's set differs.
    unplanned: BTreeSet<IpAddr>,
    /// The node's address in the pod CIDR, and the proxy's port on loopback.
    pub(super) proxy: Option<(IpAddr, u16)>,
    planned: Part,
}

impl Meshed {
    pub(super) fn lacks_proxy(&self) -> bool {
        self.proxy.is_none() && !self.addresses.is_empty()
    }

    /// Follows a change of the pod at this address, or of its namespace.
    pub(super) fn update(&mut self, facts: &Facts, node: &str, address: IpAddr) {
        let remote = facts
            .pod_at(address)
            .filter(|(_, pod)| *pod.node != *node && address.is_ipv4());
        let has_changed = match remote.and_then(|(key, _)| mode(facts, &key.namespace)) {
            Some(_) => self.addresses.insert(address),
            None => self.addresses.remove(&address),
        };
        if has_changed && !self.unplanned.remove(&address) {
            self.unplanned.insert(address);
        }
    }

    /// The next plan is for a node without rules.
    pub(super) fn reset(&mut self) {
        self.unplanned.clone_from(&self.addresses);
        self.planned = Part::default();
    }

    /// Plans nothing unless the proxy has the family of `stack`.
    pub(super) fn plan(&mut self, stack: Stack, batch: &mut Batch) {
        let Some((gateway, port)) = self.proxy.filter(|(gateway, _)| stack.has(*gateway)) else {
            return;
        };
        let part = part(gateway, port);
        batch.change(&self.planned, &part);
        self.planned = part;
        for address in std::mem::take(&mut self.unplanned) {
            let key = Vec::from_iter(stack.of_pod(address).map(Value::Address));
            if self.addresses.contains(&address) {
                batch.add(MESHED, key, None);
            } else {
                batch.remove(MESHED, key);
            }
        }
    }
}

fn part(gateway: IpAddr, port: u16) -> Part {
    let key = vec![Field::Destination];
    // Other nodes on the same machine connect from addresses of their own.
    let matches = vec![
        Step::Test(Field::Source, Test::Is(Value::Address(gateway))),
        within(&key, MESHED),
    ];
    let hook = Hook {
        r#type: ChainType::Nat,
        at: HookPoint::Output,
        priority: 0,
    };
    let mut part = Part::default();
    part.sets.insert(
        MESHED.into(),
        SetKind {
            key,
            data: None,
            timeout: None,
        },
    );
    part.chains.insert(
        "to-mesh".into(),
        (
            Some(hook),
            vec![skip_proxy(), divert(matches, IpFamily::of(gateway), port)],
        ),
    );
    part
}
