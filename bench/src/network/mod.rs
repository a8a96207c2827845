//! Benchmarks of the network. All of their packets stay in network namespaces that they create.

mod cores;
pub(crate) mod dns;
pub(crate) mod ingress;
pub(crate) mod mesh;
mod routes;
pub(crate) mod services;
mod site;
pub(crate) mod traffic;
