//! The rules of the node's pods: source addresses and host ports.

use std::net::{IpAddr, SocketAddr};

use skep_api::{Object, ObjectKey, Pod, PodPhase, StringMap};

use super::{
    base::{HOST_ADDRESSES, HOST_PORTS, INTERFACES, PODS, SELVES},
    part::Part,
    stack::Stack,
};
use crate::{
    facts::{Facts, number, reduced},
    links::interface_of,
    mesh,
    rules::{Data, Name, Value},
};

/// A pod that runs on this node.
#[derive(Clone, Debug)]
pub(super) struct LocalPod {
    pub(super) key: ObjectKey,
    pub(super) interface: Name,
    pub(super) address: IpAddr,
    pub(super) labels: StringMap,
    host_ports: Vec<HostPort>,
}

/// A port of the node that leads to a pod.
#[derive(Clone, Debug)]
struct HostPort {
    /// `None` for all addresses; an unspecified one for all of its family.
    address: Option<IpAddr>,
    protocol: u8,
    port: u16,
    pod_port: u16,
}

impl LocalPod {
    pub(super) fn new(pod: &Pod, address: IpAddr) -> Self {
        let containers = pod.spec.init_containers.iter().chain(&pod.spec.containers);
        let ports = containers.flat_map(|container| &container.ports);
        let host_ports = ports.filter_map(|port| {
            // An invalid host IP opens the port at no address, rather than at all of them.
            let stated = Some(&port.host_ip).filter(|stated| !stated.is_empty());
            let address: Option<IpAddr> = stated.map(|stated| stated.parse()).transpose().ok()?;
            Some(HostPort {
                address,
                protocol: number(port.protocol),
                port: u16::try_from(port.host_port).ok().filter(|port| *port != 0)?,
                pod_port: port.container_port.try_into().ok()?,
            })
        });
        Self {
            key: pod.metadata.key(),
            interface: interface_of(&pod.metadata.uid),
            address,
            labels: pod.metadata.labels.clone(),
            host_ports: host_ports.collect(),
        }
    }
}

impl LocalPod {
    /// True if both pods may want the same element of a set: they share their address or a host port.
    pub(super) fn competes_with(&self, other: &Self) -> bool {
        let is_shared = |own: &HostPort| other.host_ports.iter().any(|theirs| theirs.port == own.port);
        self.address == other.address || self.host_ports.iter().any(is_shared)
    }

    /// True if a host port leads to this port of the pod, whose address is given as that of IPv4.
    pub(super) fn is_behind(&self, front: SocketAddr, port: SocketAddr, protocol: u8) -> bool {
        self.address == port.ip()
            && self.host_ports.iter().any(|host| {
                host.address
                    .is_none_or(|address| address.is_unspecified() || address == front.ip())
                    && (host.protocol, host.port, host.pod_port) == (protocol, front.port(), port.port())
            })
    }
}

/// A reduced pod with this address instead of the reported one.
pub(super) fn fact(pod: &Pod, address: Option<IpAddr>) -> Object {
    let mut pod = pod.clone();
    pod.status.pod_ip = address.as_ref().map_or_default(ToString::to_string);
    if address.is_some() {
        pod.status.phase = PodPhase::Running;
    }
    reduced(&pod.into()).expect("the network depends on pods")
}

/// The rules of these pods of the node. Those with mutual TLS send the primary family only: the other would bypass their proxies.
pub(super) fn part<'a>(facts: &Facts, stack: Stack, pods: impl Iterator<Item = &'a LocalPod>) -> Part {
    let mut part = Part::default();
    for pod in pods {
        let Some(own) = stack.of_pod(pod.address) else {
            continue;
        };
        let address = Value::Address(own);
        let interface = Value::Interface(pod.interface.clone());
        part.element(INTERFACES, vec![interface.clone()], None);
        if !facts.primary().family().has(own) && mesh::mode(facts, &pod.key.namespace).is_some() {
            continue;
        }
        part.element(PODS, vec![interface, address.clone()], None);
        part.element(SELVES, vec![address.clone(), address], None);
        let ports = pod.host_ports.iter();
        for port in ports.filter(|port| port.address.is_none_or(|address| stack.has(address))) {
            let target = Some(Data::Target(own, port.pod_port));
            let key = [Value::Protocol(port.protocol), Value::Port(port.port)];
            match port.address.filter(|address| !address.is_unspecified()) {
                None => part.element(HOST_PORTS, key.into(), target),
                Some(address) => {
                    let key = [Value::Address(address)].into_iter().chain(key);
                    part.element(HOST_ADDRESSES, key.collect(), target);
                }
            }
        }
    }
    part
}
