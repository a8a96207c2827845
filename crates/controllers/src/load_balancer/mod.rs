//! Load balancers: the addresses of Services of type LoadBalancer, and the pools that they come from.

pub(crate) mod foreign;
mod metallb;
pub(crate) mod nodes;
mod pool;
mod service;
mod vacancies;

pub(crate) use metallb::MetallbPoolController;
pub(crate) use pool::AddressPoolController;
pub(crate) use service::LoadBalancerController;
pub(crate) use vacancies::Vacancies;
