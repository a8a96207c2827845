//! EndpointSlices of Services with a selector.

use skep_api::{
    AddressType, Endpoint, EndpointConditions, EndpointHints, EndpointSlice, ForNode, ForZone, Kind, Node,
    ObjectKey, OwnerReference, Resource, Service, TrafficDistribution,
};
use skep_state::{State, StateEvent};

use super::{
    arrange::{self, Slices},
    backends::{Backend, concerned, rest, selecting_service, zone},
};
use crate::{Context, Controller, Reconciled, rollout::share};

/// The controller's value of a slice's managed-by label.
pub(super) const MANAGER: &str = "endpointslice-controller.k8s.io";

/// The label of slices whose Service has no virtual IP.
pub(super) const HEADLESS: &str = "service.kubernetes.io/headless";

/// Keeps the EndpointSlices of Services with a selector. Its keys are those of Services.
#[derive(Clone, Copy, Debug)]
pub(crate) struct EndpointSliceController;

impl Controller for EndpointSliceController {
    fn name(&self) -> &'static str {
        "endpointslice-controller"
    }

    fn kind(&self) -> Option<Kind> {
        Some(Kind::Service)
    }

    fn wakes(&self, state: &State, event: &StateEvent) -> Vec<ObjectKey> {
        if event.kind == Kind::EndpointSlice {
            return service_of(event, MANAGER).into_iter().collect();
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
        result.rest = rest(backends.len());
        let share = share::of(ctx.state, backends.iter().map(|backend| backend.pod));
        let mut groups = Vec::new();
        for backend in &backends {
            for &family in service.families() {
                if let Some(address) = backend.pod.ip_of(family) {
                    let endpoint = endpoint(ctx.state, service, backend, address);
                    arrange::add(
                        &mut groups,
                        AddressType::from(family),
                        backend.ports.clone(),
                        endpoint,
                    );
                }
            }
        }
        let mut labels = service.metadata.labels.clone();
        if service.is_headless() {
            labels.insert(HEADLESS.to_owned(), String::new());
        }
        let slices = Slices {
            state: ctx.state,
            owner: OwnerReference::controller_of(Kind::Service, &service.metadata),
            meta: &service.metadata,
            manager: MANAGER,
            labels,
            placeholders: service
                .families()
                .iter()
                .copied()
                .map(AddressType::from)
                .collect(),
            share,
        };
        result.changes = slices.changes(groups);
        result
    }
}

/// The key of the Service of a slice that this manager manages.
pub(super) fn service_of(event: &StateEvent, manager: &str) -> Option<ObjectKey> {
    let slice = event.after.as_deref().or(event.before.as_deref())?;
    let labels = &slice.meta().labels;
    let is_ours = labels
        .get(EndpointSlice::MANAGED_BY)
        .is_some_and(|by| by == manager);
    let service = labels.get(EndpointSlice::SERVICE_NAME).filter(|_| is_ours)?;
    Some(ObjectKey::new(&event.key.namespace, service))
}

fn endpoint(state: &State, service: &Service, backend: &Backend<'_>, address: &str) -> Endpoint {
    let pod = backend.pod;
    let node = &pod.spec.node_name;
    let zone = state
        .get::<Node>(&ObjectKey::cluster(node))
        .and_then(zone)
        .cloned();
    Endpoint {
        addresses: vec![address.to_owned()],
        conditions: EndpointConditions {
            ready: Some(backend.is_ready(service)),
            serving: Some(pod.is_ready() && !backend.standby),
            terminating: Some(pod.metadata.is_deleting()),
        },
        hostname: backend.hostname(service),
        node_name: Some(node.clone()),
        hints: hints(service, node, zone.as_deref()),
        zone,
        target_ref: Some(backend.reference()),
        ..Endpoint::default()
    }
}

fn hints(service: &Service, node: &str, zone: Option<&str>) -> Option<EndpointHints> {
    let distribution = service.spec.traffic_distribution?;
    let name = str::to_owned;
    let for_zones = zone
        .map(|zone| ForZone { name: name(zone) })
        .into_iter()
        .collect();
    let on_node = distribution == TrafficDistribution::PreferSameNode;
    let for_nodes = on_node
        .then(|| ForNode { name: name(node) })
        .into_iter()
        .collect();
    let hints = EndpointHints { for_zones, for_nodes };
    (hints != EndpointHints::default()).then_some(hints)
}
