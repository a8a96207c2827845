//! The owners of hosts: a host belongs to the namespace of the oldest Ingress that names it, or else to that of a Gateway
//! with a listener for it.

use std::{cell::OnceCell, collections::BTreeMap};

use skep_api::Ingress;
use skep_net_gateway::{Gateway, GatewayKind};
use skep_state::State;

use super::Privilege;
use crate::{
    grants::{ALL, Setting},
    plugins::ingress::serves,
};

/// Finds the owners of hosts.
pub(super) struct Hosts<'a> {
    state: &'a State,
    /// Namespaces by the hosts of their Gateways' listeners, read on first use.
    listeners: OnceCell<BTreeMap<String, &'a str>>,
}

/// How an Ingress names a host, from the strongest claim to the weakest.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Naming {
    Served,
    /// Any host may be written into an Ingress that skep does not serve.
    Unserved,
    /// The rules of a host come before an alias of the same name, however old that is.
    Alias,
}

impl<'a> Hosts<'a> {
    pub(super) fn new(state: &'a State) -> Self {
        Self {
            state,
            listeners: OnceCell::new(),
        }
    }

    /// The privilege that a namespace needs for a rule with this host. A host's own rules come before those of a wildcard.
    pub(super) fn for_rule(&self, namespace: &str, host: &str, field: &str) -> Option<Privilege> {
        if self.owner(host) == Some(namespace) {
            return None;
        }
        self.for_certificate(namespace, host, field)
    }

    /// The privilege that a namespace needs for a certificate with this name.
    pub(super) fn for_certificate(&self, namespace: &str, name: &str, field: &str) -> Option<Privilege> {
        let wildcard = || self.owner(&format!("*.{}", name.split_once('.')?.1));
        let is_foreign = match name.strip_prefix("*.") {
            Some(domain) => self.has_foreign_below(domain, namespace),
            None => self
                .owner(name)
                .or_else(wildcard)
                .is_some_and(|owner| owner != namespace),
        };
        // Tenants learn no names of other namespaces.
        let (value, why) = match name {
            _ if !is_foreign => return None,
            "" => (ALL, "another namespace has the rules without a host".to_owned()),
            _ => (name, format!("{name} is or covers a host of another namespace")),
        };
        Some(Privilege::new(Setting::Hosts, value, field, why))
    }

    /// True if another namespace owns a host directly below the domain.
    fn has_foreign_below(&self, domain: &str, namespace: &str) -> bool {
        let of_ingresses = self.state.ingress_hosts_below(domain);
        let of_ingresses = of_ingresses.map(|(host, key)| (host, key.namespace.as_str()));
        let of_gateways = self
            .listeners()
            .iter()
            .map(|(host, owner)| (host.as_str(), *owner));
        let is_below = |host: &str| host.split_once('.').is_some_and(|(_, rest)| rest == domain);
        of_ingresses
            .chain(of_gateways.filter(|(host, _)| is_below(host)))
            .filter(|(_, claimant)| *claimant != namespace)
            .any(|(host, _)| self.owner(host).is_some_and(|owner| owner != namespace))
    }

    fn owner(&self, host: &str) -> Option<&'a str> {
        let state = self.state;
        let ingresses = state
            .ingresses_naming(host)
            .filter_map(|key| state.get::<Ingress>(key));
        let claims = ingresses.filter_map(|one| Some((naming(state, one, host)?, &one.metadata)));
        let strongest = claims.min_by(|(one, of_one), (other, of_other)| {
            (one, of_one.creation_timestamp).cmp(&(other, of_other.creation_timestamp))
        });
        let of_ingress = strongest.map(|(_, metadata)| metadata.namespace.as_str());
        of_ingress.or_else(|| self.listeners().get(host).copied())
    }

    fn listeners(&self) -> &BTreeMap<String, &'a str> {
        self.listeners.get_or_init(|| {
            let mut owners = BTreeMap::new();
            let gateways = GatewayKind::Gateway.list(self.state, None);
            for gateway in gateways.filter_map(|object| Gateway::of(self.state, object)) {
                let hosts = gateway.spec.listeners.iter().map(|listener| &listener.hostname);
                for host in hosts.filter(|host| !host.is_empty()) {
                    owners
                        .entry(host.clone())
                        .or_insert(gateway.object.metadata.namespace.as_str());
                }
            }
            owners
        })
    }
}

/// `None` if naming the host gives the Ingress no claim to it, as with a wildcard that is only listed for TLS.
fn naming(state: &State, ingress: &Ingress, host: &str) -> Option<Naming> {
    let is_served = serves(state, ingress);
    let has_rule = ingress.spec.rules.iter().any(|rule| rule.host == host);
    let mut of_tls = ingress.spec.tls.iter().flat_map(|tls| &tls.hosts);
    let is_stated = has_rule && (is_served || !host.is_empty())
        || !host.starts_with('*') && of_tls.any(|one| one == host);
    match (is_stated, is_served) {
        (true, true) => Some(Naming::Served),
        (true, false) => Some(Naming::Unserved),
        (false, true) if ingress.aliases().iter().any(|alias| alias.name == host) => Some(Naming::Alias),
        (false, _) => None,
    }
}
