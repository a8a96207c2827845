//! `depends_on`: the order of the services, cycles, and the scheduling gates that make pods wait.

use std::collections::BTreeSet;

use serde_json::{Value as Json, json};
use skep_api::stack::StartCondition;

use super::{Converter, Service, sharing::Pod};
use crate::{Project, Report, node::Node};

/// The services, each after its dependencies. Reports cycles and missing services.
pub(super) fn in_order<'a>(
    project: &Project,
    services: &'a [Service<'a>],
    report: &mut Report,
) -> Vec<&'a Service<'a>> {
    let mut search = Search {
        project,
        services,
        report,
        path: Vec::new(),
        seen: BTreeSet::new(),
        ordered: Vec::new(),
    };
    services.iter().for_each(|service| search.visit(service));
    search.ordered
}

/// A depth-first search.
struct Search<'a, 'r> {
    project: &'r Project,
    /// Sorted by key.
    services: &'a [Service<'a>],
    report: &'r mut Report,
    path: Vec<&'a str>,
    seen: BTreeSet<&'a str>,
    ordered: Vec<&'a Service<'a>>,
}

impl<'a> Search<'a, '_> {
    fn visit(&mut self, service: &'a Service<'a>) {
        if !self.seen.insert(service.key) {
            return;
        }
        self.path.push(service.key);
        for (key, dependency) in service.node["depends_on"].entries() {
            if let Some(start) = self.path.iter().position(|earlier| *earlier == key) {
                let cycle = self.path[start..].join(" -> ");
                self.report.error(
                    &dependency.at,
                    format!("cycle {cycle} -> {key}: remove one of these dependencies"),
                );
            } else if let Ok(index) = self.services.binary_search_by_key(&key, |other| other.key) {
                self.visit(&self.services[index]);
            } else {
                self.missing(key, dependency);
            }
        }
        self.path.pop();
        self.ordered.push(service);
    }

    fn missing(&mut self, key: &str, dependency: &Node) {
        let at = &dependency.at;
        if dependency["required"].is_false() {
            self.report.warn(
                at,
                format!("`{key}` is not part of the stack, and is not waited for"),
            );
        } else if self.project.disabled.contains(key) {
            self.report.error(
                at,
                format!("the profile of `{key}` is not enabled: pass --profile, or write `required: false`"),
            );
        } else {
            let known = self.services.iter().map(|service| service.key);
            self.report
                .unknown(at, "service", key, known, "define it under `services`");
        }
    }
}

fn condition(dependency: &Node) -> StartCondition {
    match dependency["condition"].str() {
        "service_healthy" => StartCondition::Healthy,
        "service_completed_successfully" => StartCondition::Completed,
        _ => StartCondition::Started,
    }
}

impl Converter<'_> {
    pub(super) fn scheduling_gates(&mut self, pod: &Pod<'_>) -> Vec<Json> {
        let (host, mut gates) = (pod.host(), Vec::new());
        for (key, dependency) in pod
            .services()
            .flat_map(|service| service.node["depends_on"].entries())
        {
            let Some(other) = self.service(key).and_then(|other| self.service(other.host)) else {
                continue;
            };
            let condition = condition(dependency);
            if dependency["restart"].is_true() {
                self.report.warn(
                    &dependency["restart"].at,
                    "ignored: use `skep stack restart` after the dependency's update",
                );
            }
            if self.awaits(other, host, &mut BTreeSet::new()) {
                if other.key != host.key || condition != StartCondition::Started {
                    let message = format!(
                        "not waited for, as the containers in the pod of `{}` start together: let the program retry",
                        host.key
                    );
                    self.report.warn(&dependency.at, message);
                }
                continue;
            }
            let gate = json!({"name": condition.gate(&other.name)});
            if other.replicas() != Some(0) && !gates.contains(&gate) {
                gates.push(gate);
            }
        }
        gates
    }

    /// True if the pod of one host is, or depends on, that of the other. Without shared pods that would be a cycle of services.
    fn awaits(&self, from: &Service<'_>, to: &Service<'_>, seen: &mut BTreeSet<String>) -> bool {
        if from.key == to.key {
            return true;
        }
        if self.services.iter().all(|service| service.host == service.key)
            || !seen.insert(from.key.to_owned())
        {
            return false;
        }
        let members = self.services.iter().filter(|service| service.host == from.key);
        members
            .flat_map(|member| member.node["depends_on"].keys())
            .filter_map(|key| self.service(self.service(key)?.host))
            .any(|next| self.awaits(next, to, seen))
    }

    /// True if another service waits for this one to complete.
    pub(super) fn is_awaited(&self, service: &Service<'_>) -> bool {
        self.services
            .iter()
            .any(|other| condition(&other.node["depends_on"][service.key]) == StartCondition::Completed)
    }
}
