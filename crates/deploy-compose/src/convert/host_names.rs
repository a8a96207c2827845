//! A service's own host name, and how it resolves those of others.

use std::net::IpAddr;

use serde_json::{Value as Json, json};
use skep_api::{
    names,
    stack::{NetworkOptions, object_name},
};

use super::Service;
use crate::{Report, node::Node};

/// As many as `resolv.conf` holds.
const SERVERS_MAX: usize = 3;

/// The settings that the pod's spec cannot have.
pub(super) fn options(service: &Service<'_>, report: &mut Report) -> NetworkOptions {
    let node = service.node;
    for server in node["dns"].items().iter().filter(|server| {
        server
            .filled()
            .is_some_and(|text| text.parse::<IpAddr>().is_err())
    }) {
        report.warn(&server.at, "ignored: write an address, such as 192.0.2.53");
    }
    if let Some(further) = node["dns"].items().get(SERVERS_MAX) {
        report.warn(
            &further.at,
            format!("ignored: only the first {SERVERS_MAX} name servers are asked"),
        );
    }
    let hostname = checked(&node["hostname"], report).filter(|name| names::dns_label(name).is_some());
    NetworkOptions {
        hostname: hostname.unwrap_or_default().to_owned(),
        domain: checked(&node["domainname"], report)
            .unwrap_or_default()
            .to_owned(),
        name_servers: servers(node).filter(|_| !service.uses_host_network()).collect(),
        engine_networks: Vec::new(),
    }
}

/// The part of a host name that `spec.hostname` can have.
pub(super) fn label(node: &Node) -> Option<String> {
    let wanted = node.filled().filter(|name| !name.contains("{{"))?;
    if names::dns_label(wanted).is_none() {
        return Some(wanted.to_owned());
    }
    Some(object_name(wanted.split('.').next()?))
}

fn checked<'a>(node: &'a Node, report: &mut Report) -> Option<&'a str> {
    let name = node.filled()?;
    match NetworkOptions::check_hostname(name) {
        Ok(()) => return Some(name),
        Err(_) if name.contains("{{") => {
            report.warn(&node.at, "ignored: placeholders work under `environment` only");
        }
        Err(why) => report.warn(&node.at, format!("not used as written: {why}")),
    }
    None
}

fn servers(service: &Node) -> impl Iterator<Item = IpAddr> {
    service["dns"]
        .items()
        .iter()
        .take(SERVERS_MAX)
        .filter_map(|server| server.str().parse().ok())
}

/// On the node's network, a service asks its name servers directly.
pub(super) fn dns_config(service: &Service<'_>) -> Json {
    let options = service.node["dns_opt"].texts().into_iter().map(|option| {
        let (name, value) = option.split_once(':').unzip();
        json!({"name": name.unwrap_or(option), "value": value})
    });
    let searches = service.node["dns_search"]
        .texts()
        .into_iter()
        .filter(|domain| *domain != ".");
    let direct = Vec::from_iter(servers(service.node).filter(|_| service.uses_host_network()));
    json!({"nameservers": direct, "searches": searches.collect::<Json>(), "options": options.collect::<Json>()})
}
