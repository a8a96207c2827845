//! The data plane of mutual TLS: the proxy that accepts, encrypts, relays and counts the connections of one workload.
//! [`crate::mesh`] decides which pods get a proxy, and configures it.
//!
//! A [`Proxy`] has its sockets in a pod's network namespace, where the rules of [`skep_net_plan::mesh`] divert TCP connections to
//! it. It connects to the original destination, learns from the node's connection tracking which endpoint a Service has chosen,
//! and starts TLS if that pod has a proxy, too. The caller provides facts and certificates through [`Cluster`].

mod error;
mod exchange;
mod flows;
mod handshake;
mod inbound;
mod node;
mod outbound;
mod proxy;
mod relay;
mod workload;

pub(crate) use error::Error;
pub(crate) use node::Node;
pub(crate) use proxy::{Listeners, Proxy};
pub(crate) use workload::Cluster;
