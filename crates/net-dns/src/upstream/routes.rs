//! Selects the name servers for a name.

use std::{net::SocketAddr, sync::Arc};

use super::{DomainServers, server::Server};

/// Name servers by domain.
pub(super) struct Routes {
    /// The most specific domain first.
    domains: Vec<(String, Vec<Arc<Server>>)>,
    machine: Vec<Arc<Server>>,
}

impl Routes {
    pub(super) fn new(domains: &[DomainServers], machine: &[SocketAddr]) -> Self {
        let servers = |addresses: &[SocketAddr]| -> Vec<Arc<Server>> {
            addresses
                .iter()
                .map(|address| Arc::new(Server::new(*address)))
                .collect()
        };
        let mut domains: Vec<_> = domains
            .iter()
            .map(|own| (own.domain.clone(), servers(&own.servers)))
            .collect();
        domains.sort_by_key(|(domain, _)| std::cmp::Reverse(domain.len()));
        Self {
            domains,
            machine: servers(machine),
        }
    }

    /// The name servers for a name in lower case, the preferred one first, without those that forward to us.
    pub(super) fn servers_for(&self, name: &str) -> Vec<Arc<Server>> {
        let below = |domain: &str| {
            let rest = name.strip_suffix(domain);
            rest.is_some_and(|rest| rest.is_empty() || rest.ends_with('.'))
        };
        let own = self.domains.iter().find(|(domain, _)| below(domain));
        let servers = own.map_or(&self.machine, |(_, servers)| servers);
        servers
            .iter()
            .filter(|server| !server.circular())
            .cloned()
            .collect()
    }

    pub(super) fn all(&self) -> impl Iterator<Item = &Arc<Server>> {
        self.domains
            .iter()
            .flat_map(|(_, servers)| servers)
            .chain(&self.machine)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_most_specific_domain_wins() {
        let domains: Vec<DomainServers> = ["example=10.0.0.1", "corp.example=10.0.0.2"]
            .map(|text| text.parse().unwrap())
            .into();
        let routes = Routes::new(&domains, &["10.0.0.3:53".parse().unwrap()]);
        for (name, expected) in [
            ("www.corp.example", "10.0.0.2:53"),
            ("corp.example", "10.0.0.2:53"),
            ("notcorp.example", "10.0.0.1:53"),
            ("counterexample", "10.0.0.3:53"),
            ("example.com", "10.0.0.3:53"),
        ] {
            assert_eq!(
                routes.servers_for(name)[0].address.to_string(),
                expected,
                "{name}"
            );
        }
    }
}
