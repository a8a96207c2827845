//! Addresses that another controller has published in the status of an Ingress or a Service.

use skep_admission::load_balancer::{demand::Demand, metallb::has_allocated};
use skep_api::{Object, ObjectMeta, Resource, Service};
use skep_state::{Change, Precondition, State};

use crate::EventNote;

const METALLB: &str = "MetalLB";

/// The field manager of `status.loadBalancer.ingress`. Only writes through the API record one, so it is never skep's controller.
/// The addresses themselves tell nothing: a controller behind a LoadBalancer publishes those of the nodes, too.
pub(crate) fn publisher(meta: &ObjectMeta) -> Option<&str> {
    let mut of_status = meta
        .managed_fields
        .iter()
        .filter(|entry| entry.subresource == "status");
    let entry = of_status.find(|entry| {
        let fields = serde_json::to_value(&entry.fields_v1).unwrap_or_default();
        fields.pointer("/f:status/f:loadBalancer/f:ingress").is_some()
    })?;
    Some(&entry.manager)
}

/// The [`publisher`] of a Service's addresses, if it has any, and skep has not inherited them from MetalLB with their pool.
pub(super) fn of_service<'a>(state: &State, service: &'a Service) -> Option<&'a str> {
    if service.status.load_balancer.ingress.is_empty() {
        return None;
    }
    match (has_allocated(service), service.exposure()) {
        (true, Some(_)) => None,
        (true, None)
            if matches!(
                Demand::of(state, service, service.families()[0]),
                Ok(Demand::Kept(..))
            ) =>
        {
            None
        }
        // MetalLB does not write the status of a Service that keeps the address that skep gave it.
        (true, None) => publisher(&service.metadata).or(Some(METALLB)),
        (false, _) => publisher(&service.metadata),
    }
}

/// True for the publishers that stand for MetalLB. Its field manager is the name of its program, `controller`.
pub(super) fn is_metallb(publisher: &str) -> bool {
    publisher == "controller" || publisher.to_ascii_lowercase().contains("metallb")
}

/// The event for an object that skep would publish addresses for.
pub(crate) fn note(object: &impl Resource, component: &str, publisher: &str) -> EventNote {
    let message = format!(
        "{publisher} has written status.loadBalancer, so skep leaves it alone: if that controller is gone, clear the field \
         with kubectl patch --subresource=status"
    );
    EventNote::normal(object, component, "ForeignStatus", message)
}

/// A status update that fails if another controller has written in the meantime.
pub(crate) fn update_status(object: impl Into<Object>) -> Change {
    let object = object.into();
    Change {
        only_if: Precondition::of(&object),
        ..Change::update_status(object)
    }
}
