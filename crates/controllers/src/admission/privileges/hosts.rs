//! The owners of hosts: a host belongs to the namespace of the oldest Ingress that names it, or else to that of a Gateway
//! with a listener for it.

use std::{
    cell::OnceCell,
    collections::{BTreeMap, BTreeSet},
};

use skep_api::Ingress;
use skep_gateway::{Gateway, GatewayKind};
use skep_state::State;

use super::{Privilege, Setting, grants::ALL};
use crate::outside::serves;

/// An index of the hosts of all Ingresses, built on first use.
pub(super) struct Hosts<'a> {
    state: &'a State,
    index: OnceCell<Index<'a>>,
}

#[derive(Default)]
struct Index<'a> {
    /// Namespaces by host; the empty host stands for rules without one.
    owners: BTreeMap<String, &'a str>,
    /// The owners of the hosts directly below a domain.
    below: BTreeMap<String, BTreeSet<&'a str>>,
}

impl<'a> Hosts<'a> {
    pub(super) fn new(state: &'a State) -> Self {
        Self {
            state,
            index: OnceCell::new(),
        }
    }

    /// The privilege that a namespace needs for a rule with this host. A host's own rules come before those of a wildcard.
    pub(super) fn for_rule(&self, namespace: &str, host: &str, field: &str) -> Option<Privilege> {
        if self.index().owners.get(host) == Some(&namespace) {
            return None;
        }
        self.for_certificate(namespace, host, field)
    }

    /// The privilege that a namespace needs for a certificate with this name.
    pub(super) fn for_certificate(&self, namespace: &str, name: &str, field: &str) -> Option<Privilege> {
        let Index { owners, below } = self.index();
        let wildcard = || owners.get(format!("*.{}", name.split_once('.')?.1).as_str());
        let mut others = match name.strip_prefix("*.").and_then(|domain| below.get(domain)) {
            Some(owners) => Vec::from_iter(owners),
            None => Vec::from_iter(owners.get(name).or_else(wildcard)),
        };
        others.retain(|owner| **owner != namespace);
        // Tenants learn no names of other namespaces.
        let (value, why) = match name {
            _ if others.is_empty() => return None,
            "" => (ALL, "another namespace has the rules without a host".to_owned()),
            _ => (name, format!("{name} is or covers a host of another namespace")),
        };
        Some(Privilege::new(Setting::Hosts, value, field, why))
    }

    fn index(&self) -> &Index<'a> {
        self.index.get_or_init(|| Index::of(self.state))
    }
}

impl<'a> Index<'a> {
    /// Ingresses that skep serves come first: any host may be written into one that it does not.
    fn of(state: &'a State) -> Self {
        let mut ingresses: Vec<&Ingress> = state.list(None).collect();
        ingresses.sort_by_cached_key(|one| (!serves(state, one), one.metadata.creation_timestamp));
        let mut index = Self::default();
        for &ingress in &ingresses {
            let of_rules = ingress.spec.rules.iter().map(|rule| rule.host.as_str());
            let of_rules = of_rules.filter(|host| !host.is_empty() || serves(state, ingress));
            let of_tls = ingress
                .spec
                .tls
                .iter()
                .flat_map(|tls| &tls.hosts)
                .map(String::as_str);
            for host in of_rules.chain(of_tls.filter(|host| !host.starts_with('*'))) {
                index.add(host, &ingress.metadata.namespace);
            }
        }
        // The rules of a host come before an alias of the same name, however old that is.
        for ingress in ingresses.into_iter().filter(|one| serves(state, one)) {
            for alias in ingress.aliases() {
                index.add(&alias.name, &ingress.metadata.namespace);
            }
        }
        for gateway in GatewayKind::Gateway
            .list(state, None)
            .filter_map(|object| Gateway::of(state, object))
        {
            for listener in gateway
                .spec
                .listeners
                .iter()
                .filter(|listener| !listener.hostname.is_empty())
            {
                index.add(&listener.hostname, &gateway.object.metadata.namespace);
            }
        }
        index
    }

    fn add(&mut self, host: &str, namespace: &'a str) {
        let owner = *self.owners.entry(host.to_owned()).or_insert(namespace);
        if let Some((_, domain)) = host.split_once('.') {
            self.below.entry(domain.to_owned()).or_default().insert(owner);
        }
    }
}
