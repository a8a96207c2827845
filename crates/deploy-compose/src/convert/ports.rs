//! Published ports: a LoadBalancer for the routing mesh, a NodePort for ports without a number, and host ports.

use std::{collections::BTreeMap, net::Ipv4Addr};

use serde_json::{Value as Json, json};
use skep_api::{Kind, stack::LOCALHOST};

use super::{Converter, Service, fields::flag};
use crate::{Report, node::Node, units};

/// The most ports in one list, with ranges expanded.
const PORTS_MAX: usize = 1024;

/// The service and target port behind each port and protocol of the routing mesh.
pub(super) type Published = BTreeMap<(u16, String), (String, u16)>;

/// A single port.
pub(super) struct Port<'a> {
    pub(super) target: u16,
    pub(super) protocol: String,
    published: Option<u16>,
    node: &'a Node,
}

/// The one address at which an item of `ports` is open.
pub(super) fn host_ip(port: &Node) -> Option<&str> {
    port["host_ip"]
        .filled()
        .filter(|ip| !matches!(*ip, "0.0.0.0" | "::"))
}

impl Port<'_> {
    fn host_ip(&self) -> Option<&str> {
        host_ip(self.node)
    }

    /// True if only the pod's node may connect, which every policy allows.
    pub(super) fn is_loopback(&self) -> bool {
        self.host_ip().is_some_and(|ip| ip.starts_with("127."))
    }

    /// True if it is opened only on the pod's node.
    pub(super) fn is_host_port(&self) -> bool {
        self.published.is_some() && (self.node["mode"].str() == "host" || self.host_ip().is_some())
    }

    pub(super) fn of_container(&self) -> Json {
        json!({
            "containerPort": self.target,
            "protocol": self.protocol,
            "hostPort": self.published.filter(|_| self.is_host_port()),
            "hostIP": self.host_ip(),
        })
    }
}

impl Converter<'_> {
    /// Adds the Services for a service's `ports`, and returns these ports.
    pub(super) fn publish<'a>(&mut self, service: &Service<'a>) -> Vec<Port<'a>> {
        let list = &service.node["ports"];
        if service.uses_host_network() && !list.items().is_empty() {
            self.report.warn(
                &list.at,
                "ignored: with `network_mode: host`, the container opens the node's ports itself",
            );
            return Vec::new();
        }
        let ports = expand_all(list, self.report);
        ports.iter().for_each(|port| self.check_port(service, port));
        let mesh = ports.iter().filter(|port| !port.is_host_port());
        let fixed = service_ports(mesh.clone().filter_map(|port| Some((port.published?, port))));
        let random = service_ports(
            mesh.filter(|port| port.published.is_none())
                .map(|port| (port.target, port)),
        );
        let specs = [
            (
                "published",
                fixed,
                json!({"type": "LoadBalancer", "allocateLoadBalancerNodePorts": false}),
            ),
            ("node-ports", random, json!({"type": "NodePort"})),
        ];
        for (suffix, ports, mut spec) in specs.into_iter().filter(|(_, ports, _)| !ports.is_empty()) {
            spec["ports"] = ports.into();
            // Compose opens a port whatever the container's health.
            spec["publishNotReadyAddresses"] = json!(flag(service.is_single() && !service.is_swarms()));
            spec["selector"] = self.selector(service)["matchLabels"].take();
            let at_localhost = self.options.site.opens_localhost && spec["type"] == "LoadBalancer";
            let annotations = at_localhost.then(|| json!({LOCALHOST: "true"}));
            self.emit_for(
                service,
                Kind::Service,
                &format!("{}-{suffix}", service.name),
                json!({"metadata": {"annotations": annotations}, "spec": spec}),
            );
        }
        ports
    }

    fn check_port(&mut self, service: &Service<'_>, port: &Port<'_>) {
        let at = &port.node.at;
        match (port.published, port.host_ip()) {
            (_, Some(ip)) if ip.parse::<Ipv4Addr>().is_err() => self.report.error(
                at,
                format!("`{ip}` is not an IPv4 address: write it like 127.0.0.1:8080:80"),
            ),
            (None, Some(ip)) => self.report.error(
                at,
                format!(
                    "a port at one address needs a number: write it like {ip}:8080:{}",
                    port.target
                ),
            ),
            _ if port.is_host_port() && service.starts_first() => {
                self.report.error(at, "the old pod holds this port of its node, so the new one cannot start first: write `order: stop-first`, or publish it without `mode: host` and address");
            }
            (Some(number), _) if !port.is_host_port() => {
                let own = (service.key.to_owned(), port.target);
                let holder = self
                    .output
                    .published
                    .entry((number, port.protocol.clone()))
                    .or_insert_with(|| own.clone());
                if *holder != own {
                    self.report.error(
                        at,
                        format!(
                            "port {number} is already published by `{}`: choose another one",
                            holder.0
                        ),
                    );
                }
            }
            _ => {}
        }
    }
}

/// The ports under `expose` and `ports`, for a Service with a cluster IP.
pub(super) fn declared(service: &Node, report: &mut Report) -> Vec<Json> {
    let lists = [
        expand_all(&service["expose"], report),
        expand_all(&service["ports"], report),
    ];
    service_ports(lists.iter().flatten().map(|port| (port.target, port)))
}

fn service_ports<'a>(ports: impl Iterator<Item = (u16, &'a Port<'a>)>) -> Vec<Json> {
    let unique: BTreeMap<_, _> = ports
        .map(|(number, port)| ((number, &port.protocol), port))
        .collect();
    let ports = unique.into_iter().map(|((number, protocol), port)| {
        json!({
            "name": format!("{}-{number}", protocol.to_ascii_lowercase()),
            "port": number,
            "targetPort": port.target,
            "protocol": protocol,
            "appProtocol": port.node["app_protocol"].filled(),
        })
    });
    ports.collect()
}

/// The single ports of a list.
pub(super) fn expand_all<'a>(list: &'a Node, report: &mut Report) -> Vec<Port<'a>> {
    /// The memory of the documents for a port, roughly.
    const PORT_BYTES: usize = 4096;
    let mut ports = Vec::new();
    for node in list.items() {
        ports.extend(
            report
                .keep(&node.at, expand(node, PORTS_MAX - ports.len()))
                .unwrap_or_default(),
        );
    }
    report
        .spend(&list.at, ports.len() * PORT_BYTES)
        .map_or_default(|()| ports)
}

/// Of a published range for a single target, the first port is taken.
fn expand(node: &Node, ports_left: usize) -> Result<Vec<Port<'_>>, String> {
    let targets = units::ports(node["target"].str())?;
    let published = node["published"].filled().filter(|text| *text != "0");
    let mut published = published.map(units::ports).transpose()?;
    if targets.len() > ports_left {
        return Err(format!(
            "more than the limit of {PORTS_MAX} ports: write `network_mode: host` instead"
        ));
    }
    if targets.len() > 1
        && published
            .as_ref()
            .is_some_and(|range| range.len() != targets.len())
    {
        return Err("the two ranges differ in length: write them like 8000-8002:9000-9002".to_owned());
    }
    let port = |target| Port {
        target,
        protocol: node["protocol"].text().unwrap_or("tcp").to_ascii_uppercase(),
        published: published.as_mut().and_then(Iterator::next),
        node,
    };
    Ok(targets.map(port).collect())
}
