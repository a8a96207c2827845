//! The network as data: which addresses, routes, packet filter rules and DNS names a node should have, computed from the
//! cluster's objects. Pure: nothing here touches the kernel (`skep-net-kernel` does) or the network.

pub mod attachment;
pub mod balancer;
pub mod dns_config;
pub mod facts;
pub mod links;
pub mod liveness;
pub mod mesh;
pub mod names;
mod planner;
pub mod policy;
pub mod reach;
pub mod rules;
pub mod settings;

pub use planner::{Device, Observed, Pending, Plan, Planner, PortConflict, Ports, Underlay};
pub use skep_api::{Cidr, IpFamily, Ipv6Prefix, PrimaryFamily};
