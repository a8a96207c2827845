//! Connections to the host of an Ingress: from the client to a node's proxy, and from there to the backends.

use std::collections::BTreeSet;

use skep_api::{Ingress, IngressClass, IngressServiceBackend, Node, ObjectKey, Protocol};

use super::{Destination, End, Port, Reachability, Reason, Server, judge_both, service_path::ServicePath};
use crate::facts::{Facts, number};

const HTTP: u16 = 80;
const HTTPS: u16 = 443;

/// A host that Ingresses serve.
pub(super) struct Host<'a> {
    name: &'a str,
    port: u16,
    /// The backends of all its paths, each with its Ingress.
    backends: Vec<(&'a ObjectKey, &'a IngressServiceBackend)>,
}

impl<'a> Host<'a> {
    /// `None` unless a rule names the host, and the port is that of HTTP or HTTPS. Exact names take precedence over wildcards.
    pub(super) fn find(facts: &'a Facts, to: &'a Destination) -> Option<Self> {
        let (Server::Host(name), Protocol::Tcp) = (&to.server, to.protocol) else {
            return None;
        };
        let port = match to.port {
            None => HTTP,
            Some(Port::Number(port @ (HTTP | HTTPS))) => port,
            Some(_) => return None,
        };
        let exact = name.trim_end_matches('.').to_ascii_lowercase();
        let wildcard = exact.split_once('.').map(|(_, domain)| format!("*.{domain}"));
        let mut found = [exact]
            .into_iter()
            .chain(wildcard)
            .map(|host| backends(facts, &host));
        let backends = found.find(|backends| !backends.is_empty())?;
        Some(Self { name, port, backends })
    }

    /// The name may lead to any node, so each has to reach every endpoint; the first refusal decides.
    pub(super) fn judge(&self, facts: &Facts, client: End<'_>) -> Option<Reachability> {
        let answers = self.backends.iter().filter_map(|(ingress, backend)| {
            let service = ObjectKey::new(&ingress.namespace, &backend.name);
            let service_path = ServicePath::of_service(facts, &service, &destination(&service, backend));
            match service_path.and_then(|service_path| service_path.endpoints(facts, "")) {
                Ok(endpoints) => {
                    let nodes = facts.list::<Node>(None);
                    let proxies = nodes.filter_map(|(key, _)| End::of_node(facts, &key.name).ok());
                    Reachability::of_all(
                        proxies.map(|proxy| self.through(facts, ingress, client, proxy, &endpoints)),
                    )
                }
                Err(answer) => Some(answer),
            }
        });
        Reachability::of_all(answers)
    }

    fn through(
        &self,
        facts: &Facts,
        ingress: &ObjectKey,
        client: End<'_>,
        proxy: End<'_>,
        endpoints: &[(End<'_>, u16)],
    ) -> Reachability {
        let tcp = number(Protocol::Tcp);
        let mut named = proxy;
        named.party.host = Some(self.name);
        let mut reasons = judge_both(facts, client, named, (tcp, self.port)).reasons;
        reasons.push(Reason::Proxy {
            ingress: ingress.clone(),
            node: proxy.of_node.unwrap_or_default().to_owned(),
        });
        let onward = endpoints
            .iter()
            .map(|(server, port)| judge_both(facts, proxy, *server, (tcp, *port)));
        reasons.extend(
            Reachability::of_all(onward)
                .into_iter()
                .flat_map(|answer| answer.reasons),
        );
        reasons.into()
    }
}

/// The distinct backends of the served rules with exactly this host.
fn backends<'a>(facts: &'a Facts, host: &str) -> Vec<(&'a ObjectKey, &'a IngressServiceBackend)> {
    let classes = || facts.list::<IngressClass>(None).map(|(_, class)| class);
    let ingresses = facts.list::<Ingress>(None);
    let mut found = Vec::new();
    for (key, ingress) in ingresses.filter(|(_, ingress)| IngressClass::serves(ingress.class(), classes())) {
        for rule in ingress.spec.rules.iter().filter(|rule| rule.host == host) {
            let paths = rule.http.iter().flat_map(|http| &http.paths);
            let backends = paths
                .map(|path| &path.backend)
                .chain(&ingress.spec.default_backend);
            found.extend(backends.filter_map(|backend| Some((key, backend.service.as_ref()?))));
        }
    }
    let mut seen = BTreeSet::new();
    found.retain(|&(key, backend)| {
        seen.insert((
            &key.namespace,
            &backend.name,
            &backend.port.name,
            backend.port.number,
        ))
    });
    found
}

fn destination(service: &ObjectKey, backend: &IngressServiceBackend) -> Destination {
    let number = u16::try_from(backend.port.number)
        .ok()
        .filter(|number| *number != 0);
    Destination {
        server: Server::Service(service.clone()),
        port: Some(number.map_or_else(|| Port::Name(backend.port.name.clone()), Port::Number)),
        protocol: Protocol::Tcp,
    }
}
