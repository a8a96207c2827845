//! The rules of the node's pods: source addresses and host ports.

use std::{
    collections::BTreeMap,
    net::{IpAddr, SocketAddr},
};

use skep_api::{Object, ObjectKey, Pod, PodPhase};

use super::{
    base::{HOST_ADDRESSES, HOST_PORTS, INTERFACES, PODS, SELVES},
    part::Part,
};
use crate::{
    facts::{number, reduced},
    links::interface_of,
    rules::{Data, Name, Value},
};

/// A pod that runs on this node.
#[derive(Clone, Debug)]
pub(super) struct LocalPod {
    pub(super) key: ObjectKey,
    pub(super) interface: Name,
    pub(super) address: IpAddr,
    pub(super) labels: BTreeMap<String, String>,
    /// The reduced pod with its address, which servers learn later.
    pub(super) fact: Object,
    host_ports: Vec<HostPort>,
}

/// A port of the node that leads to a pod.
#[derive(Clone, Debug)]
struct HostPort {
    /// `None` for all addresses.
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
            // What is no address opens the port at none, not at all.
            let stated = Some(&port.host_ip).filter(|stated| !stated.is_empty());
            let address: Option<IpAddr> = stated.map(|stated| stated.parse()).transpose().ok()?;
            Some(HostPort {
                address: address.filter(|address| !address.is_unspecified()),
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
            fact: fact(pod, Some(address)),
        }
    }
}

impl LocalPod {
    /// True if a host port leads to this port of the pod.
    pub(super) fn is_behind(&self, front: SocketAddr, port: SocketAddr, protocol: u8) -> bool {
        self.address == port.ip()
            && self.host_ports.iter().any(|host| {
                host.address.is_none_or(|address| address == front.ip())
                    && (host.protocol, host.port, host.pod_port) == (protocol, front.port(), port.port())
            })
    }
}

/// A reduced pod with this address instead of the reported one.
pub(super) fn fact(pod: &Pod, address: Option<IpAddr>) -> Object {
    let mut pod = pod.clone();
    pod.status.pod_ip = address.as_ref().map(ToString::to_string).unwrap_or_default();
    if address.is_some() {
        pod.status.phase = PodPhase::Running;
    }
    reduced(&pod.into()).expect("the network depends on pods")
}

/// The rules of all pods of the node.
pub(super) fn part<'a>(pods: impl Iterator<Item = &'a LocalPod>) -> Part {
    let mut part = Part::default();
    for pod in pods.filter(|pod| pod.address.is_ipv4()) {
        let address = Value::Address(pod.address);
        let interface = Value::Interface(pod.interface.clone());
        part.element(INTERFACES, vec![interface.clone()], None);
        part.element(PODS, vec![interface, address.clone()], None);
        part.element(SELVES, vec![address.clone(), address], None);
        for port in &pod.host_ports {
            let target = Some(Data::Target(pod.address, port.pod_port));
            let key = [Value::Protocol(port.protocol), Value::Port(port.port)];
            match port.address {
                None => part.element(HOST_PORTS, key.into(), target),
                Some(address) if address.is_ipv4() => {
                    let key = [Value::Address(address)].into_iter().chain(key);
                    part.element(HOST_ADDRESSES, key.collect(), target);
                }
                Some(_) => {}
            }
        }
    }
    part
}
