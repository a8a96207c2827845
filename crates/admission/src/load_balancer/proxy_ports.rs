//! The ports of the nodes that both the Ingress proxy and a Service of type LoadBalancer want.
//!
//! Whoever has such a port keeps it. The proxy gets it as soon as the Service is deleted, so a Service that is created again, such
//! as that of another Ingress controller, has to ask for it.

pub(crate) use skep_api::marks::TAKE_INGRESS_PORTS;
use skep_api::{Node, Protocol, Service};
use skep_state::{Claim, State};

pub(crate) fn takes_ingress_ports(service: &Service) -> bool {
    let value = service.metadata.annotations.get(TAKE_INGRESS_PORTS);
    value.is_some_and(|value| value == "true")
}

/// Why the proxy keeps the Service from the addresses of the nodes, and the remedies.
pub fn conflict(state: &State, service: &Service) -> Option<String> {
    let is_proxys = |port: u16| {
        state.holder(Claim::NodePort(Protocol::Tcp, port)).is_none() && serve_ingresses_at(state, port.into())
    };
    let tcp = service
        .spec
        .ports
        .iter()
        .filter(|port| port.protocol == Protocol::Tcp);
    let port = tcp
        .filter_map(|port| port.port.try_into().ok())
        .find(|port| is_proxys(*port))?;
    (!takes_ingress_ports(service)).then(|| {
        format!(
            "port {port} of the nodes belongs to the proxy for Ingresses: choose another port, add an AddressPool, or take it from \
             skep's Ingresses with the annotation {TAKE_INGRESS_PORTS}=true"
        )
    })
}

/// True if the proxy for Ingresses of a node listens on this port.
pub fn serve_ingresses_at(state: &State, port: i32) -> bool {
    let mut serving = state
        .list::<Node>(None)
        .filter_map(|node| node.status.ingress.as_ref());
    serving.any(|ingress| [ingress.http_port, ingress.https_port].contains(&port))
}
