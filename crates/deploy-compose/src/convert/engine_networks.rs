//! Puts a stack on networks of the engine, besides the pod network, if it needs what only those have: containers outside of skep,
//! fixed addresses, or a proxy that asks the engine for addresses. docs/decisions/0047-stacks-on-networks-of-the-engine.md

use std::{
    collections::{BTreeMap, BTreeSet},
    net::IpAddr,
};

use skep_api::marks::ENGINE_NETWORKS;
use skep_api::{
    Cidr,
    stack::{ENGINE_SOCKET, EngineNetwork, STACK, Subnet},
};

use super::{
    Converter, Service, networks,
    storage::{Data, DataLocation, Mounts},
    traefik,
};
use crate::{Report, node::Node};

impl Converter<'_> {
    /// All of a stack's networks or none, because the engine's names take precedence: a stranger's `db` would hide its own.
    pub(super) fn needs_engine_networks(&self) -> bool {
        self.services.iter().any(|service| {
            let host = &self.by_key[service.host];
            let mut usable = networks::keys(host)
                .into_iter()
                .filter(|key| !self.is_attached(key) && self.obstacle(host, key).is_none());
            usable.any(|key| self.needs(service, key))
        })
    }

    fn needs(&self, service: &Service<'_>, key: &str) -> bool {
        let site = &self.options.site;
        let existing = site.surroundings.networks.get(&self.engine_name(key));
        // A restricted user cannot tell whether pod security would refuse the pods, unless the network was granted.
        let is_permitted = !site.is_restricted || self.is_shared_network(key);
        self.has_joined(service, key)
            || service.node["labels"][ENGINE_NETWORKS].str() == "true"
            || fixed_addresses(service, key).next().is_some()
            || is_permitted && traefik::asks_engine(service)
            || existing.is_some_and(|network| self.is_shared_network(key) || !network.neighbours.is_empty())
    }

    fn has_joined(&self, service: &Service<'_>, key: &str) -> bool {
        let deployed = self.options.site.surroundings.workloads.get(&service.name);
        deployed.is_some_and(|workload| workload.networks.contains(&self.engine_name(key)))
    }

    /// Why a service stays off a network of the engine.
    fn obstacle(&self, service: &Service<'_>, key: &str) -> Option<String> {
        let site = &self.options.site;
        let around = &site.surroundings;
        let name = self.engine_name(key);
        let is_placed = service.is_global() || service.node["deploy"]["placement"].is_set();
        let is_swarms = around.networks.get(&name).map_or(
            self.project.root["networks"][key]["driver"].str() == "overlay",
            |network| !network.is_local,
        );
        Some(if service.node["labels"][ENGINE_NETWORKS].str() == "false" {
            format!("its label {ENGINE_NETWORKS} is false")
        } else if around.forbids_host_paths {
            "the namespace's pod security keeps pods from the engine".to_owned()
        } else if is_placed && !around.has_one_node {
            "its `deploy` section chooses its nodes".to_owned()
        } else if self.has_joined(service, key) {
            return None;
        } else if is_swarms || matches!(name.as_str(), "bridge" | "host" | "none") {
            format!("{name} is no user-defined network of one machine")
        } else if self.is_shared_network(key) && !self.is_allowed_network(&name) {
            format!("no administrator has allowed the network {name}")
        } else {
            format!("it runs on node {}", self.other_node(service)?)
        })
    }

    /// Adds the service's networks of the engine, and names what is lost where it cannot join one.
    pub(super) fn join_engine_networks(&mut self, service: &Service<'_>, mounts: &mut Mounts) {
        let site = &self.options.site;
        for key in networks::keys(service)
            .into_iter()
            .filter(|_| service.host == service.key)
        {
            if self.is_attached(key) {
                continue;
            }
            if let Some(obstacle) = self.obstacle(service, key) {
                self.report_losses(service, key, &obstacle);
            } else if self.uses_engine_networks {
                let network = self.engine_network(service, key);
                let is_here =
                    site.surroundings.networks.contains_key(&network.name) && !self.has_joined(service, key);
                if site.node.is_none()
                    && !site.surroundings.has_one_node
                    && !self.has_joined(service, key)
                    && self.is_shared_network(key)
                {
                    let message = "each node's engine has a network of its own under this name: of several nodes, deploy on the one with the other containers";
                    self.report.warn(&self.project.root["networks"][key].at, message);
                }
                mounts.data.push(Data {
                    location: DataLocation::Network(network.name.clone()),
                    node: site.node.clone().filter(|_| is_here),
                });
                mounts.grant(ENGINE_SOCKET);
                mounts.engine_networks.push(network);
            }
        }
    }

    fn report_losses(&mut self, service: &Service<'_>, key: &str, obstacle: &str) {
        let name = self.engine_name(key);
        for address in fixed_addresses(service, key) {
            self.report.error(&address.at, format!("a fixed address needs a network of the engine, but {obstacle}: change that, or remove the address and use the service's name"));
        }
        let existing = self.options.site.surroundings.networks.get(&name);
        let neighbours = Vec::from_iter(
            existing
                .iter()
                .flat_map(|network| &network.neighbours)
                .map(String::as_str),
        );
        if !neighbours.is_empty() {
            self.report.warn(&service.node.at, format!("as {obstacle}, it is cut off from these containers on network {name}; move them to skep too, or publish ports: {}", neighbours.join(", ")));
        }
    }

    pub(super) fn engine_network(&mut self, service: &Service<'_>, key: &str) -> EngineNetwork {
        let definition = &self.project.root["networks"][key];
        let configs = definition["ipam"]["config"]
            .items()
            .iter()
            .filter(|config| config["subnet"].is_set());
        let subnets: Vec<Subnet> = configs.filter_map(|config| subnet(config, self.report)).collect();
        let name = self.engine_name(key);
        let mut addresses = Vec::new();
        for node in fixed_addresses(service, key) {
            let known = (!definition["external"].is_true()).then_some(&subnets[..]);
            let address = fixed_address(service, node.str(), known).and_then(|address| {
                match self
                    .output
                    .fixed_addresses
                    .insert((name.clone(), address), service.key.to_owned())
                {
                    Some(other) => Err(format!("`{other}` has this address too: choose another one")),
                    None => Ok(address),
                }
            });
            addresses.extend(self.report.keep(&node.at, address));
        }
        EngineNetwork {
            name,
            aliases: self.aliases(service, key),
            addresses,
            subnets,
            internal: definition["internal"].is_true(),
            labels: self.network_labels(key),
        }
    }

    fn aliases(&self, service: &Service<'_>, key: &str) -> Vec<String> {
        let node = service.node;
        let numbered = format!("{}-{}-1", self.project.name(), service.key);
        let mut aliases = BTreeSet::from([service.key, node["container_name"].filled().unwrap_or(&numbered)]);
        aliases.extend(node["networks"][key]["aliases"].texts());
        aliases.into_iter().map(str::to_owned).collect()
    }

    /// With its own labels, Compose accepts the network when the project goes back to it.
    fn network_labels(&self, key: &str) -> BTreeMap<String, String> {
        let labels = [
            (STACK, self.options.name.as_str()),
            ("com.docker.compose.project", self.project.name()),
            ("com.docker.compose.network", key),
        ];
        let is_own = !self.project.root["networks"][key]["external"].is_true();
        labels
            .into_iter()
            .filter(|_| is_own)
            .map(|(name, value)| (name.to_owned(), value.to_owned()))
            .collect()
    }
}

pub(super) fn fixed_addresses<'a>(
    service: &Service<'a>,
    key: &str,
) -> impl Iterator<Item = &'a Node> + use<'a> {
    let network = &service.node["networks"][key];
    [&network["ipv4_address"], &network["ipv6_address"]]
        .into_iter()
        .filter(|address| address.filled().is_some())
}

/// The subnets of an external network are not known.
fn fixed_address(service: &Service<'_>, text: &str, subnets: Option<&[Subnet]>) -> Result<IpAddr, String> {
    let address = text
        .parse()
        .map_err(|_| format!("`{text}` is not an address: write it like 172.28.0.5"))?;
    let contains =
        |subnet: &Subnet| Cidr::parse_lenient(&subnet.cidr).is_some_and(|cidr| cidr.contains(address));
    if !service.is_single() {
        Err(
            "several pods would have this address: remove it, or write one replica without `start-first`"
                .to_owned(),
        )
    } else if subnets.is_some_and(|subnets| !subnets.iter().any(contains)) {
        Err(format!(
            "no subnet of the network contains {address}: state one under its `ipam.config`"
        ))
    } else {
        Ok(address)
    }
}

fn subnet(config: &Node, report: &mut Report) -> Option<Subnet> {
    let text = config["subnet"].str();
    let parsed = Cidr::parse_lenient(text)
        .ok_or_else(|| format!("`{text}` is not a subnet: write it like 172.28.0.0/16"));
    Some(Subnet {
        cidr: report.keep(&config["subnet"].at, parsed)?.to_string(),
        range: config["ip_range"].str().to_owned(),
        gateway: config["gateway"].str().to_owned(),
    })
}
