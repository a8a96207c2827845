//! Sets of addresses that policies allow, updated incrementally as pods change.

use std::collections::{BTreeMap, btree_map::Entry};

use skep_api::{Cidr, Node};

use super::{address_in, part::Batch, stack::Stack};
use crate::{
    facts::{Facts, Pod},
    policy::{Selection, is_within},
    rules::{Field, Key, Name, Value},
};

/// The members of a set.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Members {
    /// Pods.
    Pods(Selection),
    /// Pods with their ports of this protocol and name.
    Ports(Selection, u8, String),
    /// Hosts by name, as pods of a namespace have resolved them.
    Hosts { namespace: String, names: Vec<String> },
    /// Nodes with an address in the block and in none of the others: that with which their processes connect to pods.
    Nodes(Cidr, Vec<Cidr>),
    /// The same of all nodes.
    Gateways,
}

impl Members {
    /// The key fields of the set, with the members at this end of a connection.
    pub(super) fn key(&self, end: Field) -> Vec<Field> {
        match self {
            Self::Ports(..) => vec![end, Field::Port],
            Self::Pods(_) | Self::Hosts { .. } | Self::Nodes(..) | Self::Gateways => vec![end],
        }
    }

    /// The namespace, if the members are limited to one.
    fn namespace(&self) -> Option<&str> {
        match self {
            Self::Pods(selection) | Self::Ports(selection, ..) => selection.namespace_name(),
            Self::Hosts { namespace, .. } => Some(namespace),
            Self::Nodes(..) | Self::Gateways => None,
        }
    }

    /// The keys that a pod adds.
    fn keys_of(&self, facts: &Facts, stack: Stack, namespace: &str, pod: &Pod) -> Vec<Key> {
        let Some(address) = pod
            .address
            .and_then(|address| stack.of_pod(address))
            .map(Value::Address)
        else {
            return Vec::new();
        };
        match self {
            Self::Pods(selection) if selection.has(facts, namespace, &pod.labels) => vec![vec![address]],
            Self::Ports(selection, protocol, name) if selection.has(facts, namespace, &pod.labels) => {
                let ports = pod.ports_named(name, *protocol);
                ports
                    .map(|port| vec![address.clone(), Value::Port(port)])
                    .collect()
            }
            _ => Vec::new(),
        }
    }
}

/// A set and its contents.
#[derive(Clone, Debug)]
struct Group {
    /// The namespace of the policy.
    owner: String,
    members: Members,
    /// Reference counts: an address may move from one pod to another.
    keys: BTreeMap<Key, usize>,
    /// Keys that may have changed since the last plan, and whether they were in the set then.
    touched: BTreeMap<Key, bool>,
}

impl Group {
    fn add(&mut self, key: Key) {
        let count = self.keys.entry(key.clone()).or_default();
        self.touched.entry(key).or_insert(*count > 0);
        *count += 1;
    }

    fn remove(&mut self, key: Key) {
        if let Entry::Occupied(mut count) = self.keys.entry(key.clone()) {
            self.touched.entry(key).or_insert(true);
            *count.get_mut() -= 1;
            if *count.get() == 0 {
                count.remove();
            }
        }
    }

    fn fill(&mut self, facts: &Facts, stack: Stack) {
        for key in std::mem::take(&mut self.keys).into_keys() {
            self.touched.entry(key).or_insert(true);
        }
        let keys: Vec<Key> = match &self.members {
            Members::Hosts { namespace, names } => {
                let addresses = facts
                    .learned_for(namespace, names)
                    .filter(|address| stack.has(*address));
                addresses.map(|address| vec![Value::Address(address)]).collect()
            }
            Members::Nodes(block, except) => {
                let is_in = |address| is_within(address, *block, except);
                let nodes = facts.list::<Node>(None).map(|(_, node)| node);
                let nodes = nodes.filter(|node| address_in(node, stack.family()).is_some_and(is_in));
                let gateways = nodes.filter_map(|node| stack.gateway_of(node));
                gateways.map(|address| vec![Value::Address(address)]).collect()
            }
            Members::Gateways => {
                let gateways = facts
                    .list::<Node>(None)
                    .filter_map(|(_, node)| stack.gateway_of(node));
                gateways.map(|address| vec![Value::Address(address)]).collect()
            }
            members => {
                let pods = facts.pods(members.namespace());
                pods.flat_map(|(key, pod)| members.keys_of(facts, stack, &key.namespace, pod))
                    .collect()
            }
        };
        keys.into_iter().for_each(|key| self.add(key));
    }
}

/// All sets of addresses that the policies of the node's pods need.
#[derive(Clone, Debug)]
pub(super) struct Groups {
    stack: Stack,
    all: BTreeMap<Name, Group>,
}

impl Groups {
    pub(super) fn new(stack: Stack) -> Self {
        Self {
            stack,
            all: BTreeMap::new(),
        }
    }

    /// Replaces the sets of a namespace's policies.
    pub(super) fn keep(&mut self, facts: &Facts, owner: &str, wanted: BTreeMap<Name, Members>) {
        self.all
            .retain(|name, group| group.owner != owner || wanted.contains_key(name));
        for (name, members) in wanted {
            let group = self.all.entry(name).or_insert_with(|| Group {
                owner: owner.to_owned(),
                members: Members::Pods(Selection::nothing()),
                keys: BTreeMap::new(),
                touched: BTreeMap::new(),
            });
            if group.members != members {
                group.members = members;
                group.fill(facts, self.stack);
            }
        }
    }

    /// Adds a pod to the sets that it belongs to.
    pub(super) fn add(&mut self, facts: &Facts, namespace: &str, pod: &Pod) {
        for group in self.all.values_mut() {
            let keys = group.members.keys_of(facts, self.stack, namespace, pod);
            keys.into_iter().for_each(|key| group.add(key));
        }
    }

    /// Removes a pod, as it was before a change.
    pub(super) fn remove(&mut self, facts: &Facts, namespace: &str, pod: &Pod) {
        for group in self.all.values_mut() {
            let keys = group.members.keys_of(facts, self.stack, namespace, pod);
            keys.into_iter().for_each(|key| group.remove(key));
        }
    }

    /// Updates the sets of host names after pods of a namespace have resolved some.
    pub(super) fn resolve(&mut self, facts: &Facts, namespace: &str) {
        let groups = self.all.values_mut().filter(|group| group.owner == namespace);
        for group in groups.filter(|group| matches!(group.members, Members::Hosts { .. })) {
            group.fill(facts, self.stack);
        }
    }

    /// Fills the groups of nodes again: nodes have come, gone or changed their addresses.
    pub(super) fn find_nodes(&mut self, facts: &Facts) {
        let groups = self.all.values_mut();
        let groups = groups.filter(|group| matches!(group.members, Members::Nodes(..) | Members::Gateways));
        groups.for_each(|group| group.fill(facts, self.stack));
    }

    /// Adds the changes since the last plan.
    pub(super) fn settle(&mut self, batch: &mut Batch) {
        for (name, group) in &mut self.all {
            for (key, was_there) in std::mem::take(&mut group.touched) {
                match (was_there, group.keys.contains_key(&key)) {
                    (false, true) => batch.add(name, key, None),
                    (true, false) => batch.remove(name, key),
                    _ => {}
                }
            }
        }
    }
}
