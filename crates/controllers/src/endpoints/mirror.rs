//! Endpoints that users write for Services without a selector, mirrored as EndpointSlices.

use std::net::IpAddr;

use skep_api::{
    AddressType, Endpoint, EndpointAddress, EndpointConditions, Endpoints, Kind, ObjectKey, OwnerReference,
    Resource, Service,
};
use skep_state::{State, StateEvent};

use super::{
    arrange::{self, Group, Slices},
    backends::takes_objects,
    legacy::is_written_here,
    slices::service_of,
};
use crate::{Context, Controller, Reconciled, pods::versions};

/// The controller's value of a slice's managed-by label.
pub(super) const MANAGER: &str = "endpointslicemirroring-controller.k8s.io";

/// The label of Endpoints that are not to be mirrored.
const SKIP: &str = "endpointslice.kubernetes.io/skip-mirror";

/// Mirrors Endpoints. Its keys are theirs.
#[derive(Clone, Copy, Debug)]
pub(crate) struct MirrorController;

impl Controller for MirrorController {
    fn name(&self) -> &'static str {
        "endpointslice-mirroring-controller"
    }

    fn kind(&self) -> Option<Kind> {
        Some(Kind::Endpoints)
    }

    fn wakes(&self, state: &State, event: &StateEvent) -> Vec<ObjectKey> {
        let own = || vec![(*event.key).clone()];
        if let Some((before, after)) = versions::<Service>(event) {
            let selects = |service: &Service| !service.spec.selector.is_empty();
            let differs = before.map(selects) != after.map(selects);
            let has_endpoints = || state.object(Kind::Endpoints, &event.key).is_some();
            return if differs && has_endpoints() {
                own()
            } else {
                Vec::new()
            };
        }
        match (event.kind, event.after.as_deref()) {
            (Kind::Endpoints, Some(after)) if !is_written_here(after.meta()) => own(),
            (Kind::EndpointSlice, _) => service_of(event, MANAGER).into_iter().collect(),
            _ => Vec::new(),
        }
    }

    fn all(&self, state: &State) -> Vec<ObjectKey> {
        let endpoints = state.list::<Endpoints>(None);
        endpoints
            .filter(|endpoints| !is_written_here(&endpoints.metadata))
            .map(Resource::key)
            .collect()
    }

    fn reconcile(&self, ctx: &Context<'_>, key: &ObjectKey) -> Reconciled {
        let mut result = Reconciled::default();
        let endpoints = ctx.state.get::<Endpoints>(key);
        // Where they are gone, so are their slices, which they own.
        let Some(endpoints) = endpoints.filter(|endpoints| !endpoints.metadata.is_deleting()) else {
            return result;
        };
        if !takes_objects(ctx.state, &key.namespace) {
            return result;
        }
        let service = ctx.state.get::<Service>(key);
        let is_wanted = service.is_some_and(|service| service.spec.selector.is_empty())
            && !is_written_here(&endpoints.metadata)
            && endpoints
                .metadata
                .labels
                .get(SKIP)
                .is_none_or(|skip| skip != "true");
        let slices = Slices {
            state: ctx.state,
            owner: OwnerReference::controller_of(Kind::Endpoints, &endpoints.metadata),
            meta: &endpoints.metadata,
            manager: MANAGER,
            labels: endpoints.metadata.labels.clone(),
            placeholders: Vec::new(),
            share: None,
        };
        let groups = if is_wanted {
            mirrored(endpoints)
        } else {
            Vec::new()
        };
        result.changes = slices.changes(groups);
        result
    }
}

fn mirrored(endpoints: &Endpoints) -> Vec<Group> {
    let mut groups = Vec::new();
    for subset in &endpoints.subsets {
        // In a slice, clients rely on every port having a name, if only the empty one.
        let mut ports = subset.ports.clone();
        for port in &mut ports {
            port.name.get_or_insert_default();
        }
        let ready = subset.addresses.iter().map(|address| (address, true));
        let others = subset.not_ready_addresses.iter().map(|address| (address, false));
        for (address, is_ready) in ready.chain(others) {
            let address_type = match address.ip.parse() {
                Ok(IpAddr::V4(_)) => AddressType::IPv4,
                Ok(IpAddr::V6(_)) => AddressType::IPv6,
                Err(_) => continue,
            };
            arrange::add(
                &mut groups,
                address_type,
                ports.clone(),
                endpoint(address, is_ready),
            );
        }
    }
    groups
}

fn endpoint(address: &EndpointAddress, is_ready: bool) -> Endpoint {
    Endpoint {
        addresses: vec![address.ip.clone()],
        conditions: EndpointConditions {
            ready: Some(is_ready),
            ..EndpointConditions::default()
        },
        hostname: Some(address.hostname.clone()).filter(|name| !name.is_empty()),
        node_name: address.node_name.clone(),
        target_ref: address.target_ref.clone(),
        ..Endpoint::default()
    }
}
