//! The settings of a service for which a pod has no fields.

use std::collections::BTreeMap;

use skep_api::stack::{ContainerOptions, Lifetime, Restart};

use super::{Converter, Service, health, pod, security, storage::Mounts, traefik};
use crate::{Report, node::Node};

impl Converter<'_> {
    /// `host` is the service whose pod it runs in.
    pub(super) fn options(
        &mut self,
        service: &Service<'_>,
        host: &Service<'_>,
        mounts: &Mounts,
        is_job: bool,
    ) -> ContainerOptions {
        let node = service.node;
        let labels = node["labels"].entries();
        let groups = node["group_add"].texts().into_iter();
        let pids = node["deploy"]["resources"]["limits"]["pids"].or(&node["pids_limit"]);
        let is_guest = service.key != host.key;
        ContainerOptions {
            user: security::named_user(node).unwrap_or_default().to_owned(),
            groups: groups
                .filter(|group| is_guest || security::id(group).is_none())
                .map(str::to_owned)
                .collect(),
            labels: labels
                .map(|(name, value)| (name.to_owned(), value.str().to_owned()))
                .chain(traefik::default_service(service, self.project.name()))
                .collect(),
            init: node["init"].is_true(),
            stop_signal: node["stop_signal"].str().to_owned(),
            ulimits: ulimits(&node["ulimits"], self.report),
            pids_limit: pids.scalar().and_then(|text| text.parse().ok()).unwrap_or(0),
            node_aliases: node_aliases(&node["extra_hosts"]),
            restart: if is_job {
                Restart::Always
            } else {
                self.restart(service)
            },
            image_health: health::check(service, self.report).filter(|check| check.test.is_empty()),
            image_volumes: self.image_volumes(service, host),
            devices: mounts.devices.clone(),
        }
    }

    /// As under Compose, a service that gets more replicas keeps its data in one of them.
    fn image_volumes(&mut self, service: &Service<'_>, host: &Service<'_>) -> Lifetime {
        let mut claims = self.options.site.claims.iter();
        let held = claims.find(|(_, claim)| claim.image_volume_of.as_ref() == Some(&service.name));
        match held {
            Some((claim, _)) if host.is_global() || host.starts_first() => {
                let message = format!(
                    "its image's volume now starts empty in each pod, and the data stays in claim {claim}: leave out `start-first` and `global` to go on with it"
                );
                self.report.warn(&service.node.at, message);
                Lifetime::Pod
            }
            None if !host.is_single() => Lifetime::Pod,
            _ => Lifetime::Stack,
        }
    }
}

fn node_aliases(hosts: &Node) -> Vec<String> {
    let entries = hosts.items().iter().map(pod::host_entry);
    let of_node = entries.filter(|(_, address)| *address == pod::HOST_GATEWAY);
    of_node.map(|(host, _)| host.to_ascii_lowercase()).collect()
}

fn ulimits(limits: &Node, report: &mut Report) -> BTreeMap<String, [i64; 2]> {
    let mut chosen = BTreeMap::new();
    for (name, limit) in limits.entries() {
        let number = |key| {
            limit[key]
                .or(limit)
                .scalar()?
                .parse::<i64>()
                .ok()
                .filter(|number| *number >= -1)
        };
        let pair = number("soft").zip(number("hard"));
        // -1 is the greatest.
        match pair.filter(|(soft, hard)| soft.cast_unsigned() <= hard.cast_unsigned()) {
            _ if !ContainerOptions::ULIMITS.contains(&name) => {
                let known = ContainerOptions::ULIMITS.join(", ");
                report.warn(&limit.at, format!("ignored: only {known} can be set here; write others under `default-ulimits` in the nodes' daemon.json"));
            }
            Some(pair) => drop(chosen.insert(name.to_owned(), pair.into())),
            None => report.warn(
                &limit.at,
                "ignored: write a number, or `soft` and a `hard` that is no smaller; -1 for no limit",
            ),
        }
    }
    chosen
}
