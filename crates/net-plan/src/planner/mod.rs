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

use skep_api::{
    IpFamily, Ipv6Prefix, Kind, Node, Object, ObjectKey, Pod, Resource, Service, tunnels::Encryption,
    well_known, well_known::KUBELET_PORT,
};

use self::{
    mesh::Meshed,
    part::{Batch, Part},
    pods::LocalPod,
    stack::Stack,
    table::Table,
};
use crate::{
    facts::{self, Facts, Frontend, frontends},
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
    /// Namespaces whose policies or local pods may have changed since the last plan.
    namespaces: BTreeSet<String>,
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

    /// As [`Facts::begin_snapshot`].
    pub fn begin_snapshot(&mut self) {
        self.facts.begin_snapshot();
    }

    /// As [`Facts::end_snapshot`]. The node's own pods stay.
    pub fn end_snapshot(&mut self) {
        let own: BTreeSet<&ObjectKey> = self.pods.values().map(|pod| &pod.key).collect();
        let mut unnamed = self.facts.unnamed();
        unnamed.retain(|(kind, key)| *kind != Kind::Pod || !own.contains(key));
        for (kind, key) in unnamed {
            self.remove(kind, &key);
        }
        self.facts.complete();
    }

    /// Inserts or replaces an object.
    pub fn set(&mut self, object: &Object) {
        match object {
            Object::Pod(pod) => return self.set_pod(pod),
            Object::Service(service) => {
                let wanted = frontends(service).into_iter().map(|(frontend, ..)| frontend);
                self.touch_service(&service.key(), wanted.collect());
            }
            Object::EndpointSlice(slice) => {
                self.touch_slice(&slice.key());
                if let Some(name) = slice.service() {
                    self.touch(&ObjectKey::new(&slice.metadata.namespace, name));
                }
            }
            Object::Node(node) => {
                self.has_new_nodes = true;
                if node.metadata.name == self.node && zone(node) != self.locality(IpFamily::IPv4).zone {
                    self.touch_all();
                }
                self.touch(&Service::api_key());
            }
            Object::Namespace(_) => {
                return self.change_namespace(&object.meta().name, |facts| facts.set(object));
            }
            _ => self.touch_policies(object.kind(), &object.meta().namespace),
        }
        self.facts.set(object);
    }

    /// Removes an object if it exists.
    pub fn remove(&mut self, kind: Kind, key: &ObjectKey) {
        match kind {
            Kind::Service => self.touch_service(key, Vec::new()),
            Kind::EndpointSlice => self.touch_slice(key),
            Kind::Node => {
                self.has_new_nodes = true;
                if key.name == self.node {
                    self.touch_all();
                }
                self.touch(&Service::api_key());
            }
            Kind::Pod => return self.change_pod(key, |facts| facts.remove(kind, key)),
            Kind::Namespace => return self.change_namespace(&key.name, |facts| facts.remove(kind, key)),
            _ => self.touch_policies(kind, &key.namespace),
        }
        self.facts.remove(kind, key);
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

    /// Adds a pod of this node before it starts; its address has to be unique.
    pub fn add_pod(&mut self, pod: &Pod, address: IpAddr) {
        let local = LocalPod::new(pod, address);
        let fact = pods::fact(pod, Some(address));
        self.touch_pod(&pod.metadata.uid, Some(&local));
        self.namespaces.insert(pod.metadata.namespace.clone());
        self.pods.insert(pod.metadata.uid.clone(), local);
        self.change_pod(&pod.key(), |facts| facts.set(&fact));
    }

    /// Removes a pod of this node after its last process has ended.
    pub fn remove_pod(&mut self, uid: &str) {
        self.touch_pod(uid, None);
        let Some(pod) = self.pods.remove(uid) else {
            return;
        };
        self.namespaces.insert(pod.key.namespace.clone());
        if !self.pods.values().any(|other| other.key == pod.key) {
            self.change_pod(&pod.key, |facts| facts.remove(Kind::Pod, &pod.key));
        }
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

    /// A service may gain or lose frontends that others claim too.
    fn touch_service(&mut self, key: &ObjectKey, mut wanted: Vec<Frontend>) {
        if let Some(service) = self.facts.get::<Service>(key) {
            wanted.extend(frontends(service).into_iter().map(|(frontend, ..)| frontend));
        }
        self.touch(key);
        if wanted.iter().any(|frontend| frontend.port == KUBELET_PORT) {
            self.touch(&Service::api_key());
        }
        for neighbour in self.facts.neighbours(&wanted) {
            self.touch(&neighbour);
        }
    }

    fn touch_slice(&mut self, slice: &ObjectKey) {
        if let Some(service) = self.facts.service_of_slice(slice).cloned() {
            self.touch(&service);
        }
    }

    /// The node is in another zone.
    fn touch_all(&mut self) {
        let services = self.facts.list::<Service>(None);
        let keys: Vec<ObjectKey> = services.map(|(key, _)| key.clone()).collect();
        keys.iter().for_each(|key| self.touch(key));
    }

    fn touch_policies(&mut self, kind: Kind, namespace: &str) {
        if matches!(kind, Kind::NetworkPolicy | Kind::EgressPolicy) {
            self.namespaces.insert(namespace.to_owned());
        }
    }

    /// For pods of this node, the agent's own record of addresses takes precedence.
    fn set_pod(&mut self, pod: &Pod) {
        let key = pod.key();
        if pod.spec.node_name != self.node {
            let pod = Object::from(pod.clone());
            return self.change_pod(&key, |facts| facts.set(&pod));
        }
        let local = self.pods.values_mut().find(|local| local.key == key);
        let fact = pods::fact(pod, local.as_ref().map(|local| local.address));
        if let Some(local) = local.filter(|local| local.labels != pod.metadata.labels) {
            local.labels.clone_from(&pod.metadata.labels);
            self.namespaces.insert(key.namespace.clone());
        }
        self.change_pod(&key, |facts| facts.set(&fact));
    }

    fn change_pod(&mut self, key: &ObjectKey, change: impl FnOnce(&mut Facts)) {
        if let Some(pod) = self.facts.pod(key) {
            for table in &mut self.tables {
                table.groups.remove(&self.facts, &key.namespace, pod);
            }
        }
        let before = self.facts.pod(key).and_then(|pod| pod.address);
        change(&mut self.facts);
        for address in before
            .into_iter()
            .chain(self.facts.pod(key).and_then(|pod| pod.address))
        {
            self.meshed.update(&self.facts, &self.node, address);
        }
        if let Some(pod) = self.facts.pod(key) {
            for table in &mut self.tables {
                table.groups.add(&self.facts, &key.namespace, pod);
            }
        }
    }

    /// The labels of a namespace count for its pods.
    fn change_namespace(&mut self, name: &str, change: impl FnOnce(&mut Facts)) {
        self.has_new_nodes |= name == Encryption::key().name;
        for (_, pod) in self.facts.pods(Some(name)) {
            for table in &mut self.tables {
                table.groups.remove(&self.facts, name, pod);
            }
        }
        let families = |facts: &Facts| (facts.primary(), crate::mesh::mode(facts, name).is_some());
        let before = families(&self.facts);
        change(&mut self.facts);
        if families(&self.facts) != before {
            self.changed_pods = None;
        }
        for (_, pod) in self.facts.pods(Some(name)) {
            for table in &mut self.tables {
                table.groups.add(&self.facts, name, pod);
            }
            if let Some(address) = pod.address {
                self.meshed.update(&self.facts, &self.node, address);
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
