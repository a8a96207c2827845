//! Networks with the driver `macvlan` or `ipvlan` become NetworkAttachmentDefinitions, and their services get a second interface.

use std::net::IpAddr;

use serde_json::{Value as Json, json};
use skep_api::{Cidr, stack::member_name};
use skep_net_plan::attachment::{HardwareAddress, Network, Range, definition_kind};

use super::{Converter, Service, engine_networks::fixed_addresses, networks, output::remove_empty};
use crate::{Report, node::Node};

const IGNORED: &str = "ignored: skep reads `parent`, the mode and the MTU of such a network";
const MTU: &str = "com.docker.network.driver.mtu";

impl Converter<'_> {
    /// Adds the service's networks of these drivers, and returns the annotation that asks for them.
    pub(super) fn attachments(&mut self, service: &Service<'_>) -> Option<String> {
        let all = networks::keys(service);
        let keys = Vec::from_iter(all.iter().copied().filter(|key| self.is_attached(key)));
        let mut selections = Vec::new();
        for key in &keys {
            let network = &self.project.root["networks"][*key];
            let config = self.cni_config(key).to_string();
            let parsed = Network::parse(&config)
                .map_err(|problem| format!("its NetworkAttachmentDefinition would be invalid: {problem}"));
            self.report.keep(&network.at, parsed);
            self.emit(
                &network.at,
                definition_kind(),
                &member_name(key),
                json!({"spec": {"config": config}}),
            );
            let mut selection = self.selection(service, key, selections.is_empty());
            // As in Docker, a service without another network reaches the outside through the subnet's gateway.
            if selections.is_empty()
                && keys.len() == all.len()
                && !network["internal"].is_true()
                && !is_dhcp(network)
            {
                selection["default-route"] = json!([]);
            }
            selections.push(selection);
        }
        (!selections.is_empty()).then(|| Json::from(selections).to_string())
    }

    /// A hash of the service's networks of these drivers: a pod keeps its interfaces, so a change has to replace it.
    pub(super) fn attachments_hash(&self, service: &Service<'_>) -> String {
        let keys = networks::keys(service)
            .into_iter()
            .filter(|key| self.is_attached(key));
        super::fields::hash(
            &keys
                .map(|key| self.project.root["networks"][key].to_json())
                .collect(),
        )
    }

    fn selection(&mut self, service: &Service<'_>, key: &str, is_first: bool) -> Json {
        let network = &self.project.root["networks"][key];
        let own = &service.node["networks"][key];
        let mac = if is_first {
            own["mac_address"].or(&service.node["mac_address"])
        } else {
            &own["mac_address"]
        };
        if let Some(text) = mac.filled() {
            self.report.keep(&mac.at, text.parse::<HardwareAddress>());
            if !service.is_single() || network["driver"].str() != "macvlan" {
                self.report.error(
                    &mac.at,
                    "it needs the driver macvlan, and one replica without `start-first`",
                );
            }
        }
        let addresses = self.engine_network(service, key).addresses;
        let mut selection = json!({"name": member_name(key), "ips": addresses, "mac": mac.filled(), "interface": own["interface_name"].filled()});
        remove_empty(&mut selection);
        selection
    }

    fn cni_config(&mut self, key: &str) -> Json {
        let network = &self.project.root["networks"][key];
        let driver = network["driver"].str();
        let options = &network["driver_opts"];
        let mode = format!("{driver}_mode");
        let unknown = options
            .entries()
            .filter(|(name, _)| !["parent", MTU, mode.as_str()].contains(name));
        for (_, option) in unknown.chain(network["ipam"]["options"].entries()) {
            self.report.warn(&option.at, IGNORED);
        }
        if options["parent"].filled().is_none() {
            self.report.error(
                &network.at,
                "name the node's interface, as in `driver_opts: {parent: eth0}`",
            );
        }
        let mtu = options[MTU]
            .scalar()
            .map(|text| text.parse::<u32>().map_or(Json::from(text), Json::from));
        let mut config = json!({
            "cniVersion": "1.0.0",
            "type": driver,
            "master": options["parent"].str(),
            "mode": options[mode.as_str()].filled(),
            "mtu": mtu,
            "ipam": self.ipam(key),
        });
        remove_empty(&mut config);
        config
    }

    fn ipam(&mut self, key: &str) -> Json {
        let network = &self.project.root["networks"][key];
        if is_dhcp(network) {
            return json!({"type": "dhcp"});
        }
        let configs = network["ipam"]["config"].items();
        if configs.is_empty() || !matches!(network["ipam"]["driver"].str(), "" | "default") {
            self.report.error(
                &network.at,
                "state the network's subnet under `ipam.config`, or write `ipam: {driver: dhcp}`",
            );
            return Json::Null;
        }
        let ranges = configs.iter().map(|config| range(config, self.report));
        let (ipv6, ipv4): (Vec<Json>, Vec<Json>) =
            ranges.partition(|range| range["subnet"].to_string().contains(':'));
        let families = [
            (ipv4, !network["enable_ipv4"].is_false()),
            (ipv6, !network["enable_ipv6"].is_false()),
        ];
        let ranges = families
            .into_iter()
            .filter(|(ranges, is_enabled)| *is_enabled && !ranges.is_empty());
        let auxiliary = configs
            .iter()
            .flat_map(|config| config["aux_addresses"].entries())
            .map(|(_, address)| address);
        let fixed = self
            .services
            .iter()
            .flat_map(|service| fixed_addresses(service, key));
        let reserved = auxiliary
            .chain(fixed)
            .filter_map(|address| address.str().parse::<IpAddr>().ok());
        let excluded = reserved.map(|address| Cidr::new(address, if address.is_ipv4() { 32 } else { 128 }));
        json!({
            "type": "host-local",
            "ranges": Vec::from_iter(ranges.map(|(ranges, _)| ranges)),
            "exclude": Vec::from_iter(excluded),
        })
    }
}

fn is_dhcp(network: &Node) -> bool {
    network["ipam"]["driver"].str() == "dhcp"
}

fn range(config: &Node, report: &mut Report) -> Json {
    let part = config["ip_range"].filled().and_then(|text| {
        report.keep(
            &config["ip_range"].at,
            text.parse::<Cidr>().map_err(|error| error.to_string()),
        )
    });
    json!({
        "subnet": config["subnet"].str(),
        "gateway": config["gateway"].filled(),
        "rangeStart": part.map(|part| part.address),
        "rangeEnd": part.map(Range::end_of),
    })
}
