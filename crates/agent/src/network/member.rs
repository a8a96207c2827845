//! A pod that the network lets in, with the interface that it gets.

use std::{
    net::{IpAddr, Ipv4Addr},
    sync::Arc,
};

use skep_api::{Pod, stack::NetworkOptions};
use skep_net_kernel::Interface;
use skep_net_plan::links::interface_of;

const DNS_PORT: i32 = 53;

#[derive(Clone, Debug)]
pub(crate) struct Member {
    pub(super) pod: Arc<Pod>,
    pub(super) interface: Interface,
}

impl Member {
    pub(super) fn new(pod: &Arc<Pod>, address: Ipv4Addr, pid: i32, resolver: IpAddr) -> Self {
        let networks = NetworkOptions::of(&pod.metadata)
            .unwrap_or_default()
            .engine_networks;
        let mut ports = pod
            .spec
            .lasting_containers()
            .flat_map(|container| &container.ports);
        // Before Linux 5.12, a resolver inside the pod occupies port 53. In Compose files, name
        // servers have a fixed address rather than a declared port.
        let may_serve_dns = ports.any(|port| port.container_port == DNS_PORT)
            || networks.iter().any(|network| !network.addresses.is_empty());
        Self {
            interface: Interface {
                name: interface_of(&pod.metadata.uid).to_string(),
                pid: u32::try_from(pid).unwrap_or(0),
                address: address.into(),
                ipv6: false,
                resolver: (!may_serve_dns).then_some(resolver),
                beside_engine: !networks.is_empty(),
            },
            pod: Arc::clone(pod),
        }
    }
}
