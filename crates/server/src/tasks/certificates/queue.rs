//! Which certificates and issuers are to be looked at, and when.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use skep_api::{Certificate, ClusterIssuer, Issuer, Kind, Object, ObjectKey, Resource, Time};
use skep_controllers::certificates::AnyIssuer;
use skep_state::{State, StateEvent};

type Name = (Kind, ObjectKey);

/// A Certificate or an issuer to look at.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Work {
    pub(super) kind: Kind,
    pub(super) key: ObjectKey,
    /// True if it, or its issuer, is another one than before: it is tried at once, whatever has failed.
    pub(super) is_changed: bool,
}

#[derive(Debug, Default)]
pub(super) struct Queue {
    /// The revision up to which changes were taken in; `None` at first.
    seen: Option<u64>,
    /// With [`Work::is_changed`].
    ready: BTreeMap<Name, bool>,
    timers: BTreeMap<Name, Time>,
    running: BTreeSet<Name>,
}

impl Queue {
    /// Takes in what has changed since the last call.
    pub(super) fn follow(&mut self, state: &State) {
        let known = self.seen.replace(state.revision());
        match known.map(|seen| state.changes_since(seen)) {
            Some(Ok(events)) => {
                for event in events {
                    self.wake_for(state, event);
                }
            }
            Some(Err(_)) | None => {
                for kind in [Kind::Issuer, Kind::ClusterIssuer, Kind::Certificate] {
                    let keys = state.objects(kind, None).map(|object| object.key());
                    self.ready.extend(keys.map(|key| ((kind, key), false)));
                }
            }
        }
    }

    /// The next one that is due, if none is running for the same object.
    pub(super) fn take(&mut self, now: Time) -> Option<Work> {
        let due = self.timers.iter().filter(|(_, at)| **at <= now);
        let due: Vec<Name> = due.map(|(name, _)| name.clone()).collect();
        for name in due {
            self.timers.remove(&name);
            self.ready.entry(name).or_default();
        }
        let mut idle = self.ready.keys().filter(|name| !self.running.contains(name));
        let name = idle.next()?.clone();
        let is_changed = self.ready.remove(&name).unwrap_or_default();
        self.running.insert(name.clone());
        let (kind, key) = name;
        Some(Work {
            kind,
            key,
            is_changed,
        })
    }

    /// The next time at which one is due.
    pub(super) fn next_at(&self) -> Option<Time> {
        self.timers.values().min().copied()
    }

    /// One is not running any more, and due again at this time.
    pub(super) fn done(&mut self, work: &Work, again_at: Option<Time>) {
        let name = (work.kind, work.key.clone());
        self.running.remove(&name);
        match again_at {
            Some(at) => drop(self.timers.insert(name, at)),
            None => drop(self.timers.remove(&name)),
        }
    }

    fn wake(&mut self, kind: Kind, key: ObjectKey, is_changed: bool) {
        *self.ready.entry((kind, key)).or_default() |= is_changed;
    }

    fn wake_for(&mut self, state: &State, event: &StateEvent) {
        let generation = |object: &Arc<Object>| object.meta().generation;
        let is_changed = event.before.as_ref().map(generation) != event.after.as_ref().map(generation);
        match event.kind {
            Kind::Certificate if is_changed => self.wake(event.kind, (*event.key).clone(), true),
            Kind::Issuer | Kind::ClusterIssuer => {
                if is_changed {
                    self.wake(event.kind, (*event.key).clone(), true);
                }
                self.wake_certificates(state, event.kind, &event.key, is_changed);
            }
            Kind::Secret => self.wake_for_secret(state, &event.key),
            Kind::IngressClass => {
                for (kind, issuer) in issuers(state) {
                    if issuer.spec().acme.is_some() {
                        self.wake(kind, issuer.meta().key(), false);
                    }
                }
            }
            _ => {}
        }
    }

    fn wake_for_secret(&mut self, state: &State, secret: &ObjectKey) {
        let certificates = state.list::<Certificate>(Some(&secret.namespace));
        for certificate in certificates.filter(|one| one.spec.secret_name == secret.name) {
            self.wake(Kind::Certificate, certificate.key(), false);
        }
        for (kind, issuer) in issuers(state) {
            let spec = issuer.spec();
            let acme = spec.acme.as_ref();
            let binding = acme.and_then(|acme| acme.external_account_binding.as_ref());
            let names = [
                spec.ca.as_ref().map(|ca| &ca.secret_name),
                acme.map(|acme| &acme.private_key_secret_ref.name),
                binding.map(|binding| &binding.key_secret_ref.name),
            ];
            let is_named = |name: &&String| issuer.secret(state, name) == *secret;
            if names.iter().flatten().any(is_named) {
                let key = issuer.meta().key();
                self.wake_certificates(state, kind, &key, false);
                self.wake(kind, key, false);
            }
        }
    }

    fn wake_certificates(&mut self, state: &State, kind: Kind, issuer: &ObjectKey, is_changed: bool) {
        let namespace = Some(issuer.namespace.as_str()).filter(|_| kind == Kind::Issuer);
        let certificates = state.list::<Certificate>(namespace);
        let is_of = |certificate: &&Certificate| {
            let reference = &certificate.spec.issuer_ref;
            reference.name == issuer.name && (reference.kind == kind.as_str())
        };
        for certificate in certificates.filter(is_of) {
            self.wake(Kind::Certificate, certificate.key(), is_changed);
        }
    }
}

fn issuers(state: &State) -> impl Iterator<Item = (Kind, AnyIssuer<'_>)> {
    let local = state.list::<Issuer>(None).map(AnyIssuer::Local);
    let cluster = state.list::<ClusterIssuer>(None).map(AnyIssuer::Cluster);
    let local = local.map(|issuer| (Kind::Issuer, issuer));
    local.chain(cluster.map(|issuer| (Kind::ClusterIssuer, issuer)))
}
