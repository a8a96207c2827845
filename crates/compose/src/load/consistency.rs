//! Checks that the parts of a project fit together, whether or not skep can run it.

use std::collections::BTreeSet;

use super::Project;
use crate::{Location, Report, node::Node};

impl Project {
    /// Reports the names that refer to nothing, and keys that exclude each other. [`convert()`](crate::convert()) does so too.
    pub fn check(&self, report: &mut Report) {
        for (_, service) in self.root["services"].entries() {
            if service["image"].filled().is_none() && !service["build"].or(&service["provider"]).is_set() {
                report.error(&service.at, "`image` is missing: add it, or `build`");
            }
            let mode = &service["network_mode"];
            if mode.filled().is_some() && service["networks"].keys().next().is_some() {
                report.error(&mode.at, "excludes `networks`: keep one of them");
            }
            for (what, name, at) in references(service) {
                self.check_reference(what, name, at, report);
            }
        }
        self.check_order(report);
    }

    fn check_reference(&self, what: &str, name: &str, at: &Location, report: &mut Report) {
        let section = &self.root[format!("{what}s").as_str()];
        if what == "service" && self.disabled.contains(name) {
            report.error(
                at,
                format!("the profile of `{name}` is not enabled: pass --profile"),
            );
        } else if section.get(name).is_none() && (what, name) != ("network", "default") {
            let advice = format!("declare it under the top-level `{what}s`");
            report.unknown(at, what, name, section.keys(), &advice);
        }
    }

    fn check_order(&self, report: &mut Report) {
        let services = &self.root["services"];
        let needs = |service| references(service).filter(|(what, ..)| *what == "service");
        let mut waiting: BTreeSet<&str> = services.keys().collect();
        while let Some(free) = waiting
            .iter()
            .copied()
            .find(|name| needs(&services[name]).all(|(_, other, _)| !waiting.contains(other)))
        {
            waiting.remove(free);
        }
        if let Some(first) = waiting.first() {
            let names = Vec::from_iter(waiting.iter().copied()).join(", ");
            let message = format!("a cycle keeps {names} from starting: remove one of their dependencies");
            report.error(&services[first].at, message);
        }
    }
}

/// The services that a service needs without `depends_on`, and whether Compose restarts it with them.
pub(super) fn implied_dependencies(service: &Node) -> impl Iterator<Item = (&str, &Location, bool)> {
    let named = |key, restart| {
        let items = service[key].items().iter();
        let own = items.filter(|item| !item.str().starts_with("container:"));
        own.map(move |item| {
            (
                item.str().split(':').next().unwrap_or_default(),
                &item.at,
                restart,
            )
        })
    };
    let shared = ["network_mode", "ipc", "pid"]
        .map(|key| &service[key])
        .into_iter();
    let shared = shared.filter_map(|mode| Some((mode.str().strip_prefix("service:")?, &mode.at, true)));
    named("links", true)
        .chain(shared)
        .chain(named("volumes_from", false))
}

/// Kind, name and place of all that a service cannot do without.
fn references(service: &Node) -> impl Iterator<Item = (&str, &str, &Location)> {
    let keys = [("network", "networks"), ("service", "depends_on")].into_iter();
    let keys = keys.flat_map(|(what, key)| {
        let required = service[key]
            .entries()
            .filter(|(_, node)| !node["required"].is_false());
        required.map(move |(name, node)| (what, name, &node.at))
    });
    let sources = [
        ("volume", "volumes"),
        ("secret", "secrets"),
        ("config", "configs"),
    ]
    .into_iter();
    let sources = sources.flat_map(|(what, key)| {
        let items = service[key].items().iter();
        let named = items.filter(|item| matches!(item["type"].str(), "" | "volume"));
        named.filter_map(move |item| Some((what, item["source"].filled()?, &item.at)))
    });
    let implied = implied_dependencies(service).map(|(name, at, _)| ("service", name, at));
    keys.chain(sources).chain(implied)
}
