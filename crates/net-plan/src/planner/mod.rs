//! Computes the nftables rules of a node and its routes to other nodes, as incremental changes.
//!
//! The planner does not store the rules of services. Before an object changes, the old rules of the affected services are
//! computed again from the cached objects, so the cost of a change depends on what it affects, not on the size of the cluster.

mod backends;
mod base;
mod connections;
mod groups;
mod kubelet;
mod listeners;
mod mesh;
mod part;
mod peers;
mod pods;
mod policies;
mod services;
mod shared;
mod stack;
mod sticky;
mod table;
mod underlay;
mod updates;
mod wireguard;

pub(crate) use backends::{Backends, Locality};
pub use listeners::{PortConflict, Ports};
pub(crate) use peers::{address as address_of, gateway as gateway_of};
pub(crate) use stack::address_in;
pub use underlay::Underlay;
pub use wireguard::{Device, Observed, Pending};

use std::{
    collections::{BTreeMap, BTreeSet},
    net::IpAddr,
    time::{Duration, Instant},
};

use skep_api::{IpFamily, Ipv6Prefix, Node, ObjectKey, Service, well_known};

use self::{
    mesh::Meshed,
    part::{Batch, Part},
    pods::LocalPod,
    stack::Stack,
    table::Table,
};
use crate::{
    facts::{self, Facts},
    links::Peer,
    rules::Change,
    settings::Settings,
};

/// Plans the rules and routes of one node.
#[derive(Clone, Debug)]
pub struct Planner {
    node: String,
    settings: Settings,
    facts: Facts,
    api_port: u16,
    /// There are no rules for packets between nodes without it.
    underlay: Option<Underlay>,
    /// The rules that guard VXLAN, after the last plan.
    guard: Part,
    observed: Observed,
    /// The nodes whose endpoints are avoided.
    unreachable: BTreeSet<String>,
    /// The ports on which programs of the machine listen.
    listeners: Ports,
    /// The node's own pods by uid.
    pods: BTreeMap<String, LocalPod>,
    /// The own pods that have changed since the last plan, as of that plan; `None` if all have to be planned again.
    changed_pods: Option<BTreeMap<String, Option<LocalPod>>>,
    /// That of IPv4, then that of IPv6 if the node has it.
    tables: Vec<Table>,
    /// The routes of the last plan.
    peers: Option<Vec<Peer>>,
    /// Namespaces whose policies have to be planned again for all their local pods.
    namespaces: BTreeSet<String>,
    /// Namespaces in which local pods were added, replaced or removed since the last plan.
    pod_namespaces: BTreeSet<String>,
    /// True if a node may have changed since the last plan.
    has_new_nodes: bool,
    meshed: Meshed,
}

/// Changes to apply to the node's network.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Plan {
    /// Changes of the rules for IPv4, to be applied atomically.
    pub changes: Vec<Change>,
    /// The same for IPv6.
    pub ipv6: Vec<Change>,
    /// All other nodes, if one has changed.
    pub peers: Option<Vec<Peer>>,
}

impl Planner {
    /// An empty planner for the node of this name.
    pub fn new(node: &str, settings: Settings) -> Self {
        Self {
            node: node.to_owned(),
            tables: vec![Table::new(Stack::new(&settings, None))],
            peers: None,
            settings,
            facts: Facts::default(),
            api_port: Service::API_TARGET_PORT,
            underlay: None,
            guard: Part::default(),
            observed: Observed::default(),
            unreachable: BTreeSet::new(),
            listeners: Ports::new(),
            pods: BTreeMap::new(),
            changed_pods: None,
            namespaces: BTreeSet::new(),
            pod_namespaces: BTreeSet::new(),
            has_new_nodes: true,
            meshed: Meshed::default(),
        }
    }

    /// The cached objects.
    pub fn facts(&self) -> &Facts {
        &self.facts
    }

    /// The cluster-wide settings.
    pub fn settings(&self) -> &Settings {
        &self.settings
    }

    /// Sets the port of the node's API proxy, which listens on the first address of the node's pod CIDR.
    pub fn set_api_port(&mut self, port: u16) {
        self.touch(&Service::api_key());
        self.api_port = port;
    }

    /// Sets how the nodes reach each other. If the family changes, the next plan has to be a [whole](Planner::whole) one.
    pub fn set_underlay(&mut self, underlay: Underlay) {
        self.underlay = Some(underlay);
        self.has_new_nodes = true;
    }

    /// True if plans have rules for IPv6: the pods or the underlay have that family.
    pub fn has_ipv6_rules(&self) -> bool {
        self.ipv6().is_some()
            || self
                .underlay
                .is_some_and(|underlay| underlay.family == IpFamily::IPv6)
    }

    /// Plans rules and routes for IPv6 too, or no longer; also to be called when the primary family has changed. The next plan
    /// has to be a [whole](Planner::whole) one.
    pub fn set_ipv6(&mut self, prefix: Option<Ipv6Prefix>) {
        let primary = self.facts.primary().family();
        self.meshed.proxy.take_if(|(gateway, _)| !primary.has(*gateway));
        self.tables.truncate(1);
        self.changed_pods = None;
        let stack = prefix.map(|prefix| Stack::new(&self.settings, Some(prefix)));
        self.tables.extend(stack.map(Table::new));
    }

    /// The prefix of [`Planner::set_ipv6`].
    pub fn ipv6(&self) -> Option<Ipv6Prefix> {
        self.tables.get(1)?.stack.prefix()
    }

    /// Sends no new connections to endpoints on these nodes, as long as a service has others.
    pub fn avoid(&mut self, nodes: BTreeSet<String>) {
        let changed = &self.unreachable ^ &nodes;
        let is_affected = |key: &&ObjectKey| {
            let endpoints = self.facts.slices(key).iter().flat_map(|slice| &slice.endpoints);
            endpoints
                .filter_map(|endpoint| endpoint.node.as_deref())
                .any(|node| changed.contains(node))
        };
        let services = self.facts.list::<Service>(None).map(|(key, _)| key);
        let affected: Vec<ObjectKey> = services.filter(is_affected).cloned().collect();
        affected.iter().for_each(|key| self.touch(key));
        self.unreachable = nodes;
    }

    /// The nodes of [`Planner::avoid`].
    pub fn avoided(&self) -> &BTreeSet<String> {
        &self.unreachable
    }

    /// True if other nodes have pods with mutual TLS, and [`Planner::set_mesh_proxy`] was not called.
    pub fn lacks_mesh_proxy(&self) -> bool {
        self.meshed.lacks_proxy()
    }

    /// Diverts connections from `gateway` to the pods with mutual TLS on other nodes to this port on loopback.
    pub fn set_mesh_proxy(&mut self, gateway: IpAddr, port: u16) {
        self.meshed.proxy = Some((gateway, port));
    }

    /// A pod is about to receive these addresses for a name. If an egress policy matches the name, the next plan allows them; the
    /// DNS answer should be held back until that is applied.
    pub fn learned(&mut self, uid: &str, name: &str, addresses: &[IpAddr], ttl: Duration, now: Instant) {
        let mut changed = self.facts.forget_learned(now);
        if let Some(pod) = self.pods.get(uid) {
            let namespace = &pod.key.namespace;
            if self
                .facts
                .learn(namespace, name, addresses, facts::end_of(ttl, now))
            {
                changed.push(namespace.clone());
            }
        }
        for namespace in changed {
            for table in &mut self.tables {
                table.groups.resolve(&self.facts, &namespace);
            }
        }
    }

    /// The changes since the last plan.
    pub fn plan(&mut self) -> Plan {
        let mut tables = std::mem::take(&mut self.tables);
        let mut batches: [Batch; 2] = Default::default();
        for (table, batch) in tables.iter_mut().zip(&mut batches) {
            table.plan(self, batch);
            self.meshed.plan(table.stack, batch);
        }
        self.tables = tables;
        self.namespaces.clear();
        self.pod_namespaces.clear();
        self.changed_pods = Some(BTreeMap::new());
        if let Some(underlay) = self.underlay.filter(|_| self.has_new_nodes) {
            let guard = underlay::guard(self, underlay);
            batches[underlay.family as usize].replace(&mut self.guard, guard);
        }
        let [changes, ipv6] = batches.map(Batch::finish);
        Plan {
            changes,
            ipv6,
            peers: self.plan_peers(),
        }
    }

    /// The other nodes, if one has changed.
    fn plan_peers(&mut self) -> Option<Vec<Peer>> {
        if !std::mem::take(&mut self.has_new_nodes) {
            return None;
        }
        let peers = Some(self.routes());
        if self.peers == peers {
            return None;
        }
        self.peers.clone_from(&peers);
        peers
    }

    /// All rules and routes, for a node without any. The next plan is relative to it.
    pub fn whole(&mut self) -> Plan {
        self.peers = None;
        self.meshed.reset();
        self.changed_pods = None;
        self.guard = Part::default();
        self.has_new_nodes = true;
        for table in &mut self.tables {
            *table = Table::new(table.stack);
            let services = self.facts.list::<Service>(None).map(|(key, _)| key.clone());
            table.services = services.map(|key| (key, Part::default())).collect();
        }
        self.namespaces = self.pods.values().map(|pod| pod.key.namespace.clone()).collect();
        self.plan()
    }

    fn locality(&self, family: IpFamily) -> Locality<'_> {
        let node = self.facts.get::<Node>(&ObjectKey::cluster(&self.node));
        Locality {
            family,
            node: &self.node,
            zone: node.map_or("", zone),
            api_port: self.api_port,
            unreachable: &self.unreachable,
        }
    }

    /// The rules of a service, from the cached objects.
    fn service(&self, stack: Stack, key: &ObjectKey) -> Part {
        services::part(
            &self.facts,
            key,
            self.locality(stack.family()),
            stack.pods,
            &self.listeners,
        )
    }

    /// Records the old rules of a service before an object changes that they depend on.
    fn touch(&mut self, service: &ObjectKey) {
        for index in 0..self.tables.len() {
            if !self.tables[index].services.contains_key(service) {
                let part = self.service(self.tables[index].stack, service);
                self.tables[index].services.insert(service.clone(), part);
            }
        }
    }
}

fn zone(node: &Node) -> &str {
    node.metadata
        .labels
        .get(well_known::ZONE)
        .map_or("", String::as_str)
}
