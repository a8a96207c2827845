//! How Services and Ingresses are reached from outside the cluster.

mod class;
mod demand;
mod foreign;
mod ingress;
mod metallb;
mod nodes;
mod pool;
mod proxy_ports;
mod request;
mod service;
mod sharing;
mod vacancies;
mod warnings;

use skep_api::LoadBalancerIngress;

pub(crate) use class::IngressClassController;
pub(crate) use foreign::update_status;
pub(crate) use ingress::IngressController;
pub use ingress::serves;
pub(crate) use metallb::{MetallbPoolController, metallb_warnings};
pub(crate) use nodes::concerns as concerns_nodes;
pub(crate) use pool::AddressPoolController;
pub(crate) use proxy_ports::{TAKE_INGRESS_PORTS, takes_ingress_ports};
pub(crate) use service::{LoadBalancerController, answers_at_nodes, foreign_address};
pub(crate) use vacancies::Vacancies;
pub(crate) use warnings::{service_warnings, waits_for_proxy};

/// Addresses as a status has them.
fn listed(addresses: impl IntoIterator<Item = std::net::IpAddr>) -> Vec<LoadBalancerIngress> {
    let listed = |address: std::net::IpAddr| LoadBalancerIngress {
        ip: address.to_string(),
        ..LoadBalancerIngress::default()
    };
    addresses.into_iter().map(listed).collect()
}
