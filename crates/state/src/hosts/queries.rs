//! Finds Ingresses by host.

use skep_api::ObjectKey;

use super::domain_of;
use crate::State;

impl State {
    /// The Ingresses that name exactly this host; the empty one stands for rules without a host.
    pub fn ingresses_naming<'a>(&'a self, host: &'a str) -> impl Iterator<Item = &'a ObjectKey> {
        let rows = self.indexes.hosts.starting_at(domain_of(host), host);
        rows.take_while(move |(found, _)| *found == host)
            .map(|(_, key)| key)
    }

    /// The hosts that are one label below a domain, each with the Ingresses that name it.
    pub fn ingress_hosts_below(&self, domain: &str) -> impl Iterator<Item = (&str, &ObjectKey)> + use<'_> {
        self.indexes.hosts.starting_at(domain, "")
    }
}
