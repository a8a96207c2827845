//! A service's pod template.

use std::{collections::BTreeMap, net::IpAddr};

use serde_json::{Value as Json, json};
use skep_api::{
    names,
    stack::{CONTAINER_OPTIONS, HOME_VOLUME, SERVICE, STACK, STAYS_WITH, object_name},
};

use super::{
    Converter, Service,
    discovery::Names,
    fields::{annotations, flag},
    homes, placement, security,
    sharing::{self, Pod},
};
use crate::{Report, node::Node};

/// In `extra_hosts`, it stands for the address of the machine.
pub(super) const HOST_GATEWAY: &str = "host-gateway";

impl Converter<'_> {
    /// The label selector of a service's pods.
    pub(super) fn selector(&self, service: &Service<'_>) -> Json {
        json!({"matchLabels": {STACK: self.options.name, SERVICE: service.name}})
    }

    /// The template. Adds the objects for the service's ports and networks.
    pub(super) fn template(&mut self, pod: &Pod<'_>, names: &Names<'_>, is_job: bool) -> Json {
        let host = pod.host();
        let published = self.publish(host);
        let mut labels = self.selector(host)["matchLabels"].take();
        let of_names = pod.services().flat_map(|service| names.labels(service));
        for label in self.networks(host, &published).into_iter().chain(of_names) {
            labels[label] = "true".into();
        }
        let mut containers = Vec::new();
        let mut volumes = BTreeMap::new();
        let mut options = BTreeMap::new();
        for (service, mounts) in &pod.members {
            self.check_network_mode(service);
            let ports = if service.key == host.key {
                &published[..]
            } else {
                &[]
            };
            let mut container = self.container(service, ports);
            container["volumeMounts"] = mounts.by_target.values().cloned().collect();
            containers.push(container);
            volumes.extend(&mounts.volumes);
            options.insert(&service.name, self.options(service, host, is_job));
            warn_of_traefik(&service.node["labels"], self.report);
            warn_of_traefik(&service.node["deploy"]["labels"], self.report);
        }
        let home = pod
            .home
            .iter()
            .map(|claim| json!({"name": HOME_VOLUME, "persistentVolumeClaim": {"claimName": claim}}));
        let mut spec = self.pod_spec(pod);
        spec["containers"] = containers.into();
        spec["volumes"] = volumes.into_values().cloned().chain(home).collect();
        // The container has all labels, also those that are no valid annotations.
        let mut all = annotations(&[&host.node["labels"]], &mut Report::default());
        for (key, value) in annotations(&[&host.node["annotations"]], self.report)
            .as_object()
            .into_iter()
            .flatten()
        {
            all[key] = value.clone();
        }
        all[CONTAINER_OPTIONS] = json!(options).to_string().into();
        all[STAYS_WITH] = json!(homes::reason(pod));
        json!({"metadata": {"labels": labels, "annotations": all}, "spec": spec})
    }

    /// True if a service of the pod shares this kind of namespace (`pid` or `ipc`) with the node; and with the pod's others.
    fn shares(&mut self, pod: &Pod<'_>, kind: &str) -> (Option<bool>, Option<bool>) {
        let mut with_node = false;
        let mut with_pod = false;
        for mode in pod.services().map(|service| &service.node[kind]) {
            match (mode.str(), sharing::named(self.project, mode.str())) {
                ("" | "private" | "shareable", _) => {}
                ("host", _) => with_node = true,
                (_, Some(Ok(key))) if pod.services().any(|member| member.key == key) => with_pod = true,
                _ => self.report.error(
                    &mode.at,
                    "write host, or name the service that `network_mode` names",
                ),
            }
        }
        (flag(with_node), flag(with_pod && !with_node))
    }

    fn pod_spec(&mut self, pod: &Pod<'_>) -> Json {
        let service = pod.host();
        let node = service.node;
        let selector = self.selector(service);
        let grace = pod
            .services()
            .map(|member| member.node["stop_grace_period"].seconds().unwrap_or(10));
        let (host_pid, shares_pid) = self.shares(pod, "pid");
        let (host_ipc, _) = self.shares(pod, "ipc");
        json!({
            "terminationGracePeriodSeconds": grace.max(),
            "automountServiceAccountToken": false,
            // Variables such as REDIS_PORT=tcp://… would override the defaults of images.
            "enableServiceLinks": false,
            "hostname": hostname(&node["hostname"], self.report),
            "hostAliases": host_aliases(&node["extra_hosts"], self.report),
            "hostNetwork": flag(service.uses_host_network()),
            "hostPID": host_pid,
            "shareProcessNamespace": shares_pid,
            "hostIPC": host_ipc,
            "dnsConfig": dns(node),
            "securityContext": security::of_pod(node),
            "schedulingGates": self.scheduling_gates(pod),
            "affinity": placement::affinity(service, &selector, self.report),
            "topologySpreadConstraints": placement::spread(&node["deploy"]["placement"], &selector, self.report),
            "imagePullSecrets": self.pull_secrets(&node.at),
        })
    }
}

/// Traefik asks the engine for a container's address, and the engine does not know that of a pod.
fn warn_of_traefik(labels: &Node, report: &mut Report) {
    let has_url = labels
        .keys()
        .any(|key| key.starts_with("traefik.") && key.ends_with(".server.url"));
    if labels["traefik.enable"].str() == "true" && !has_url {
        report.warn(&labels["traefik.enable"].at, "Traefik does not find the pod's address: under `labels`, add traefik.http.services.NAME.loadbalancer.server.url=http://SERVICE:PORT, or write an Ingress");
    }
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

/// The host and the address in an item of `extra_hosts`.
pub(super) fn host_entry(node: &Node) -> (&str, &str) {
    let (host, address) = node.str().split_once(['=', ':']).unwrap_or_default();
    (host, address.trim_matches(['[', ']', ' ']))
}

fn host_alias(node: &Node, report: &mut Report) -> Option<(IpAddr, String)> {
    let (host, address) = host_entry(node);
    match address.parse::<IpAddr>() {
        Ok(address) => return Some((address, host.to_ascii_lowercase())),
        Err(_) if address == HOST_GATEWAY => {}
        Err(_) => report.error(&node.at, "write HOST=ADDRESS, such as db=10.0.0.5"),
    }
    None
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
