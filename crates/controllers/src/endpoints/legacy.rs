//! Endpoints, for clients that do not know EndpointSlices.

use skep_api::{
    EndpointAddress, EndpointSubset, Endpoints, Kind, ObjectKey, ObjectMeta, OwnerReference, Resource,
    Service,
};
use skep_state::{Change, State, StateEvent};

use super::{
    backends::{Backend, concerned, rest, selecting_service},
    slices::HEADLESS,
};
use crate::{Context, Controller, Reconciled};

/// The label of Endpoints that this controller writes.
pub(super) const MANAGED_BY: &str = "endpoints.kubernetes.io/managed-by";
const MANAGER: &str = "endpoint-controller";

/// Addresses in one object, as in Kubernetes: it is written whole whenever one of them changes.
const ADDRESSES_MAX: usize = 1000;

/// The annotation of an object that lacks some addresses.
const OVER_CAPACITY: &str = "endpoints.kubernetes.io/over-capacity";

/// Old clients wait so much longer than those that read EndpointSlices.
const REST_FACTOR: u32 = 5;

/// Keeps the Endpoints of Services with a selector. Its keys are those of both.
#[derive(Clone, Copy, Debug)]
pub(crate) struct EndpointsController;

impl Controller for EndpointsController {
    fn name(&self) -> &'static str {
        "endpoints-controller"
    }

    fn kind(&self) -> Option<Kind> {
        Some(Kind::Service)
    }

    fn wakes(&self, state: &State, event: &StateEvent) -> Vec<ObjectKey> {
        if event.kind == Kind::Endpoints {
            return vec![(*event.key).clone()];
        }
        concerned(state, event)
    }

    fn all(&self, state: &State) -> Vec<ObjectKey> {
        state.list::<Service>(None).map(Resource::key).collect()
    }

    fn reconcile(&self, ctx: &Context<'_>, key: &ObjectKey) -> Reconciled {
        let mut result = Reconciled::default();
        let Some(service) = selecting_service(ctx.state, key) else {
            return result;
        };
        let backends = Backend::all(ctx.state, service);
        result.rest = rest(backends.len()) * REST_FACTOR;
        let wanted = endpoints(service, backends);
        match ctx.state.get::<Endpoints>(key) {
            None => result.changes.push(Change::create(wanted)),
            Some(present) if present.metadata.is_deleting() => {}
            Some(present) => {
                let mut updated = present.clone();
                updated.subsets = wanted.subsets;
                updated.metadata.labels = wanted.metadata.labels;
                updated.metadata.owner_references = wanted.metadata.owner_references;
                updated.metadata.annotations.remove(OVER_CAPACITY);
                updated.metadata.annotations.extend(wanted.metadata.annotations);
                if updated != *present {
                    result.changes.push(Change::update(updated));
                }
            }
        }
        result
    }
}

/// True for Endpoints that this controller writes.
pub(super) fn is_written_here(endpoints: &ObjectMeta) -> bool {
    endpoints.labels.get(MANAGED_BY).is_some_and(|by| by == MANAGER)
}

fn endpoints(service: &Service, mut backends: Vec<Backend<'_>>) -> Endpoints {
    // Terminating pods are listed only for Services that publish unready addresses.
    backends
        .retain(|backend| service.spec.publish_not_ready_addresses || !backend.pod.metadata.is_deleting());
    backends.sort_by_cached_key(|backend| (!backend.is_ready(service), backend.pod.metadata.name.clone()));
    let mut metadata = ObjectMeta {
        name: service.metadata.name.clone(),
        namespace: service.metadata.namespace.clone(),
        labels: service.metadata.labels.clone(),
        owner_references: vec![OwnerReference::controller_of(Kind::Service, &service.metadata)],
        ..ObjectMeta::default()
    };
    metadata.labels.insert(MANAGED_BY.to_owned(), MANAGER.to_owned());
    if service.is_headless() {
        metadata.labels.insert(HEADLESS.to_owned(), String::new());
    }
    if backends.len() > ADDRESSES_MAX {
        backends.truncate(ADDRESSES_MAX);
        metadata
            .annotations
            .insert(OVER_CAPACITY.to_owned(), "truncated".to_owned());
    }
    let mut subsets: Vec<EndpointSubset> = Vec::new();
    for backend in backends {
        // Endpoints have the primary family only.
        let Some(ip) = backend.pod.ip_of(service.families()[0]) else {
            continue;
        };
        let address = EndpointAddress {
            ip: ip.clone(),
            hostname: backend.hostname(service).unwrap_or_default(),
            node_name: Some(backend.pod.spec.node_name.clone()),
            target_ref: Some(backend.reference()),
        };
        let known = subsets.iter().position(|subset| subset.ports == backend.ports);
        let index = known.unwrap_or_else(|| {
            subsets.push(EndpointSubset {
                ports: backend.ports.clone(),
                ..EndpointSubset::default()
            });
            subsets.len() - 1
        });
        let subset = &mut subsets[index];
        if backend.is_ready(service) {
            subset.addresses.push(address);
        } else {
            subset.not_ready_addresses.push(address);
        }
    }
    Endpoints { metadata, subsets }
}
