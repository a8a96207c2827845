//! Load balancers: the addresses of Services of type LoadBalancer, and the pools that they come from.

pub(crate) mod foreign;
mod free_addresses;
mod metallb;
pub(crate) mod nodes;
mod pool;
mod service;
mod stacks;

pub(crate) use free_addresses::FreeAddresses;
pub(crate) use metallb::MetallbPoolController;
pub(crate) use pool::AddressPoolController;
pub(crate) use service::LoadBalancerController;
pub(crate) use service::{is_left_by_metallb, is_published_by_another, other_controller};
