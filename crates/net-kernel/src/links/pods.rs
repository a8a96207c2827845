//! The veth pairs of pods: `eth0` in the pod's namespace, and an interface on the node. Packets are routed, with permanent
//! neighbour entries instead of ARP.

use std::{net::IpAddr, os::fd::AsFd};

use skep_net_plan::{Cidr, links::Mac};

use super::{
    LOOPBACK, Route, addresses, host, ignore_not_found,
    link::Link,
    mac,
    requests::{
        NewLink, SourceCheck, bring_up, remove_link, rename, set_address, set_alias, set_forwarding, set_mtu,
        set_neighbour, unset_address,
    },
    routes::{set_local_route, unset_route},
    set_route, socket,
};
use crate::{
    Error, Interface, Namespace,
    error::OperationContext,
    ipv6,
    netlink::{Messages, NetlinkError, Socket},
    node::Node,
    settings,
};

pub(super) const INSIDE: &str = "eth0";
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
    if pod.beside_engine {
        free_name(pod, &namespace, &mut in_pod)?;
    }
    let (ends, is_new) = pair(pod, mtu, &namespace, &mut on_node, &mut in_pod)?;
    let (outer, inner) = ends;
    in_pod.execute(pod_side(node, pod, inner)).doing(what())?;
    if is_new {
        ipv6::disable(&pod.name)?;
    }
    on_node.execute(node_side(node, pod, outer)).doing(what())?;
    if !is_new || ipv6_of(node, pod).is_some() {
        fit(node, pod, mtu)?;
    }
    let mut messages = Messages::default();
    set_alias(&mut messages, inner, READY);
    in_pod.execute(messages).doing(what())
}

/// Docker before 28 always names its first interface `eth0`, which programs expect to have the default route.
fn free_name(pod: &Interface, namespace: &Namespace, in_pod: &mut Socket) -> Result<(), Error> {
    const RENAMED: &str = "engine0";
    let doing = format!("rename the engine's interface in pod {}", pod.address);
    let (Some(link), None) = (
        Link::find(in_pod, INSIDE).doing(&doing)?,
        Link::find(in_pod, RENAMED).doing(&doing)?,
    ) else {
        return Ok(());
    };
    if link.alias == READY {
        return Ok(());
    }
    namespace
        .run(|| settings::set_ipv6(INSIDE, "keep_addr_on_down", "1"))
        .doing(&doing)??;
    in_pod.execute(rename(link.index, RENAMED)).doing(doing)
}

/// Sets the MTU of both ends and the IPv6 address, if the pod is connected.
pub(crate) fn fit(node: &Node, pod: &Interface, mtu: u32) -> Result<(), Error> {
    let doing = format!("set the MTU and addresses of pod {} ({})", pod.address, pod.name);
    let mut on_node = socket()?;
    let Some(outer) = Link::find(&mut on_node, &pod.name)
        .doing(&doing)?
        .filter(|outer| outer.is_up)
    else {
        return Ok(());
    };
    let namespace = Namespace::of_process(pod.pid)?;
    let mut in_pod = namespace.run(socket).doing(&doing)??;
    let inner = Link::find(&mut in_pod, INSIDE).doing(&doing)?;
    let Some(inner) = inner.filter(|inner| inner.peer == outer.index) else {
        return Ok(());
    };
    if outer.mtu != mtu {
        ignore_not_found(in_pod.execute(set_mtu(inner.index, mtu))).doing(&doing)?;
        ignore_not_found(on_node.execute(set_mtu(outer.index, mtu))).doing(&doing)?;
    }
    let wanted = ipv6_of(node, pod);
    remove_stale_ipv6(&mut in_pod, pod, inner.index, wanted.map(|(address, _)| address)).doing(&doing)?;
    let Some((address, source)) = wanted else {
        return ipv6::disable(&pod.name);
    };
    // Engines switch IPv6 off in a namespace without a network of theirs.
    let enable = || {
        ["lo", INSIDE]
            .into_iter()
            .try_for_each(|name| settings::set_ipv6(name, "disable_ipv6", "0"))
    };
    namespace.run(enable).doing(&doing)??;
    ipv6::enable(&pod.name)?;
    let mut inside = Messages::default();
    let mut outside = Messages::default();
    route_to_pod(&mut outside, address, outer.index, source);
    ignore_not_found(on_node.execute(outside)).doing(&doing)?;
    route_from_pod(&mut inside, address, inner.index);
    if let Some(resolver) = pod.resolver.filter(IpAddr::is_ipv6) {
        set_local_route(&mut inside, resolver);
    }
    ignore_not_found(in_pod.execute(inside)).doing(&doing)
}

/// The pod's IPv6 address, and the node's.
fn ipv6_of(node: &Node, pod: &Interface) -> Option<(IpAddr, IpAddr)> {
    let prefix = node.network.ipv6.filter(|_| pod.ipv6)?;
    Some((
        prefix.address(pod.address),
        prefix.address(node.network.pods.address),
    ))
}

/// Removes the counterparts of the pod's address with other prefixes. Addresses that the pod has added itself stay.
fn remove_stale_ipv6(
    in_pod: &mut Socket,
    pod: &Interface,
    eth0: u32,
    wanted: Option<IpAddr>,
) -> Result<(), NetlinkError> {
    for (device, address) in addresses::all(in_pod)? {
        let is_counterpart = matches!(address, IpAddr::V6(own) if !own.is_unicast_link_local())
            && mac(POD_MACS, address) == mac(POD_MACS, pod.address);
        if device == eth0 && is_counterpart && Some(address) != wanted {
            unset_route(in_pod, &default_route(address, eth0))?;
            let mut messages = Messages::default();
            unset_address(&mut messages, eth0, address);
            ignore_not_found(in_pod.execute(messages))?;
        }
    }
    Ok(())
}

pub(crate) fn detach(name: &str) -> Result<(), Error> {
    let mut socket = socket()?;
    let doing = format!("remove interface {name}");
    match Link::find(&mut socket, name).doing(&doing)? {
        Some(link) => ignore_not_found(socket.execute(remove_link(link.index))).doing(doing),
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

/// Finds or creates both ends, and returns their indexes, and true if they are new.
fn pair(
    pod: &Interface,
    mtu: u32,
    namespace: &Namespace,
    on_node: &mut Socket,
    in_pod: &mut Socket,
) -> Result<((u32, u32), bool), Error> {
    let doing = || format!("make interface {}", pod.name);
    match (
        Link::find(on_node, &pod.name).doing(doing())?,
        Link::find(in_pod, INSIDE).doing(doing())?,
    ) {
        (Some(outer), Some(inner)) if outer.peer == inner.index && inner.peer == outer.index => {
            return Ok(((outer.index, inner.index), false));
        }
        (_, Some(_)) => {
            return Err(Error::Occupied(format!(
                "interface {INSIDE} in the namespace of process {}",
                pod.pid
            )));
        }
        // Left over from a container that has ended: the kernel removes it asynchronously.
        (Some(left), None) => ignore_not_found(on_node.execute(remove_link(left.index))).doing(doing())?,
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
    let both = outer
        .zip(inner)
        .map(|(outer, inner)| ((outer.index, inner.index), true));
    both.ok_or_else(|| Error::Gone(format!("interface {}", pod.name)))
}

fn pod_side(node: &Node, pod: &Interface, eth0: u32) -> Messages {
    let mut messages = Messages::default();
    bring_up(&mut messages, LOOPBACK);
    if let Some(resolver) = pod.resolver.filter(IpAddr::is_ipv4) {
        set_local_route(&mut messages, resolver);
    }
    bring_up(&mut messages, eth0);
    if !node.network.primary.is_ipv6() {
        route_from_pod(&mut messages, pod.address, eth0);
    }
    messages
}

fn route_from_pod(messages: &mut Messages, address: IpAddr, eth0: u32) {
    set_address(messages, eth0, address, true);
    set_neighbour(messages, eth0, gateway(address), NODE_MAC);
    set_route(messages, &default_route(address, eth0));
}

pub(super) fn default_route(pod: IpAddr, eth0: u32) -> Route {
    let address = if pod.is_ipv4() {
        [0_u8; 4].into()
    } else {
        [0_u8; 16].into()
    };
    Route {
        to: Cidr { address, prefix: 0 },
        via: Some(gateway(pod)),
        device: Some(eth0),
        on_link: pod.is_ipv4(),
        source: None,
        metric: 0,
        is_fallback: false,
    }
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
    if !node.network.primary.is_ipv6() {
        route_to_pod(&mut messages, pod.address, device, node.network.pods.address);
    }
    messages
}

fn route_to_pod(messages: &mut Messages, pod: IpAddr, device: u32, source: IpAddr) {
    set_neighbour(messages, device, pod, mac(POD_MACS, pod));
    let route = Route {
        to: host(pod),
        via: None,
        device: Some(device),
        on_link: false,
        source: Some(source),
        metric: 0,
        is_fallback: false,
    };
    set_route(messages, &route);
}
