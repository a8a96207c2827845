//! Checks that the parts of a project fit together, whether or not skep can run it, and orders its services.

use std::collections::BTreeSet;

use super::Project;
use crate::{Location, Report, node::Node};

/// Services that another one needs, each with the location of the reference.
type Needs<'a> = Vec<(&'a str, &'a Location)>;

impl Project {
    /// Reports all that Compose refuses of the merged files. [`convert()`](crate::convert()) is more lenient: it accepts
    /// cycles of `links` and `volumes_from`.
    pub fn check(&self, report: &mut Report) {
        self.check_stated(report);
        for (_, service) in self.root["services"].entries() {
            for (name, at, _) in implied_dependencies(service) {
                self.check_reference("service", name, at, report);
            }
        }
        self.order(report, |service| {
            let implied = implied_dependencies(service).map(|(name, at, _)| (name, at));
            stated_dependencies(service).into_iter().chain(implied).collect()
        });
    }

    /// Reports missing images, keys that exclude each other, and the networks, volumes, secrets, configs and `depends_on` that
    /// refer to nothing.
    pub(crate) fn check_stated(&self, report: &mut Report) {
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
            warn_of_ignored(service, report);
        }
    }

    /// Reports the name of a `service`, `network`, `volume`, `secret` or `config` that is not defined.
    pub(crate) fn check_reference(&self, what: &str, name: &str, at: &Location, report: &mut Report) {
        let section = &self.root[format!("{what}s").as_str()];
        match what {
            "volume" if name.contains('/') => report.error(
                at,
                format!("`{name}` is not a volume's name: begin a path with `./` or `/`"),
            ),
            _ if section.get(name).is_some() || (what, name) == ("network", "default") => {}
            "service" if self.disabled.contains(name) => report.error(
                at,
                format!("the profile of `{name}` is not enabled: pass --profile, or write `required: false` under `depends_on`"),
            ),
            "service" => report.unknown(at, what, name, section.keys(), "define it under `services`"),
            _ => {
                let advice = format!("declare it under the top-level `{what}s`");
                report.unknown(at, what, name, section.keys(), &advice);
            }
        }
    }

    /// The keys of the services, each after those in its `depends_on`. Reports cycles.
    pub(crate) fn start_order(&self, report: &mut Report) -> Vec<&str> {
        self.order(report, stated_dependencies)
    }

    fn order(&self, report: &mut Report, needs: fn(&Node) -> Needs<'_>) -> Vec<&str> {
        let services = &self.root["services"];
        let mut search = Search {
            services,
            needs,
            report,
            path: Vec::new(),
            done: BTreeSet::new(),
            ordered: Vec::new(),
        };
        services.keys().for_each(|key| search.visit(key));
        search.ordered
    }
}

/// A depth-first search.
struct Search<'a, 'r> {
    services: &'a Node,
    needs: fn(&Node) -> Needs<'_>,
    report: &'r mut Report,
    path: Vec<&'a str>,
    done: BTreeSet<&'a str>,
    ordered: Vec<&'a str>,
}

impl<'a> Search<'a, '_> {
    fn visit(&mut self, key: &'a str) {
        let Some(service) = self.services.get(key).filter(|_| !self.done.contains(key)) else {
            return;
        };
        self.path.push(key);
        for (other, at) in (self.needs)(service) {
            if self.done.contains(other) {
                continue;
            }
            match self.path.iter().position(|earlier| *earlier == other) {
                Some(start) => {
                    let cycle = self.path[start..].join(" -> ");
                    let message = format!("cycle {cycle} -> {other}: remove one of these dependencies");
                    self.report.error(at, message);
                }
                None => self.visit(other),
            }
        }
        self.path.pop();
        self.done.insert(key);
        self.ordered.push(key);
    }
}

/// Compose refuses these, but released versions have accepted them.
fn warn_of_ignored(service: &Node, report: &mut Report) {
    let scale = &service["scale"];
    let counts = scale.number().zip(service["deploy"]["replicas"].number());
    if counts.is_some_and(|(scale, replicas)| scale != replicas) {
        report.warn(
            &scale.at,
            "ignored, as `deploy.replicas` differs: keep one of them",
        );
    }
    let grants = service["secrets"]
        .items()
        .iter()
        .chain(service["configs"].items());
    for grant in grants.filter(|grant| grant["source"].filled().is_none()) {
        report.warn(
            &grant.at,
            "ignored, as `source` is empty: write a name, or remove the entry",
        );
    }
}

fn stated_dependencies(service: &Node) -> Needs<'_> {
    let entries = service["depends_on"].entries();
    entries.map(|(key, dependency)| (key, &dependency.at)).collect()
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

/// Kind, name and place of the definitions that a service names and cannot do without.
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
    keys.chain(sources)
}
