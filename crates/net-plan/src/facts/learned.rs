//! The addresses that pods have resolved for host names in egress policies.

use std::{
    collections::BTreeMap,
    net::IpAddr,
    time::{Duration, Instant},
};

use skep_api::EgressPolicy;

use super::Facts;

/// The minimum time for which a resolved address stays allowed: programs keep addresses beyond their TTL.
const KEEP: Duration = Duration::from_secs(3600);

/// A namespace and a name that its pods have resolved.
type Question = (String, String);

/// Resolved addresses and their expiry, by question.
#[derive(Clone, Debug, Default)]
pub(super) struct Learned(BTreeMap<Question, BTreeMap<IpAddr, Instant>>);

impl Facts {
    /// Records the addresses that a pod has resolved, if an egress policy of its namespace matches the name. Returns true if one
    /// is new.
    pub(crate) fn learn(
        &mut self,
        namespace: &str,
        name: &str,
        addresses: &[IpAddr],
        until: Instant,
    ) -> bool {
        if addresses.is_empty() || !self.is_named(namespace, name) {
            return false;
        }
        let question = (namespace.to_owned(), canonical(name));
        let known = self.learned.0.entry(question).or_default();
        let before = known.len();
        for address in addresses {
            let end = known.entry(*address).or_insert(until);
            *end = until.max(*end);
        }
        known.len() > before
    }

    fn is_named(&self, namespace: &str, name: &str) -> bool {
        let rules = self
            .list::<EgressPolicy>(Some(namespace))
            .flat_map(|(_, policy)| &policy.spec.egress);
        rules.into_iter().any(|rule| names_match(&rule.names, name))
    }

    /// Removes expired addresses; returns the affected namespaces.
    pub(crate) fn forget_learned(&mut self, now: Instant) -> Vec<String> {
        let mut changed = Vec::new();
        self.learned.0.retain(|(namespace, _), addresses| {
            let before = addresses.len();
            addresses.retain(|_, end| *end > now);
            if addresses.len() < before {
                changed.push(namespace.clone());
            }
            !addresses.is_empty()
        });
        changed
    }

    /// The addresses that pods of a namespace have resolved for names that match one of these patterns.
    pub(crate) fn learned_for(&self, namespace: &str, names: &[String]) -> impl Iterator<Item = IpAddr> {
        let first = (namespace.to_owned(), String::new());
        self.learned
            .0
            .range(first..)
            .take_while(move |((other, _), _)| other == namespace)
            .filter(move |((_, name), _)| names_match(names, name))
            .flat_map(|(_, addresses)| addresses.keys().copied())
    }

    /// True if pods of a namespace have resolved this address for a matching name.
    pub(crate) fn has_learned(&self, namespace: &str, names: &[String], address: IpAddr) -> bool {
        self.learned_for(namespace, names)
            .any(|learned| learned == address)
    }
}

/// When an address with this TTL expires.
pub(crate) fn end_of(ttl: Duration, now: Instant) -> Instant {
    now + ttl.max(KEEP)
}

/// True if a pattern matches the name: the name itself, or `*.` and a parent domain.
pub(crate) fn names_match(patterns: &[String], name: &str) -> bool {
    let name = canonical(name);
    patterns.iter().any(|pattern| match pattern.strip_prefix('*') {
        Some(domain) => name.len() > domain.len() && name.ends_with(domain),
        None => *pattern == name,
    })
}

fn canonical(name: &str) -> String {
    name.trim_end_matches('.').to_ascii_lowercase()
}
