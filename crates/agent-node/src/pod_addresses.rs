//! The node's addresses for pods, and the bridge that they live on.

use std::{
    net::Ipv4Addr,
    sync::{Arc, Mutex, MutexGuard},
};

use skep_api::Pod;
use skep_sys::Locked;
use tokio::sync::Notify;

use super::{Ipam, Machine, NodeHealth, NodeIdentity};
use crate::{clock, config::AgentConfig, succession::Succession};

/// The node's addresses for pods, and their bridge.
pub struct PodAddresses {
    config: Arc<AgentConfig>,
    identity: Arc<NodeIdentity>,
    machine: Arc<Machine>,
    health: Arc<NodeHealth>,
    net: Mutex<Net>,
    /// Notified when the agent's own network becomes usable for pods.
    pub ready: Notify,
}

#[derive(Debug, Default)]
struct Net {
    block: Option<(String, Ipam)>,
    bridge: Bridge,
    succession: Succession,
    /// The network of an earlier cluster that is used as the bridge, as its containers are on it.
    borrowed: Option<String>,
    /// Addresses of load balancers that the node announces.
    announced: Vec<String>,
}

/// The bridge that pods live on.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Bridge {
    /// Nobody has tried to set it up yet.
    #[default]
    Untried,
    /// The bridge exists as configured.
    Ready,
    /// The bridge is missing, for this reason.
    Failed(String),
    /// There is none: the agent connects pods itself.
    Replaced,
    /// There is none, and the agent cannot connect pods: why.
    ReplacementFailed(String),
}

impl PodAddresses {
    /// No address is allocated yet.
    pub fn new(
        config: Arc<AgentConfig>,
        identity: Arc<NodeIdentity>,
        machine: Arc<Machine>,
        health: Arc<NodeHealth>,
    ) -> Self {
        Self {
            config,
            identity,
            machine,
            health,
            net: Mutex::default(),
            ready: Notify::new(),
        }
    }

    /// The network in the engine that pods are put on.
    pub fn bridge_name(&self) -> String {
        let borrowed = self.borrowed_network();
        borrowed.unwrap_or_else(|| self.identity.own_network(&self.config.node_name))
    }

    /// The network of an earlier cluster that is used as the bridge; `None` where the node has its own.
    pub fn borrowed_network(&self) -> Option<String> {
        self.net().borrowed.clone()
    }

    /// Pods are put on this network of an earlier cluster, whose containers have these addresses; or on the node's own.
    pub fn borrow_network(&self, name: Option<String>, taken: &[Ipv4Addr]) {
        let mut net = self.net();
        net.borrowed = name;
        if let Some((_, ipam)) = &mut net.block {
            ipam.leave_to_others(taken);
        }
    }

    /// The node's addresses, from the first podCIDR on; false where there was one already.
    pub fn set_ipam(&self, cidr: &str, ipam: Ipam) -> bool {
        let mut net = self.net();
        let is_new = net.block.is_none();
        net.block.get_or_insert_with(|| (cidr.to_owned(), ipam));
        is_new
    }

    /// Replaces the node's additional blocks; true if they have changed.
    pub fn set_additional(&self, cidrs: &[String]) -> bool {
        let mut net = self.net();
        net.block
            .as_mut()
            .is_some_and(|(_, ipam)| ipam.set_additional(cidrs))
    }

    /// The node's podCIDR and its own address in it.
    pub fn block(&self) -> Option<(String, Ipv4Addr)> {
        self.net()
            .block
            .as_ref()
            .map(|(cidr, ipam)| (cidr.clone(), ipam.gateway()))
    }

    /// The address at which pods reach the node: its own, or on a machine without an uplink the one in its podCIDR.
    pub fn host_ip(&self) -> String {
        let address = self.machine.address().or_else(|| {
            let (cidr, gateway) = self.block()?;
            // Only the engine's bridge has the gateway; the agent's own network has the block's first address, on `lo`.
            if self.config.connects_pods() {
                cidr.split('/').next()?.parse().ok()
            } else {
                Some(gateway.into())
            }
        });
        address.map_or_default(|address| address.to_string())
    }

    /// Sets the bridge's state; true if it has changed.
    pub fn set_bridge(&self, bridge: &Bridge) -> bool {
        let has_changed = std::mem::replace(&mut self.net().bridge, bridge.clone()) != *bridge;
        if has_changed {
            self.health.changed.notify_one();
        }
        if has_changed && *bridge == Bridge::Replaced {
            self.ready.notify_one();
        }
        has_changed
    }

    /// Whether the bridge is as wanted: pods can have addresses once it is.
    pub fn bridge(&self) -> Bridge {
        self.net().bridge.clone()
    }

    /// The address that a pod has from before.
    pub fn claim_address(&self, uid: &str, address: Ipv4Addr) -> Option<Ipv4Addr> {
        self.net().block.as_mut()?.1.take(uid, Some(address)).ok()
    }

    /// Reports the addresses of load balancers that the node announces.
    pub fn set_announced(&self, addresses: Vec<String>) {
        self.net().announced = addresses;
        self.health.changed.notify_one();
    }

    /// The addresses of load balancers that the node announces.
    pub fn announced(&self) -> Vec<String> {
        self.net().announced.clone()
    }

    /// Lets the successors of the terminating pods among these wait for their addresses.
    pub fn note_ending(&self, pods: &[Arc<Pod>]) {
        let Net {
            block: Some((_, ipam)),
            succession,
            ..
        } = &mut *self.net()
        else {
            return;
        };
        for pod in pods {
            if pod.metadata.deletion_timestamp.is_some() && ipam.address_of(&pod.metadata.uid).is_some() {
                succession.note_ending(pod, clock::now());
            }
        }
    }

    /// True while the pod of a stack should wait for the address of the one that it replaces.
    pub fn has_predecessor(&self, pod: &Pod) -> bool {
        self.net().succession.has_predecessor(pod, clock::now())
    }

    /// An address for a pod.
    ///
    /// # Errors
    /// In words, where there is none.
    pub fn take_address(&self, pod: &Pod, wanted: Option<Ipv4Addr>) -> Result<Ipv4Addr, String> {
        let Net {
            block,
            bridge,
            succession,
            ..
        } = &mut *self.net();
        match (block, bridge) {
            (None, _) => Err("the node has no podCIDR yet".to_owned()),
            (_, Bridge::Untried) => Err("the node has no bridge for pods yet".to_owned()),
            (_, Bridge::Failed(why)) => Err(format!("the node has no bridge for pods: {why}")),
            (_, Bridge::ReplacementFailed(why)) => Err(format!("the node has no network for pods: {why}")),
            (Some((_, ipam)), Bridge::Ready | Bridge::Replaced) => {
                let wanted = wanted.or_else(|| succession.inherited(pod));
                ipam.take(&pod.metadata.uid, wanted)
                    .inspect(|address| succession.note_taken(*address))
                    .map_err(|error| error.to_string())
            }
        }
    }

    /// Gives a pod's address back.
    pub fn free_address(&self, pod: &Pod) {
        let Net {
            block, succession, ..
        } = &mut *self.net();
        if let Some((_, ipam)) = block
            && let Some(address) = ipam.address_of(&pod.metadata.uid)
        {
            ipam.free(&pod.metadata.uid);
            succession.note_released(pod, address);
        }
    }

    fn net(&self) -> MutexGuard<'_, Net> {
        self.net.locked()
    }
}
