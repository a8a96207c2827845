//! The privileges of a Gateway: those of the Service and the Certificates that skep makes for it.

use skep_api::{Object, Service};
use skep_net_gateway::spec::GatewaySpec;
use skep_state::State;

use super::{Hosts, Privilege, certificates, service};
use crate::{certificates::Applicant, gateway::future_service};

pub(super) fn privileges(state: &State, hosts: &Hosts<'_>, object: &Object) -> Vec<Privilege> {
    let wanted = Applicant::of(object).map_or_default(|applicant| applicant.wanted(&mut Vec::new()));
    let of_certificates = wanted
        .values()
        .flat_map(|certificate| certificates::of_certificate(state, hosts, certificate));
    let of_service = service_of(state, object)
        .into_iter()
        .flat_map(|own| service::privileges(state, &own));
    let at_listeners = |privilege| Privilege {
        field: "spec.listeners".to_owned(),
        ..privilege
    };
    of_service.chain(of_certificates).map(at_listeners).collect()
}

/// The Service that a Gateway of skep has, or will get.
pub(super) fn service_of(state: &State, object: &Object) -> Option<Service> {
    let Object::Custom(gateway) = object else {
        return None;
    };
    future_service(state, gateway, &GatewaySpec::of(gateway)?)
}
