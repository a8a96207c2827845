//! Warnings for the author of a Service, at the write.

use skep_api::{Service, ServiceType};
use skep_state::State;

use super::{cloud, demand::answers_at_nodes, metallb, proxy_ports, request};

/// The annotations that have no effect, and a port of the Ingress proxy. A missing pool is no warning: it may be later in the same manifest.
pub(crate) fn service_warnings(state: &State, service: &Service) -> Vec<String> {
    let mut warnings = request::ignored(service);
    if service.spec.r#type == ServiceType::LoadBalancer {
        warnings.extend(request::Request::of(service, service.families()[0]).err());
    }
    let is_of_others = || service.spec.load_balancer_class.is_some() || metallb::is_installed(state);
    if !warnings.is_empty() && !service.has_own_balancer() && is_of_others() {
        warnings.clear();
    }
    warnings.extend(waits_for_proxy(state, service));
    warnings
}

/// For a Service that gets no address because of the Ingress proxy.
pub(crate) fn waits_for_proxy(state: &State, service: &Service) -> Option<String> {
    let is_for_cloud = !service.has_own_balancer() && cloud::gives_addresses(state);
    let waits = service.exposure().is_none() && !is_for_cloud && answers_at_nodes(state, service);
    let conflict = waits.then(|| proxy_ports::conflict(state, service))??;
    Some(format!("the Service gets no address, as {conflict}"))
}
