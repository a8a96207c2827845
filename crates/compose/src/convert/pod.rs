//! A service's pod template.

use std::{collections::BTreeMap, net::IpAddr};

use serde_json::{Value as Json, json};
use skep_api::{
    names,
    stack::{SERVICE, STACK, object_name},
};

use super::{Converter, Service, discovery::Names, mounts::Mounts, output::flag, placement, security};
use crate::{Report, node::Node};

impl Converter<'_> {
    /// The label selector of a service's pods.
    pub(super) fn selector(&self, service: &Service<'_>) -> Json {
        json!({"matchLabels": {STACK: self.options.name, SERVICE: service.name}})
    }

    /// The template. Adds the objects for the service's ports and networks.
    pub(super) fn template(&mut self, service: &Service<'_>, names: &Names<'_>, mounts: &Mounts) -> Json {
        let node = service.node;
        let published = self.publish(service);
        let mut labels = self.selector(service)["matchLabels"].take();
        for label in self
            .networks(service, &published)
            .into_iter()
            .chain(names.labels(service))
        {
            labels[label] = "true".into();
        }
        let mut container = self.container(service, &published);
        container["volumeMounts"] = mounts.by_target.values().cloned().collect();
        let mut spec = self.pod_spec(service);
        spec["containers"] = json!([container]);
        spec["volumes"] = mounts.volumes.values().cloned().collect();
        let annotations = annotations(&[&node["labels"], &node["annotations"]], self.report);
        json!({"metadata": {"labels": labels, "annotations": annotations}, "spec": spec})
    }

    fn pod_spec(&mut self, service: &Service<'_>) -> Json {
        let (node, selector) = (service.node, self.selector(service));
        json!({
            "terminationGracePeriodSeconds": node["stop_grace_period"].seconds().unwrap_or(10),
            // Variables such as REDIS_PORT=tcp://… would override the defaults of images.
            "enableServiceLinks": false,
            "hostname": hostname(&node["hostname"], self.report),
            "hostAliases": host_aliases(&node["extra_hosts"], self.report),
            "hostNetwork": flag(service.uses_host_network()),
            "hostPID": shares_with_host(&node["pid"], self.report),
            "hostIPC": shares_with_host(&node["ipc"], self.report),
            "dnsConfig": dns(node),
            "securityContext": security::of_pod(node, self.report),
            "schedulingGates": self.scheduling_gates(service),
            "affinity": placement::affinity(service, &selector, self.report),
            "topologySpreadConstraints": placement::spread(&node["deploy"]["placement"], &selector, self.report),
            "imagePullSecrets": self.pull_secrets(&node.at),
        })
    }
}

/// Docker's labels hold any text, so they become annotations.
pub(super) fn annotations(sources: &[&Node], report: &mut Report) -> Json {
    let mut annotations = json!({});
    for (key, value) in sources.iter().flat_map(|source| source.entries()) {
        match names::qualified_name(key) {
            Some(problem) => report.warn(&value.at, format!("ignored: the name {problem}")),
            None => annotations[key] = value.str().into(),
        }
        if (key, value.str()) == ("traefik.enable", "true") {
            report.warn(&value.at, "Traefik does not see these labels: write the routes in its configuration file, or as an Ingress");
        }
    }
    annotations
}

fn hostname(node: &Node, report: &mut Report) -> Option<String> {
    let wanted = node.filled()?;
    if wanted.contains("{{") {
        report.warn(&node.at, "ignored: placeholders work under `environment` only");
        return None;
    }
    if names::dns_label(wanted).is_none() {
        return Some(wanted.to_owned());
    }
    let name = object_name(wanted.split('.').next()?);
    report.warn(
        &node.at,
        format!("becomes `{name}`: a host name has only lower-case letters, digits and `-`"),
    );
    Some(name)
}

fn host_aliases(hosts: &Node, report: &mut Report) -> Json {
    let mut by_address: BTreeMap<IpAddr, Vec<String>> = BTreeMap::new();
    for (address, host) in hosts.items().iter().filter_map(|host| host_alias(host, report)) {
        by_address.entry(address).or_default().push(host);
    }
    by_address
        .iter()
        .map(|(address, hosts)| json!({"ip": address, "hostnames": hosts}))
        .collect()
}

fn host_alias(node: &Node, report: &mut Report) -> Option<(IpAddr, String)> {
    let (host, address) = node.str().split_once(['=', ':']).unwrap_or_default();
    let address = address.trim_matches(['[', ']', ' ']);
    match address.parse::<IpAddr>() {
        Ok(address) => return Some((address, host.to_ascii_lowercase())),
        Err(_) if address == "host-gateway" => report.error(
            &node.at,
            "`host-gateway` is not supported: write the machine's address",
        ),
        Err(_) => report.error(&node.at, "write HOST=ADDRESS, such as db=10.0.0.5"),
    }
    None
}

fn shares_with_host(mode: &Node, report: &mut Report) -> Option<bool> {
    if !matches!(mode.str(), "" | "host" | "private" | "shareable") {
        report.error(
            &mode.at,
            "only `host` is supported: put containers that share a namespace into one pod of a manifest",
        );
    }
    flag(mode.str() == "host")
}

fn dns(service: &Node) -> Json {
    let options = service["dns_opt"].texts().into_iter().map(|option| {
        let (name, value) = option.split_once(':').unzip();
        json!({"name": name.unwrap_or(option), "value": value})
    });
    let searches = service["dns_search"]
        .texts()
        .into_iter()
        .filter(|domain| *domain != ".");
    json!({"searches": searches.collect::<Json>(), "options": options.collect::<Json>()})
}
