//! The address that a Service of type LoadBalancer asks for and is due. The controllers assign it.

pub mod cloud;
pub mod demand;
pub mod metallb;
pub mod proxy_ports;
pub mod request;
pub mod sharing;
mod warnings;

pub(crate) use demand::{answers_at_nodes, foreign_address};
pub(crate) use proxy_ports::{TAKE_INGRESS_PORTS, takes_ingress_ports};
pub(crate) use warnings::{service_warnings, waits_for_proxy};
