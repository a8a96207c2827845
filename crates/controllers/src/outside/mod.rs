//! How Services and Ingresses are reached from outside the cluster.

mod class;
mod foreign;
mod ingress;
mod metallb;
mod nodes;
mod pool;
mod service;
mod vacancies;

pub(crate) use class::IngressClassController;
pub(crate) use foreign::update_status;
pub(crate) use ingress::IngressController;
pub(crate) use metallb::MetallbPoolController;
pub(crate) use nodes::concerns as concerns_nodes;
pub(crate) use pool::AddressPoolController;
pub(crate) use service::LoadBalancerController;
pub(crate) use vacancies::Vacancies;
