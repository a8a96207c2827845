//! Reads the machine's facts again, and passes changes on to the node's status and network.

use std::{net::IpAddr, sync::Arc};

use skep_agent_node::{Events, Machine, MachineChange, NodeHealth, PodAddresses, config::AgentConfig};

use crate::network::Network;

/// Keeps the machine's facts current.
pub(crate) struct MachineMonitor {
    pub(crate) config: Arc<AgentConfig>,
    pub(crate) health: Arc<NodeHealth>,
    pub(crate) machine: Arc<Machine>,
    pub(crate) addresses: Arc<PodAddresses>,
    pub(crate) events: Arc<Events>,
    pub(crate) network: Arc<Network>,
}

/// Reads the facts again, given the local and the remote address of a new connection to a server, if there is one. True if
/// the node's address has changed.
pub(crate) fn refresh(monitor: &MachineMonitor, connection: Option<(IpAddr, IpAddr)>) -> bool {
    let announced = monitor.addresses.announced().into_iter();
    let mut excluded: Vec<_> = announced.filter_map(|address| address.parse().ok()).collect();
    excluded.extend(monitor.addresses.block().map(|(_, gateway)| IpAddr::V4(gateway)));
    let Some(MachineChange {
        old,
        new,
        has_moved,
        was_guessed,
    }) = monitor.machine.refresh(&monitor.config, connection, excluded)
    else {
        return false;
    };
    monitor.health.changed.notify_one();
    if has_moved {
        monitor.network.prepare_again();
    }
    if old != new {
        let text = |address: Option<IpAddr>| address.map_or("none".to_owned(), |address| address.to_string());
        let message = format!(
            "the node's address has changed from {} to {}",
            text(old),
            text(new)
        );
        tracing::info!("{message}");
        if !was_guessed {
            monitor.events.node(new.is_none(), "NodeAddressChanged", message);
        }
    }
    old != new
}
