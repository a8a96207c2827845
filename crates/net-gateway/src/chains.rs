//! Routes that lead to the Service of a Gateway. One such step is allowed: with more, a connection could go in a circle, and use up the
//! sockets of the proxies that all Gateways share.

use skep_api::{CustomObject, ObjectKey, Service};
use skep_state::State;

use crate::{
    GatewayKind,
    search::parent_keys,
    spec::{self, RouteRules},
};

/// # Errors
/// The backend is a Gateway's Service, and a route of that Gateway leads to such a Service too.
pub(crate) fn check(state: &State, backend: &Service) -> Result<(), String> {
    let Some(gateway) = gateway_of(backend) else {
        return Ok(());
    };
    let mut routes = GatewayKind::ROUTES
        .into_iter()
        .flat_map(|kind| kind.list(state, None));
    if routes.any(|route| parent_keys(route).any(|key| key == gateway) && leads_to_a_gateway(state, route)) {
        return Err(format!(
            "Service {} leads to Gateway {gateway}, which is the route's own or has a route to a Gateway too, so traffic could go in a circle: name the Service of the pods",
            backend.metadata.key()
        ));
    }
    Ok(())
}

/// A warning for the author of a route that leads back to one of its own Gateways.
pub fn circle_warning(state: &State, route: &CustomObject) -> Option<String> {
    GatewayKind::of(route.kind).filter(|kind| kind.is_route())?;
    let own = gateways_behind(state, route)
        .into_iter()
        .find(|gateway| parent_keys(route).any(|key| key == *gateway))?;
    Some(format!(
        "a backend is the Service of the route's own Gateway {own}, and gets no traffic: name the Service of the pods"
    ))
}

/// True if a backend or a mirror of the route is a Gateway's Service.
pub(crate) fn leads_to_a_gateway(state: &State, route: &CustomObject) -> bool {
    !gateways_behind(state, route).is_empty()
}

fn gateways_behind(state: &State, route: &CustomObject) -> Vec<ObjectKey> {
    let rules = spec::of::<RouteRules>(route).unwrap_or_default().rules;
    let references = rules.iter().flat_map(spec::RuleSpec::references);
    references
        .filter_map(|reference| gateway_of(state.get(&reference.key(&route.metadata.namespace))?))
        .collect()
}

/// A Service that loses its owner is no longer served: see [`crate::Gateway::service`].
fn gateway_of(service: &Service) -> Option<ObjectKey> {
    let owner = service.metadata.controller()?;
    (owner.kind == GatewayKind::Gateway.as_str())
        .then(|| ObjectKey::new(&service.metadata.namespace, &owner.name))
}
