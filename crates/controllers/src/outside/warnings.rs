//! Warnings for the author of a Service, at the write.

use skep_api::{Service, ServiceType};
use skep_state::State;

use super::{metallb, request};

/// The annotations that have no effect. A missing pool is no warning: it may be later in the same manifest.
pub(crate) fn service_warnings(state: &State, service: &Service) -> Vec<String> {
    let mut warnings = request::ignored(service);
    if service.spec.r#type == ServiceType::LoadBalancer {
        warnings.extend(request::Request::of(service).err());
    }
    if !warnings.is_empty() && (service.spec.load_balancer_class.is_some() || metallb::is_installed(state)) {
        warnings.clear();
    }
    warnings
}
