//! The wake filter of the certificate task: maps state events to certificates and issuers.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, Mutex},
};

use skep_api::{
    Certificate, ClusterIssuer, Counterpart, Issuer, Kind, Object, ObjectKey, Resource, StringMap,
};
use skep_controllers::certificates::AnyIssuer;
use skep_net_gateway::GatewayKind;
use skep_state::{Handover, State, StateEvent};
use skep_sys::Locked;

use crate::tasks::queue::WakeFilter;

const KINDS: [Kind; 3] = [Kind::Issuer, Kind::ClusterIssuer, Kind::Certificate];

type Name = (Kind, ObjectKey);

/// The woken objects whose spec, or whose issuer's, has changed: they are tried at once, whatever has failed.
#[derive(Clone, Default)]
pub(crate) struct Changed(Arc<Mutex<BTreeSet<Name>>>);

/// The objects that one event wakes; true for those that count as changed.
#[derive(Default)]
struct Woken(BTreeMap<Name, bool>);

impl Changed {
    /// True if the object has changed since the last call.
    pub(super) fn take(&self, name: &Name) -> bool {
        self.0.locked().remove(name)
    }
}

impl WakeFilter for Changed {
    type Key = Name;

    fn all(&self, state: &State) -> Vec<Name> {
        KINDS
            .into_iter()
            .flat_map(|kind| state.objects(kind, None).map(move |object| (kind, object.key())))
            .collect()
    }

    fn woken_by(&self, state: &State, event: &StateEvent) -> Vec<Name> {
        let mut woken = Woken::default();
        woken.wake_for(state, event);
        for (name, _) in woken.0.iter().filter(|(_, is_changed)| **is_changed) {
            self.0.locked().insert(name.clone());
        }
        woken.0.into_keys().collect()
    }
}

impl Woken {
    fn wake(&mut self, kind: Kind, key: ObjectKey, is_changed: bool) {
        *self.0.entry((kind, key)).or_default() |= is_changed;
    }

    fn wake_for(&mut self, state: &State, event: &StateEvent) {
        let generation = |object: &Arc<Object>| object.meta().generation;
        let is_changed = event.before.as_ref().map(generation) != event.after.as_ref().map(generation);
        let is_by_client = event.author.is_some();
        match event.kind {
            _ if concerns_cert_manager(event) => {
                for kind in KINDS {
                    state
                        .objects(kind, None)
                        .for_each(|object| self.wake(kind, object.key(), false));
                }
            }
            Kind::Custom(_) if event.kind.as_str() == super::requests::KIND => {
                if let Some(owner) = event
                    .after
                    .as_ref()
                    .and_then(|request| request.meta().controller())
                {
                    self.wake(
                        Kind::Certificate,
                        ObjectKey::new(&event.key.namespace, &owner.name),
                        false,
                    );
                }
            }
            Kind::Certificate if is_changed => self.wake(event.kind, (*event.key).clone(), true),
            // Labels select solvers, and another program may have written the status.
            Kind::Certificate if is_by_client => {
                self.wake(event.kind, (*event.key).clone(), false);
            }
            Kind::Issuer | Kind::ClusterIssuer => {
                if is_changed || is_by_client {
                    self.wake(event.kind, (*event.key).clone(), is_changed);
                }
                self.wake_certificates(state, event.kind, &event.key, is_changed);
            }
            Kind::Secret => {
                self.wake_for_secret(state, &event.key);
                if data(event.before.as_deref()) != data(event.after.as_deref()) {
                    self.wake_for_solver_key(state, &event.key);
                }
            }
            kind if kind == Kind::IngressClass || (is_changed && is_gateway_or_class(kind)) => {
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

    /// A corrected key is tried at once.
    fn wake_for_solver_key(&mut self, state: &State, secret: &ObjectKey) {
        for (kind, issuer) in issuers(state) {
            let solvers = issuer.spec().acme.iter().flat_map(|acme| &acme.solvers);
            let mut keys = solvers.filter_map(|solver| solver.dns01.as_ref()?.credential());
            if keys.any(|key| issuer.secret(state, &key.name) == *secret) {
                self.wake_certificates(state, kind, &issuer.meta().key(), true);
            }
        }
    }

    fn wake_certificates(&mut self, state: &State, kind: Kind, issuer: &ObjectKey, is_changed: bool) {
        let namespace = (kind == Kind::Issuer).then_some(issuer.namespace.as_str());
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

fn is_gateway_or_class(kind: Kind) -> bool {
    matches!(
        GatewayKind::of(kind),
        Some(GatewayKind::Gateway | GatewayKind::GatewayClass)
    )
}

fn concerns_cert_manager(event: &StateEvent) -> bool {
    let is_other_definition = event.kind == Kind::CustomResourceDefinition
        && Some(event.key.name.as_str()) != Counterpart::CertManager.definition();
    Handover::concerns(event) && !is_other_definition
}

fn data(object: Option<&Object>) -> Option<&StringMap> {
    match object? {
        Object::Secret(secret) => Some(&secret.data),
        _ => None,
    }
}

fn issuers(state: &State) -> impl Iterator<Item = (Kind, AnyIssuer<'_>)> {
    let local = state.list::<Issuer>(None).map(AnyIssuer::Local);
    let cluster = state.list::<ClusterIssuer>(None).map(AnyIssuer::Cluster);
    let local = local.map(|issuer| (Kind::Issuer, issuer));
    local.chain(cluster.map(|issuer| (Kind::ClusterIssuer, issuer)))
}
