//! `depends_on` and `links`: the scheduling gates that make pods wait.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Value as Json, json};
use skep_api::stack::StartCondition;

use super::{Converter, Service, sharing::Pod};
use crate::node::Node;

/// The dependencies between the services of a project, and between their pods.
pub(super) struct Dependencies<'a> {
    /// The services whose completion another one waits for.
    awaited: BTreeSet<&'a str>,
    /// By `depends_on`. Services that share a pod can make a cycle of pods without one of services.
    stated: Closure<'a>,
    /// By `depends_on` and `links`.
    linked: Closure<'a>,
}

/// The transitive closure of a relation between pods, which are named by the keys of their hosts.
struct Closure<'a> {
    indexes: BTreeMap<&'a str, usize>,
    reached: Vec<Vec<bool>>,
}

impl<'a> Dependencies<'a> {
    pub(super) fn of(services: &BTreeMap<&'a str, Service<'a>>) -> Self {
        let all = services
            .values()
            .flat_map(|service| service.node["depends_on"].entries());
        let awaited = all.filter(|(_, dependency)| condition(dependency) == StartCondition::Completed);
        Self {
            awaited: awaited.map(|(key, _)| key).collect(),
            stated: Closure::of(services, |node| node["depends_on"].keys().collect()),
            linked: Closure::of(services, |node| {
                node["depends_on"].keys().chain(links(node)).collect()
            }),
        }
    }

    /// True if another service waits for this one to complete.
    pub(super) fn is_awaited(&self, service: &Service<'_>) -> bool {
        self.awaited.contains(service.key)
    }
}

impl<'a> Closure<'a> {
    fn of(services: &BTreeMap<&'a str, Service<'a>>, needs: fn(&Node) -> Vec<&str>) -> Self {
        let indexes: BTreeMap<&str, usize> = services.keys().copied().zip(0..).collect();
        let mut edges = vec![Vec::new(); services.len()];
        for service in services.values() {
            let needed = needs(service.node)
                .into_iter()
                .filter_map(|key| services.get(key));
            edges[indexes[service.host]].extend(needed.map(|other| indexes[other.host]));
        }
        let reached_from = |start: usize| {
            let mut reached = vec![false; edges.len()];
            let mut pending = vec![start];
            while let Some(index) = pending.pop() {
                if !std::mem::replace(&mut reached[index], true) {
                    pending.extend(&edges[index]);
                }
            }
            reached
        };
        let reached = (0..edges.len()).map(reached_from).collect();
        Self { indexes, reached }
    }

    /// True if the pod of one service is, or depends on, that of the other.
    fn leads(&self, from: &Service<'_>, to: &Service<'_>) -> bool {
        self.reached[self.indexes[from.host]][self.indexes[to.host]]
    }
}

fn condition(dependency: &Node) -> StartCondition {
    match dependency["condition"].str() {
        "service_healthy" => StartCondition::Healthy,
        "service_completed_successfully" => StartCondition::Completed,
        _ => StartCondition::Started,
    }
}

/// The keys of the services that only `links` names.
fn links(service: &Node) -> impl Iterator<Item = &str> {
    let keys = service["links"]
        .items()
        .iter()
        .filter_map(|link| link.str().split(':').next());
    keys.filter(|key| service["depends_on"].get(key).is_none())
}

impl<'a> Converter<'a> {
    pub(super) fn scheduling_gates(&mut self, pod: &Pod<'_>) -> Vec<Json> {
        let mut awaited = Vec::new();
        for service in pod.services() {
            for (key, dependency) in service.node["depends_on"].entries() {
                let other = self.awaited(service, key, dependency);
                awaited.extend(other.map(|other| (other, condition(dependency))));
            }
            // Links in a cycle keep their aliases, and give no order.
            let linked = links(service.node).filter_map(|key| self.host_of(key));
            let linked = linked.filter(|other| !self.dependencies.linked.leads(other, service));
            awaited.extend(linked.map(|other| (other, StartCondition::Started)));
        }
        let running = awaited
            .into_iter()
            .filter(|(other, _)| other.replicas() != Some(0));
        let mut seen = BTreeSet::new();
        running
            .map(|(other, condition)| condition.gate(&other.name))
            .filter(|gate| seen.insert(gate.clone()))
            .map(|gate| json!({"name": gate}))
            .collect()
    }

    /// The host of the pod that an entry of `depends_on` waits for, if it can.
    fn awaited(&mut self, service: &Service<'_>, key: &str, dependency: &Node) -> Option<&'a Service<'a>> {
        let Some(other) = self.host_of(key) else {
            if dependency["required"].is_false() {
                let message = format!("`{key}` is not part of the stack, and is not waited for");
                self.report.warn(&dependency.at, message);
            }
            return None;
        };
        if dependency["restart"].is_true() {
            self.report.warn(
                &dependency["restart"].at,
                "ignored: use `skep stack restart` after the dependency's update",
            );
        }
        if !self.dependencies.stated.leads(other, service) {
            return Some(other);
        }
        // A cycle of services has its error already.
        let is_lost = other.key != service.host || condition(dependency) != StartCondition::Started;
        if is_lost && !self.report.failed() {
            let message = format!(
                "not waited for, as the containers in the pod of `{}` start together: let the program retry",
                service.host
            );
            self.report.warn(&dependency.at, message);
        }
        None
    }

    fn host_of(&self, key: &str) -> Option<&'a Service<'a>> {
        self.service(self.service(key)?.host)
    }
}
