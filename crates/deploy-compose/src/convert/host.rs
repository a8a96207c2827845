//! The label `skep.io/host`: an Ingress with a certificate, and the internal Service behind it.

use serde_json::json;
use skep_api::{
    Kind,
    marks::{HOST_ISSUER, HOST_NAME},
    names,
};

use super::{Converter, Service, ports::Port};

/// The cluster's own CA.
const DEFAULT_ISSUER: &str = "skep";

impl Converter<'_> {
    /// Adds the objects for a service's host name, and returns the port that the proxy connects to.
    pub(super) fn serve_host(&mut self, service: &Service<'_>, published: &[Port<'_>]) -> Option<u16> {
        let labels = &service.node["labels"];
        let label = labels.get(HOST_NAME)?;
        let (name, stated) = label
            .str()
            .split_once(':')
            .map_or((label.str(), None), |(name, port)| (name, Some(port)));
        let name = name.trim().to_ascii_lowercase();
        let exposed = service.node["expose"]
            .items()
            .iter()
            .filter_map(|port| port.str().trim_end_matches("/tcp").parse().ok());
        let known = published
            .iter()
            .filter(|port| port.protocol == "TCP")
            .map(|port| port.target)
            .chain(exposed);
        let known = Vec::from_iter(std::collections::BTreeSet::<u16>::from_iter(known));
        let port = match (stated, &known[..]) {
            (Some(port), _) => port.trim().parse().ok().filter(|port| *port != 0),
            (None, [only]) => Some(*only),
            (None, _) => None,
        };
        let (None, Some(port)) = (names::dns_subdomain(&name), port) else {
            let example = if names::dns_subdomain(&name).is_none() {
                &name
            } else {
                "shop.example.com"
            };
            let message = format!(
                "write a host name and the container's HTTP port, such as {example}:80; the port may be left out if the service has only one"
            );
            self.report.error(&label.at, message);
            return None;
        };
        let object = format!("{}-https", service.name);
        let selector = self.selector(service)["matchLabels"].take();
        self.emit_for(
            service,
            Kind::Service,
            &object,
            json!({"spec": {"selector": selector, "ports": [{"port": port}]}}),
        );
        let backend = json!({"service": {"name": object, "port": {"number": port}}});
        let ingress = json!({
            "metadata": {"annotations": {
                "cert-manager.io/cluster-issuer": labels[HOST_ISSUER].filled().unwrap_or(DEFAULT_ISSUER),
                // A published port has no limit on uploads either.
                "nginx.ingress.kubernetes.io/proxy-body-size": "0",
            }},
            "spec": {
                "tls": [{"hosts": [name], "secretName": object}],
                "rules": [{"host": name, "http": {"paths": [{"path": "/", "pathType": "Prefix", "backend": backend}]}}],
            },
        });
        self.emit_for(service, Kind::Ingress, &object, ingress);
        Some(port)
    }
}
