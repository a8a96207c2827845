//! The settings of a service for which a pod has no fields.

use skep_api::stack::{ContainerOptions, Lifetime, Restart};

use super::{Converter, Service, health, pod, security};
use crate::node::Node;

impl Converter<'_> {
    /// `host` is the service whose pod it runs in.
    pub(super) fn options(
        &mut self,
        service: &Service<'_>,
        host: &Service<'_>,
        is_job: bool,
    ) -> ContainerOptions {
        let node = service.node;
        let labels = node["labels"].entries();
        let groups = node["group_add"].texts().into_iter();
        let is_guest = service.key != host.key;
        ContainerOptions {
            user: security::named_user(node).unwrap_or_default().to_owned(),
            groups: groups
                .filter(|group| is_guest || security::id(group).is_none())
                .map(str::to_owned)
                .collect(),
            labels: labels
                .map(|(name, value)| (name.to_owned(), value.str().to_owned()))
                .collect(),
            init: node["init"].is_true(),
            stop_signal: node["stop_signal"].str().to_owned(),
            node_aliases: node_aliases(&node["extra_hosts"]),
            restart: if is_job {
                Restart::Always
            } else {
                self.restart(service)
            },
            image_health: health::check(service, self.report).filter(|check| check.test.is_empty()),
            image_volumes: if host.is_single() {
                Lifetime::Stack
            } else {
                Lifetime::Pod
            },
        }
    }
}

fn node_aliases(hosts: &Node) -> Vec<String> {
    let entries = hosts.items().iter().map(pod::host_entry);
    let of_node = entries.filter(|(_, address)| *address == pod::HOST_GATEWAY);
    of_node.map(|(host, _)| host.to_ascii_lowercase()).collect()
}
