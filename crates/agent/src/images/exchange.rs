//! Connects the node's part of the registry to the session's server and to other nodes.

use std::{net::SocketAddr, sync::Arc};

use skep_agent_node::{Link, Machine, config::AgentConfig};
use skep_image_transfer::{Cluster, Peering, Uplink};

use crate::membership::Membership;

/// The TCP port for blobs, at the node's address.
const PORT: u16 = 7448;

/// Connects at once; transfers end when the future is dropped.
pub(crate) fn attach(
    config: &AgentConfig,
    machine: &Machine,
    link: &Link,
    exchange: &skep_image_transfer::Node,
    membership: Option<&Membership>,
) -> impl Future<Output = ()> + use<> {
    let upstream = link.upstream();
    let cluster = Box::new(move || upstream.borrow().connection.clone().map(Cluster::new));
    let peering = membership.map(|membership| {
        let facts = machine.subscribe();
        Peering {
            tls: membership.tls().clone(),
            wire: config.wire.clone(),
            address: Arc::new(move || Some(SocketAddr::from((facts.borrow().address()?, PORT)))),
        }
    });
    let attached = exchange.attach(Uplink { cluster, peering });
    async move {
        let _attached = attached;
        std::future::pending::<()>().await;
    }
}
