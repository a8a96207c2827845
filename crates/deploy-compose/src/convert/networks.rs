//! Networks: a pod has a label for each of its networks, and a NetworkPolicy admits only pods that share one.

use std::collections::BTreeSet;

use serde_json::{Value as Json, json};
use skep_api::{
    Kind, names,
    stack::{ALLOW_NETWORKS, NETWORK_LABEL, object_name, owns_network},
};

use super::{Converter, Service, fields::hash, ports::Port, unsupported};

/// The networks of a service, by their keys in the file.
pub(super) fn keys<'a>(service: &Service<'a>) -> BTreeSet<&'a str> {
    let mut keys: BTreeSet<&str> = service.node["networks"].keys().collect();
    if keys.is_empty() && !matches!(service.node["network_mode"].str(), "host" | "none") {
        keys.insert("default");
    }
    keys
}

impl Converter<'_> {
    /// Adds the service's policy, and returns the labels of its networks. The proxy of any node may connect to the `proxied` port.
    pub(super) fn networks(
        &mut self,
        service: &Service<'_>,
        published: &[Port<'_>],
        proxied: Option<u16>,
    ) -> Vec<String> {
        if service.uses_host_network() {
            return Vec::new();
        }
        let keys = keys(service);
        keys.iter().for_each(|key| self.check_network(key));
        let names = keys.iter().flat_map(|key| self.network_names(key));
        let labels: Vec<String> = names.map(|name| format!("{NETWORK_LABEL}{name}")).collect();
        let is_internal = keys
            .iter()
            .all(|key| self.project.root["networks"][key]["internal"].is_true());
        let peers: Vec<Json> = labels
            .iter()
            .map(|label| json!({"namespaceSelector": {}, "podSelector": {"matchLabels": {label: "true"}}}))
            .collect();
        let ports: Vec<Json> = published
            .iter()
            .filter(|port| !port.is_loopback())
            .map(|port| json!({"port": port.target, "protocol": port.protocol}))
            .chain(proxied.map(|port| json!({"port": port, "protocol": "TCP"})))
            .collect();
        // A rule with an empty list would allow everything.
        let rule = |key: &str, list: &[Json]| (!list.is_empty()).then(|| json!({key: list}));
        let spec = json!({
            "podSelector": self.selector(service),
            "policyTypes": if is_internal { json!(["Ingress", "Egress"]) } else { json!(["Ingress"]) },
            "ingress": rule("from", &peers).into_iter().chain(rule("ports", &ports)).collect::<Json>(),
            "egress": rule("to", &peers).filter(|_| is_internal).as_slice(),
        });
        self.emit_for(service, Kind::NetworkPolicy, &service.name, json!({"spec": spec}));
        labels
    }

    /// The name that Compose gives a network in the engine.
    pub(super) fn engine_name(&self, key: &str) -> String {
        let project = self.project.name();
        let is_same = object_name(project) == self.options.name;
        self.name_in(if is_same { project } else { &self.options.name }, key)
    }

    fn name_in(&self, project: &str, key: &str) -> String {
        let network = &self.project.root["networks"][key];
        match network["name"].filled() {
            Some(name) => name.to_owned(),
            None if network["external"].is_true() => key.to_owned(),
            None => format!("{project}_{key}"),
        }
    }

    /// The names under which other stacks join a network: two if the project's name has a `_`, which a stack's cannot.
    fn network_names(&self, key: &str) -> BTreeSet<String> {
        let for_label = |name: String| {
            if names::label_value(&name).is_none() {
                name
            } else {
                hash(&name.into())
            }
        };
        [self.name_in(&self.options.name, key), self.engine_name(key)]
            .map(for_label)
            .into()
    }

    /// True if the network's services get a second interface. An external network is one of the engine, whatever its driver.
    pub(super) fn is_attached(&self, key: &str) -> bool {
        let network = &self.project.root["networks"][key];
        matches!(network["driver"].str(), "macvlan" | "ipvlan") && !network["external"].is_true()
    }

    /// True if the file names a network, so that other projects may mean the same.
    pub(super) fn is_shared_network(&self, key: &str) -> bool {
        let network = &self.project.root["networks"][key];
        let is_own = |name: &str| name == format!("{}_{key}", self.project.name());
        network["external"].is_true() || network["name"].filled().is_some_and(|name| !is_own(name))
    }

    pub(super) fn is_allowed_network(&self, name: &str) -> bool {
        let allowed = self.options.site.surroundings.allowed_networks.as_ref();
        owns_network(&self.options.name, name) || allowed.is_none_or(|allowed| allowed.contains(name))
    }

    /// Those of these networks on which other stacks may find the Service `object`, for its annotation.
    pub(super) fn visible_on(&mut self, object: &str, keys: &BTreeSet<&str>) -> Option<String> {
        let held = self.options.site.surroundings.named_on.get(object);
        let mut visible = Vec::new();
        for key in keys {
            for name in self.network_names(key) {
                if self.is_allowed_network(&name) || held.is_some_and(|held| held.contains(&name)) {
                    visible.push(name);
                } else if self.is_shared_network(key) {
                    let stack = &self.options.name;
                    let message = format!(
                        "others on this network find new services only as {stack}_SERVICE: an administrator allows their names with `skep annotate namespace {stack} {ALLOW_NETWORKS}={name}`"
                    );
                    self.report.warn(&self.project.root["networks"][*key].at, message);
                }
            }
        }
        (!visible.is_empty()).then(|| visible.join(","))
    }

    fn check_network(&mut self, key: &str) {
        let network = &self.project.root["networks"][key];
        if !self.is_attached(key) {
            unsupported::network(network, self.uses_engine_networks, self.report);
        }
        if self.engine_name(key) == "host" {
            self.report.error(
                &network.at,
                "the node's network cannot be joined: write `network_mode: host` in the service",
            );
        }
    }

    pub(super) fn check_network_mode(&mut self, service: &Service<'_>) {
        let mode = &service.node["network_mode"];
        match mode.str() {
            "" | "host" | "none" | "bridge" | "default" => {}
            other if other.starts_with("service:") || other.starts_with("container:") => {}
            other => self.report.error(
                &mode.at,
                format!("`{other}` is not supported: write host, none or service:NAME"),
            ),
        }
    }
}
