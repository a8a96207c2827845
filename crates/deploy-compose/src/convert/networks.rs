//! Networks: a pod has a label for each of its networks, and a NetworkPolicy admits only pods that share one.

use std::collections::BTreeSet;

use serde_json::{Value as Json, json};
use skep_api::{Kind, names};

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
    /// Adds the service's policy, and returns the labels of its networks.
    pub(super) fn networks(&mut self, service: &Service<'_>, published: &[Port<'_>]) -> Vec<String> {
        if service.uses_host_network() {
            return Vec::new();
        }
        let keys = keys(service);
        let labels: Vec<String> = keys.iter().map(|key| self.network_label(key)).collect();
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

    /// The label has Docker's name of the network, under which other stacks can join it.
    fn network_label(&mut self, key: &str) -> String {
        let network = &self.project.root["networks"][key];
        unsupported::network(network, self.report);
        let name = match network["name"].filled() {
            Some(name) => name.to_owned(),
            None if network["external"].is_true() => key.to_owned(),
            None => format!("{}_{key}", self.options.name),
        };
        if name == "host" {
            self.report.error(
                &network.at,
                "the node's network cannot be joined: write `network_mode: host` in the service",
            );
        }
        let name = if names::label_value(&name).is_none() {
            name
        } else {
            hash(&name.into())
        };
        format!("network.skep.io/{name}")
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
