//! Names in DNS: a Service for each service name and alias. They are headless, so that every port of the pods is reachable.
//! A further Service gives each service an address that outlasts its pods.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Value as Json, json};
use skep_api::{
    Kind,
    stack::{ALL_PORTS, BALANCED, COMPOSE_NAME, NETWORKS, STABLE_ADDRESS},
};

use super::{Converter, Service, checked_name, fields::flag, networks, ports};
use crate::{Location, Report};

/// The names of a stack, by the name of their Service.
pub(super) struct Names<'a>(BTreeMap<String, Name<'a>>);

struct Name<'a> {
    at: &'a Location,
    spellings: BTreeSet<String>,
    /// The services that answer to it; never empty.
    holders: Vec<&'a Service<'a>>,
    /// The keys of the networks on which other stacks find it.
    networks: BTreeSet<&'a str>,
}

impl Names<'_> {
    /// The labels by which the Services select a service's pods.
    pub(super) fn labels(&self, service: &Service<'_>) -> Vec<String> {
        let own = self.0.iter().filter(|(_, name)| name.is_held_by(service));
        own.map(|(name, _)| label(name)).collect()
    }

    /// The label that selects the pods of this service alone: that of its own name, unless another service has that as an alias.
    fn exclusive_label(&self, service: &Service<'_>) -> Option<String> {
        let own = self.0.get_key_value(&service.name);
        let mut candidates = own.into_iter().chain(&self.0);
        let (object, _) = candidates.find(|(_, name)| name.holders.len() == 1 && name.is_held_by(service))?;
        Some(label(object))
    }

    /// The name of the Service with a service's stable address: `NAME-vip`, with a number if the file uses that name itself.
    fn stable_object(&self, service: &Service<'_>) -> String {
        let mut object = format!("{}-vip", service.name);
        let mut number = 1;
        while self.0.contains_key(&object) {
            number += 1;
            object = format!("{}-vip-{number}", service.name);
        }
        object
    }
}

impl Name<'_> {
    fn is_held_by(&self, service: &Service<'_>) -> bool {
        self.holders.iter().any(|holder| holder.key == service.key)
    }
}

fn label(name: &str) -> String {
    format!("{}{name}", skep_api::marks::NAME_LABEL)
}

impl<'a> Converter<'a> {
    /// Adds the Services.
    pub(super) fn discovery(&mut self) -> Names<'a> {
        let mut names = Names(BTreeMap::new());
        for service in self.services {
            self.add_name(
                &mut names,
                service.key,
                &service.node.at,
                service,
                networks::keys(service),
            );
        }
        for service in self.services {
            self.add_aliases(&mut names, service);
            self.add_links(&mut names, service);
        }
        for (object, name) in &names.0 {
            let forms = self.forms(object, name);
            let spec = Self::service_spec(object, name, self.report);
            let annotations = json!({
                COMPOSE_NAME: forms.join(","),
                NETWORKS: self.visible_on(object, &name.networks),
                STABLE_ADDRESS: self.stable_address(name, &spec, &names),
            });
            self.emit(
                name.at,
                Kind::Service,
                object,
                json!({"metadata": {"annotations": annotations}, "spec": spec}),
            );
        }
        names
    }

    /// Adds the Service with the stable address for a name of one service, and returns its name.
    fn stable_address(&mut self, name: &Name<'_>, spec: &Json, names: &Names<'_>) -> Option<String> {
        let [service] = name.holders[..] else { return None };
        let is_wanted = spec["clusterIP"] == "None"
            && service.node["deploy"]["endpoint_mode"].str() != "dnsrr"
            && !networks::keys(self.service(service.host)?).is_empty()
            && !self.runs_to_completion(service);
        if !is_wanted {
            return None;
        }
        let object = names.stable_object(service);
        // `replicas` is common in files for Compose, which lists all addresses.
        let is_balanced = service.node["deploy"]
            .keys()
            .any(|key| !matches!(key, "resources" | "replicas"));
        let spec = json!({
            "selector": {names.exclusive_label(service)?: "true"},
            // A cluster IP needs a port; this one is `discard`.
            "ports": [{"name": "all", "port": 9}],
            "publishNotReadyAddresses": spec["publishNotReadyAddresses"],
        });
        let annotations = json!({ALL_PORTS: if is_balanced { BALANCED } else { "true" }});
        self.emit(
            name.at,
            Kind::Service,
            &object,
            json!({"metadata": {"annotations": annotations}, "spec": spec}),
        );
        Some(object)
    }

    /// The inputs from which the cluster's DNS derives Docker's names: spellings, the beginnings of container names, and networks after a dot.
    fn forms(&self, object: &str, name: &Name<'_>) -> Vec<String> {
        let project = self.project.name();
        let mut more = BTreeSet::new();
        for holder in &name.holders {
            if holder.name == object && holder.node["container_name"].filled().is_none() {
                more.extend(['-', '_'].map(|joint| format!("{project}{joint}{}{joint}", holder.key)));
            }
            for key in networks::keys(holder) {
                let network = &self.project.root["networks"][key];
                more.insert(match network["name"].filled() {
                    Some(name) => format!(".{name}"),
                    None if network["external"].is_true() => format!(".{key}"),
                    None => format!(".{project}_{key}"),
                });
            }
        }
        let forms = name.spellings.iter().chain(&more);
        forms.map(|form| form.to_ascii_lowercase()).collect()
    }

    fn add_aliases(&mut self, names: &mut Names<'a>, service: &'a Service<'a>) {
        let node = service.node;
        for (key, network) in node["networks"].entries() {
            for alias in network["aliases"].items() {
                self.add_name(names, alias.str(), &alias.at, service, [key].into());
            }
        }
        let implied = [&node["container_name"], &node["hostname"]];
        for alias in implied
            .into_iter()
            .filter(|name| checked_name(name.str()).is_ok())
        {
            self.add_name(names, alias.str(), &alias.at, service, networks::keys(service));
        }
    }

    fn add_links(&mut self, names: &mut Names<'a>, service: &'a Service<'a>) {
        for link in service.node["links"].items() {
            let (key, alias) = link.str().split_once(':').unwrap_or((link.str(), link.str()));
            self.project
                .check_reference("service", key, &link.at, self.report);
            if let Some(other) = self.service(key) {
                self.add_name(names, alias, &link.at, other, BTreeSet::new());
            }
        }
    }

    fn add_name(
        &mut self,
        names: &mut Names<'a>,
        spelling: &str,
        at: &'a Location,
        service: &'a Service<'a>,
        visible_on: BTreeSet<&'a str>,
    ) {
        let Some(object) = self.report.keep(at, checked_name(spelling)) else {
            return;
        };
        let name = names.0.entry(object).or_insert_with(|| Name {
            at,
            spellings: BTreeSet::new(),
            holders: vec![service],
            networks: BTreeSet::new(),
        });
        name.networks.extend(visible_on);
        let is_new_spelling = name.spellings.insert(spelling.to_ascii_lowercase());
        if name.is_held_by(service) {
            return;
        }
        let first = name.holders[0];
        if is_new_spelling || networks::keys(first).is_disjoint(&networks::keys(service)) {
            self.report.error(at, format!("`{spelling}` would also lead to `{}`, as names hold in the whole stack: choose another one", first.key));
        }
        name.holders.push(service);
    }

    fn service_spec(object: &str, name: &Name<'_>, report: &mut Report) -> Json {
        let first = name.holders[0];
        let mode = &first.node["deploy"]["endpoint_mode"];
        let selector = json!({label(object): "true"});
        if mode.str() == "vip" {
            let ports = ports::declared(first.node, report);
            if !ports.is_empty() {
                return json!({"selector": selector, "ports": ports});
            }
        }
        // Without another pod to turn to, the name resolves from the start, as with Compose: health checks may use it.
        let is_single = name.holders.len() == 1
            && first.replicas().unwrap_or(1) == 1
            && !first.is_global()
            && !first.starts_first();
        json!({"selector": selector, "clusterIP": "None", "publishNotReadyAddresses": flag(is_single)})
    }
}
