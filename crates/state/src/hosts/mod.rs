//! Index of the hosts that Ingresses name: in rules, for TLS and as aliases.

mod queries;

use std::{collections::BTreeSet, sync::Arc};

use imbl::OrdSet;
use skep_api::{Object, ObjectKey};

/// Rows of domain, host and Ingress, so that the hosts directly below a domain are neighbours.
#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Hosts(OrdSet<(Arc<str>, Arc<str>, Arc<ObjectKey>)>);

impl Hosts {
    /// Updates the index for a change; `None` means that the object did not exist before, or no longer exists.
    pub(crate) fn follow(&mut self, key: &Arc<ObjectKey>, before: Option<&Object>, after: Option<&Object>) {
        let old = hosts_of(before);
        let new = hosts_of(after);
        let row = |host: &str| (domain_of(host).into(), host.into(), key.clone());
        for host in old.difference(&new) {
            self.0.remove(&row(host));
        }
        for host in new.difference(&old) {
            self.0.insert(row(host));
        }
    }

    fn starting_at(&self, domain: &str, host: &str) -> impl Iterator<Item = (&str, &ObjectKey)> + use<'_> {
        let domain: Arc<str> = domain.into();
        let rows = self.0.range((domain.clone(), host.into(), Arc::default())..);
        rows.take_while(move |(found, ..)| *found == domain)
            .map(|(_, host, key)| (&**host, &**key))
    }
}

fn domain_of(host: &str) -> &str {
    host.split_once('.').map_or("", |(_, domain)| domain)
}

fn hosts_of(object: Option<&Object>) -> BTreeSet<String> {
    let Some(Object::Ingress(ingress)) = object else {
        return BTreeSet::new();
    };
    let of_rules = ingress.spec.rules.iter().map(|rule| &rule.host);
    let of_tls = ingress.spec.tls.iter().flat_map(|tls| &tls.hosts);
    let aliases = ingress.aliases().into_iter().map(|alias| alias.name);
    of_rules.chain(of_tls).cloned().chain(aliases).collect()
}
