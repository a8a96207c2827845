//! The target of a check.

use std::{
    net::{Ipv4Addr, Ipv6Addr},
    sync::Arc,
};

use skep_agent_node::MachineFacts;
use skep_agent_runtime::{ContainerId, Runtime};
use skep_api::{Container, IntOrString};
use tokio::sync::watch;

/// A running container and its address.
#[derive(Clone)]
pub(crate) struct Target {
    /// Runs exec checks.
    pub(crate) runtime: Arc<dyn Runtime>,
    pub(crate) id: ContainerId,
    pub(crate) network: Network,
    /// The container's definition, for the names of its ports.
    pub(crate) container: Arc<Container>,
}

/// The network that a container is on.
#[derive(Clone)]
pub(crate) enum Network {
    /// The pod's own, with this address.
    Pod(String),
    /// The node's, whose address may change while the container runs.
    Node(watch::Receiver<Arc<MachineFacts>>),
}

impl Target {
    /// Resolves a port given by number or by the name of a container port.
    pub(super) fn port(&self, port: &IntOrString) -> Result<u16, String> {
        let number = match port {
            IntOrString::Int(number) => Some(*number),
            IntOrString::String(name) => {
                let named = self.container.ports.iter().find(|port| port.name == *name);
                named
                    .map(|port| port.container_port)
                    .or_else(|| name.parse().ok())
            }
        };
        let number = number.ok_or_else(|| format!("the container has no port named {port}"))?;
        u16::try_from(number)
            .ok()
            .filter(|number| *number > 0)
            .ok_or_else(|| format!("port {number} is not between 1 and 65535"))
    }

    /// False for a host that a user has stated for a pod with its own network: the agent connects from the node's.
    pub(super) fn may_use_loopback(&self, host: &str) -> bool {
        match &self.network {
            Network::Pod(address) => host.trim_matches(['[', ']']) == address,
            Network::Node(_) => true,
        }
    }

    /// The host to connect to: the stated one, or else the pod's address. One of IPv6 is in brackets, as in a URL.
    pub(super) fn host(&self, stated: &str) -> String {
        let host = match &self.network {
            _ if !stated.is_empty() => stated.to_owned(),
            Network::Pod(address) => address.clone(),
            Network::Node(facts) => facts
                .borrow()
                .address()
                .unwrap_or(Ipv4Addr::LOCALHOST.into())
                .to_string(),
        };
        if host.parse::<Ipv6Addr>().is_ok() {
            format!("[{host}]")
        } else {
            host
        }
    }
}
