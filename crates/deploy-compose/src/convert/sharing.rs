//! Services that share a network (`network_mode: service:NAME`), as the containers of one pod.

use super::{Converter, Service, storage::Mounts};
use crate::{Project, node::Node};

/// The services of one pod.
pub(super) struct Pod<'a> {
    /// The service that the workload is named after, then its guests; each with its mounts.
    pub(super) members: Vec<(&'a Service<'a>, Mounts)>,
    /// The claim that keeps it on the node of its data, if its own claims do not suffice.
    pub(super) home: Option<String>,
}

impl<'a> Pod<'a> {
    pub(super) fn host(&self) -> &'a Service<'a> {
        self.members[0].0
    }

    pub(super) fn services(&self) -> impl Iterator<Item = &'a Service<'a>> {
        self.members.iter().map(|(service, _)| *service)
    }
}

/// The key of the service that `service:KEY` or `container:NAME` stands for; `None` for other texts.
pub(super) fn named<'a>(project: &'a Project, reference: &str) -> Option<Result<&'a str, String>> {
    let (kind, name) = reference.split_once(':')?;
    let is_meant = |(key, service): &(&str, &Node)| match kind {
        "service" => *key == name,
        _ => service["container_name"].str() == name,
    };
    let found = project.root["services"]
        .entries()
        .find(is_meant)
        .map(|(key, _)| key);
    matches!(kind, "service" | "container").then(|| {
        found.ok_or_else(|| format!("there is no {kind} `{name}` in this stack: define it under `services`"))
    })
}

/// The service that has the network of this one.
pub(super) fn host<'a>(project: &'a Project, key: &'a str) -> Result<&'a str, String> {
    let mut chain = vec![key];
    let mut last = key;
    while let Some(next) = named(project, project.root["services"][last]["network_mode"].str()) {
        last = next?;
        if chain.contains(&last) {
            return Err(format!(
                "cycle {} -> {last}: give one of them a network of its own",
                chain.join(" -> ")
            ));
        }
        chain.push(last);
    }
    Ok(last)
}

impl<'a> Converter<'a> {
    /// The pods, in the order of their hosts. Adds the objects for their mounts.
    pub(super) fn pods(&mut self) -> Vec<Pod<'a>> {
        let services = self.services;
        let hosts = services.iter().filter(|service| service.host == service.key);
        let pod = |host: &&'a Service<'a>| {
            let guests = services
                .iter()
                .filter(|other| other.host == host.key && other.key != host.key);
            let mut members = vec![(*host, self.mounts(host))];
            for guest in guests {
                self.check_guest(guest, host);
                members.push((*guest, self.mounts(guest)));
            }
            Pod { members, home: None }
        };
        hosts.map(pod).collect()
    }

    fn check_guest(&mut self, guest: &Service<'_>, host: &Service<'_>) {
        let node = guest.node;
        let key = host.key;
        if self.runs_to_completion(guest) || self.runs_to_completion(host) {
            let message =
                format!("a job cannot share a pod: give it a network of its own, and use the name `{key}`");
            self.report.error(&node["network_mode"].at, message);
        }
        let deploy = &node["deploy"];
        let of_network = [
            "ports",
            "hostname",
            "extra_hosts",
            "dns_search",
            "dns_opt",
            "sysctls",
        ]
        .map(|key| &node[key]);
        let of_workload = ["mode", "placement", "update_config"].map(|key| &deploy[key]);
        let count = (guest.replicas() != host.replicas().or(Some(1)))
            .then_some(deploy["replicas"].or(&node["scale"]));
        for setting in of_network
            .into_iter()
            .chain(of_workload)
            .chain(count)
            .filter(|node| node.is_set())
        {
            self.report.error(
                &setting.at,
                format!("the service runs in the pod of `{key}`: move this there"),
            );
        }
    }
}
