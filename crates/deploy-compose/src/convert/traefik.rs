//! Traefik's Docker provider reads the labels of containers, and connects to the addresses that the engine reports.

use super::Service;
use crate::{Report, node::Node};

/// The names of images whose proxies find their backends in the engine.
const PROXIES: [&str; 3] = ["traefik", "nginx-proxy", "caddy-docker-proxy"];

/// True for such a proxy, and for a service that it has to find.
pub(super) fn asks_engine(service: &Service<'_>) -> bool {
    let node = service.node;
    let image = node["image"].str().rsplit('/').next().unwrap_or_default();
    let is_proxy = PROXIES.contains(&image.split([':', '@']).next().unwrap_or_default());
    let has_provider = node["command"]
        .texts()
        .iter()
        .any(|word| word.contains("--providers.docker"));
    is_proxy || has_provider || needs_address(&node["labels"])
}

fn needs_address(labels: &Node) -> bool {
    let own = || labels.keys().filter(|key| key.starts_with("traefik."));
    labels["traefik.enable"].str() != "false"
        && own().next().is_some()
        && !own().any(|key| key.ends_with(".server.url"))
}

/// A label that names Traefik's service as under Compose. Otherwise each container would be a service of its own name, and the
/// routers of two replicas would contradict each other.
pub(super) fn default_service(service: &Service<'_>, project: &str) -> Option<(String, String)> {
    let has = |prefix| service.node["labels"].keys().any(|key| key.starts_with(prefix));
    let name = format!("{}-{project}", service.key).replace(['_', '.'], "-");
    (has("traefik.http.routers.") && !has("traefik.http.services.")).then(|| {
        (
            format!("traefik.http.services.{name}.loadbalancer.passhostheader"),
            true.to_string(),
        )
    })
}

pub(super) fn warn(service: &Service<'_>, is_on_engine: bool, report: &mut Report) {
    let labels = &service.node["labels"];
    let of_swarm = &service.node["deploy"]["labels"];
    if needs_address(of_swarm) {
        report.warn(&of_swarm.at, "Traefik's Swarm provider finds no pods: move these to the service's `labels` and use its Docker provider, or write an Ingress");
    }
    if needs_address(labels) && !is_on_engine {
        report.warn(&labels.at, "the service is on no network of the engine, so Traefik does not find its address: add traefik.http.services.NAME.loadbalancer.server.url=http://SERVICE:PORT, or write an Ingress");
    } else if needs_address(labels) && !labels.keys().any(|key| key.rsplit('.').next() == Some("rule")) {
        report.warn(&labels.at, "Traefik's default rule uses the container's name, which changes with each pod: add traefik.http.routers.NAME.rule");
    }
}
