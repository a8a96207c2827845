//! A service's pod template.

use std::{collections::BTreeMap, net::IpAddr};

use serde_json::{Value as Json, json};
use skep_api::stack::{
    CONTAINER_OPTIONS, HOME_VOLUME, NETWORK_OPTIONS, NetworkOptions, SERVICE, STACK, STAYS_WITH,
};

use super::{
    Converter, Service,
    discovery::Names,
    fields::{annotations, flag},
    homes, host_names, placement, security,
    sharing::{self, Pod},
    traefik,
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
        let proxied = self.serve_host(host, &published);
        for label in self
            .networks(host, &published, proxied)
            .into_iter()
            .chain(of_names)
        {
            labels[label] = "true".into();
        }
        let network = NetworkOptions {
            engine_networks: pod.members[0].1.engine_networks.clone(),
            ..host_names::options(host, self.report)
        };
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
            options.insert(&service.name, self.options(service, host, mounts, is_job));
            traefik::warn(
                service,
                !network.engine_networks.is_empty() || host.uses_host_network(),
                self.report,
            );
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
        all[NETWORK_OPTIONS] =
            json!((network != NetworkOptions::default()).then(|| json!(network).to_string()));
        all[super::MOUNTED_FILES] = json!(self.mounted_files(pod));
        if let Some(networks) = self.attachments(host) {
            all[skep_net_plan::attachment::NETWORKS] = networks.into();
            all[skep_api::marks::NETWORKS_HASH] = self.attachments_hash(host).into();
        }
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
        let dns = host_names::dns_config(service);
        let (host_pid, shares_pid) = self.shares(pod, "pid");
        let (host_ipc, _) = self.shares(pod, "ipc");
        json!({
            "terminationGracePeriodSeconds": grace.max(),
            "automountServiceAccountToken": false,
            // Variables such as REDIS_PORT=tcp://… would override the defaults of images.
            "enableServiceLinks": false,
            "hostname": host_names::label(&node["hostname"]),
            "hostAliases": host_aliases(&node["extra_hosts"], self.report),
            "hostNetwork": flag(service.uses_host_network()),
            "hostPID": host_pid,
            "shareProcessNamespace": shares_pid,
            "hostIPC": host_ipc,
            "dnsPolicy": dns["nameservers"][0].is_string().then_some("None"),
            "dnsConfig": dns,
            "securityContext": security::of_pod(node),
            "schedulingGates": self.scheduling_gates(pod),
            "affinity": placement::affinity(service, &selector, self.report),
            "topologySpreadConstraints": placement::spread(&node["deploy"]["placement"], &selector, self.report),
            "imagePullSecrets": self.pull_secrets(&node.at),
        })
    }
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
