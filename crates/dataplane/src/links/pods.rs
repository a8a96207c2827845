//! The veth pairs of pods: `eth0` in the pod's namespace, and an interface on the node. Packets are routed, with permanent
//! neighbour entries instead of ARP.

use std::{net::IpAddr, os::fd::AsFd};

use skep_network::{Cidr, links::Mac};

use super::{
    LOOPBACK, Route, gone_is_fine, host,
    link::Link,
    mac,
    requests::{
        NewLink, SourceCheck, bring_up, remove_link, set_address, set_alias, set_forwarding, set_mtu,
        set_neighbour,
    },
    set_route, socket,
};
use crate::{
    Error, Interface, Namespace,
    error::OperationContext,
    netlink::{Messages, Socket},
    node::Node,
    settings,
};

const INSIDE: &str = "eth0";
/// The alias of `eth0`, set last: the gate waits for it.
const READY: &str = "connected by skep";
/// The MAC address of all interfaces on the node; each has only its pod as a neighbour.
const NODE_MAC: Mac = [0x06, 0x73, 0, 0, 0, 1];
/// The prefix of the pods' MAC addresses.
const POD_MACS: [u8; 2] = [0x0a, 0x73];

/// The pod's default gateway: a link-local address that no interface has, with a permanent neighbour entry.
fn gateway(pod: IpAddr) -> IpAddr {
    match pod {
        IpAddr::V4(_) => [169, 254, 1, 1].into(),
        IpAddr::V6(_) => [0xfe80, 0, 0, 0, 0, 0, 0, 1].into(),
    }
}

pub(crate) fn attach(node: &Node, pod: &Interface, mtu: u32) -> Result<(), Error> {
    let namespace = Namespace::of_process(pod.pid)?;
    let what = || format!("connect pod {} ({})", pod.address, pod.name);
    let mut on_node = socket()?;
    let mut in_pod = namespace
        .run(socket)
        .doing("enter the pod's network namespace")??;
    let (outer, inner) = pair(pod, mtu, &namespace, &mut on_node, &mut in_pod)?;
    in_pod.execute(pod_side(pod, inner)).doing(what())?;
    settings::without_ipv6(&pod.name)?;
    on_node.execute(node_side(node, pod, outer)).doing(what())?;
    let mut messages = Messages::default();
    set_alias(&mut messages, inner, READY);
    in_pod.execute(messages).doing(what())
}

/// Sets the MTU of both ends, if the pod is connected.
pub(crate) fn fit(pod: &Interface, mtu: u32) -> Result<(), Error> {
    let doing = format!("set the MTU of pod {} ({})", pod.address, pod.name);
    let mut on_node = socket()?;
    let outer = Link::find(&mut on_node, &pod.name).doing(&doing)?;
    let Some(outer) = outer.filter(|outer| outer.mtu != mtu) else {
        return Ok(());
    };
    let mut in_pod = Namespace::of_process(pod.pid)?.run(socket).doing(&doing)??;
    let inner = Link::find(&mut in_pod, INSIDE).doing(&doing)?;
    if let Some(inner) = inner.filter(|inner| inner.peer == outer.index) {
        gone_is_fine(in_pod.execute(set_mtu(inner.index, mtu))).doing(&doing)?;
        gone_is_fine(on_node.execute(set_mtu(outer.index, mtu))).doing(&doing)?;
    }
    Ok(())
}

pub(crate) fn detach(name: &str) -> Result<(), Error> {
    let mut socket = socket()?;
    let doing = format!("remove interface {name}");
    match Link::find(&mut socket, name).doing(&doing)? {
        Some(link) => gone_is_fine(socket.execute(remove_link(link.index))).doing(doing),
        None => Ok(()),
    }
}

/// The owner's interfaces, with the addresses of their pods.
pub(crate) fn all(tag: &str) -> Result<Vec<(String, IpAddr)>, Error> {
    let links = Link::all(&mut socket()?).doing("list interfaces")?;
    let pod = |link: Link| {
        let address = link.alias.strip_prefix(tag)?.trim_start().parse().ok()?;
        Some((link.name, address))
    };
    Ok(links.into_iter().filter_map(pod).collect())
}

/// Finds or creates both ends, and returns their indexes.
fn pair(
    pod: &Interface,
    mtu: u32,
    namespace: &Namespace,
    on_node: &mut Socket,
    in_pod: &mut Socket,
) -> Result<(u32, u32), Error> {
    let doing = || format!("make interface {}", pod.name);
    match (
        Link::find(on_node, &pod.name).doing(doing())?,
        Link::find(in_pod, INSIDE).doing(doing())?,
    ) {
        (Some(outer), Some(inner)) if outer.peer == inner.index && inner.peer == outer.index => {
            fit(pod, mtu)?;
            return Ok((outer.index, inner.index));
        }
        (_, Some(_)) => {
            return Err(Error::Occupied(format!(
                "interface {INSIDE} in the namespace of process {}",
                pod.pid
            )));
        }
        // Left over from a container that has ended: the kernel removes it asynchronously.
        (Some(left), None) => gone_is_fine(on_node.execute(remove_link(left.index))).doing(doing())?,
        (None, None) => {}
    }
    let outer = NewLink {
        name: &pod.name,
        mac: NODE_MAC,
        mtu,
    };
    let inner = NewLink {
        name: INSIDE,
        mac: mac(POD_MACS, pod.address),
        mtu,
    };
    on_node
        .execute(outer.pair(&inner, namespace.as_fd()))
        .doing(doing())?;
    let outer = Link::find(on_node, &pod.name).doing(doing())?;
    let inner = Link::find(in_pod, INSIDE).doing(doing())?;
    let both = outer.zip(inner).map(|(outer, inner)| (outer.index, inner.index));
    both.ok_or_else(|| Error::Gone(format!("interface {}", pod.name)))
}

fn pod_side(pod: &Interface, eth0: u32) -> Messages {
    let gateway = gateway(pod.address);
    let everywhere = Cidr {
        address: if pod.address.is_ipv4() {
            [0; 4].into()
        } else {
            [0; 16].into()
        },
        prefix: 0,
    };
    let mut messages = Messages::default();
    bring_up(&mut messages, LOOPBACK);
    if let Some(resolver) = pod.resolver {
        set_address(&mut messages, LOOPBACK, resolver, false);
    }
    set_address(&mut messages, eth0, pod.address, true);
    bring_up(&mut messages, eth0);
    set_neighbour(&mut messages, eth0, gateway, NODE_MAC);
    let route = Route {
        to: everywhere,
        via: Some(gateway),
        device: Some(eth0),
        on_link: true,
        source: None,
        metric: 0,
        is_fallback: false,
    };
    set_route(&mut messages, &route);
    messages
}

fn node_side(node: &Node, pod: &Interface, device: u32) -> Messages {
    let mut messages = Messages::default();
    set_alias(
        &mut messages,
        device,
        &format!("{} {}", node.tag.name, pod.address),
    );
    set_forwarding(&mut messages, device, SourceCheck::Strict);
    bring_up(&mut messages, device);
    set_neighbour(&mut messages, device, pod.address, mac(POD_MACS, pod.address));
    let route = Route {
        to: host(pod.address),
        via: None,
        device: Some(device),
        on_link: false,
        source: Some(node.network.pods.address),
        metric: 0,
        is_fallback: false,
    };
    set_route(&mut messages, &route);
    messages
}
