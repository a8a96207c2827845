//! Which secrets Ingresses name for TLS and for logins: agents get these and no others.

use std::collections::{BTreeMap, BTreeSet};

use skep_api::{Ingress, ObjectKey, Resource};
use skep_controllers::serves;
use skep_state::State;

/// The secrets that served Ingresses name.
#[derive(Debug, Default)]
pub(super) struct Certificates {
    by_ingress: BTreeMap<ObjectKey, BTreeSet<ObjectKey>>,
    /// How many Ingresses name each of them.
    named: BTreeMap<ObjectKey, usize>,
}

impl Certificates {
    /// True where a served Ingress names the secret.
    pub(super) fn has(&self, secret: &ObjectKey) -> bool {
        self.named.contains_key(secret)
    }

    /// Updates the record of an Ingress; returns the secrets that it names, or has named.
    pub(super) fn follow(&mut self, state: &State, ingress: &ObjectKey) -> BTreeSet<ObjectKey> {
        let present = state.get::<Ingress>(ingress);
        let present = present.filter(|ingress| serves(state, ingress));
        let wanted = present.map_or_default(secrets);
        let before = self.by_ingress.remove(ingress).unwrap_or_default();
        for secret in &wanted {
            *self.named.entry(secret.clone()).or_default() += 1;
        }
        for secret in &before {
            if let Some(count) = self.named.get_mut(secret) {
                *count -= 1;
                if *count == 0 {
                    self.named.remove(secret);
                }
            }
        }
        let touched = before.union(&wanted).cloned().collect();
        if !wanted.is_empty() {
            self.by_ingress.insert(ingress.clone(), wanted);
        }
        touched
    }

    /// As [`Self::follow`], for all Ingresses: their classes have changed.
    pub(super) fn follow_all(&mut self, state: &State) -> BTreeSet<ObjectKey> {
        let ingresses = state.list::<Ingress>(None).map(Resource::key);
        let ingresses: Vec<_> = ingresses.collect();
        let touched = ingresses.iter().map(|ingress| self.follow(state, ingress));
        touched.flatten().collect()
    }
}

fn secrets(ingress: &Ingress) -> BTreeSet<ObjectKey> {
    let names = ingress.spec.tls.iter().map(|tls| &tls.secret_name);
    names
        .filter(|name| !name.is_empty())
        .map(|name| ObjectKey::new(&ingress.metadata.namespace, name))
        .chain(
            Ingress::SECRET_OPTIONS
                .into_iter()
                .filter_map(|option| ingress.secret(option)),
        )
        .collect()
}
