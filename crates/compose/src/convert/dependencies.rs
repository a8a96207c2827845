//! `depends_on`: the order of the services, cycles, and the scheduling gates that make pods wait.

use std::collections::BTreeSet;

use serde_json::{Value as Json, json};
use skep_api::stack::StartCondition;

use super::{Converter, Service};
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
    pub(super) fn scheduling_gates(&mut self, service: &Service<'_>) -> Vec<Json> {
        let mut gates = Vec::new();
        for (key, dependency) in service.node["depends_on"].entries() {
            let Some(other) = self
                .services
                .iter()
                .find(|other| other.key == key && other.replicas() != Some(0))
            else {
                continue;
            };
            let condition = condition(dependency);
            if condition == StartCondition::Healthy && !other.node["healthcheck"]["test"].is_set() {
                let message = format!(
                    "`{key}` counts as healthy once it runs, as an image's HEALTHCHECK is not used: give it a `healthcheck.test`"
                );
                self.report.warn(&dependency.at, message);
            }
            if dependency["restart"].is_true() {
                self.report.warn(
                    &dependency["restart"].at,
                    "ignored: use `skep rollout restart` after the dependency's update",
                );
            }
            gates.push(json!({"name": condition.gate(&other.name)}));
        }
        gates
    }

    /// True if another service waits for this one to complete.
    pub(super) fn is_awaited(&self, service: &Service<'_>) -> bool {
        self.services
            .iter()
            .any(|other| condition(&other.node["depends_on"][service.key]) == StartCondition::Completed)
    }
}
