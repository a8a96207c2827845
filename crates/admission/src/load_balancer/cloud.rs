//! Clusters on a cloud. Their nodes' addresses may be public ones, so a LoadBalancer waits for the cloud's manager.

use skep_api::{
    AddressPool, Node, Object, Service, ServiceType,
    marks::{CLOUD, STACK},
};
use skep_state::State;

use crate::review::Review;

/// True by the mark [`CLOUD`]. Until that is set, true if all nodes have a manager.
pub fn is_on_cloud(state: &State) -> bool {
    let mut nodes = state.list::<Node>(None).peekable();
    match state.system_mark(CLOUD) {
        Some(value) => value == "true",
        None => nodes.peek().is_some() && nodes.all(Node::has_cloud_manager),
    }
}

/// True if a Service without a class waits for the cloud's manager: the cluster is on a cloud, and has no pool of its own.
pub fn gives_addresses(state: &State) -> bool {
    is_on_cloud(state) && state.list::<AddressPool>(None).next().is_none()
}

/// True for a Service without a class that skep has made for the ports of its own machines: those that a Compose file publishes,
/// and the API's address. A cloud would fail on it, or order a public balancer for it.
pub fn needs_own_class(state: &State, service: &Service) -> bool {
    let Service { metadata, spec, .. } = service;
    let is_own = metadata.labels.contains_key(STACK)
        || metadata.namespace == "default" && metadata.name == "kubernetes";
    is_own
        && spec.r#type == ServiceType::LoadBalancer
        && spec.load_balancer_class.is_none()
        && spec.allocate_load_balancer_node_ports == Some(false)
        && state.handover_record().is_some()
        && is_on_cloud(state)
}

/// Before webhooks see the Service: those of balancers claim each one without a class.
pub(crate) fn own_class(review: &mut Review<'_>, object: &mut Object) {
    if let Object::Service(service) = object
        && needs_own_class(review.state, service)
    {
        service.spec.load_balancer_class = Some(Service::OWN_BALANCER.to_owned());
    }
}
