//! Forwards queries for names outside the cluster, and caches the answers.

mod cache;
mod domains;
mod exchange;
mod forwarder;
mod outages;
mod pod_servers;
mod question;
mod routes;
mod server;

pub use domains::DomainServers;
pub(crate) use exchange::{over_tcp, over_udp};
pub(crate) use forwarder::Forwarder;
pub use forwarder::MachineServers;
pub use pod_servers::PodServers;
pub(crate) use question::Question;
