//! Routes to the pods of other nodes, and the VXLAN device with static neighbours and forwarding entries.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::{IpAddr, Ipv6Addr},
};

use skep_net_plan::{
    Cidr, IpFamily, Ipv6Prefix,
    links::{Mac, Peer, Slot, Transport},
};

use super::{
    Route, addresses, ignore_not_found,
    link::Link,
    mac,
    requests::{
        remove_link, set_forwarding_entry, set_mtu, set_neighbour, unset_forwarding_entry, unset_neighbour,
    },
    routes::{self, unset_route, with_metric},
    set_route, socket,
    vxlan::{MACS, follow_address, make_vxlan},
};
use crate::{
    Error,
    error::OperationContext,
    ipv6,
    netlink::{Messages, NetlinkError, Socket},
    node::Node,
    tag::Tag,
};

/// Messages sent at once.
const BATCH: usize = 200;

/// The routes to other nodes that the kernel has.
#[derive(Default)]
pub(crate) struct Peers {
    /// By pod CIDR; `None` before the first call.
    known: Option<BTreeMap<Cidr, Peer>>,
}

impl Peers {
    /// Marks the state as unknown, after a change by another program.
    pub(crate) fn forget(&mut self) {
        self.known = None;
    }

    /// True if this is the pod CIDR of another node.
    pub(crate) fn has(&self, pods: Cidr) -> bool {
        self.known.as_ref().is_some_and(|known| known.contains_key(&pods))
    }

    /// The destination and the next hop of each route that was set.
    pub(crate) fn routes(&self) -> impl Iterator<Item = (Cidr, Option<IpAddr>)> {
        let peers = self.known.iter().flat_map(BTreeMap::values);
        peers.map(|peer| (peer.pods, Some(via(peer))))
    }

    pub(crate) fn set(&mut self, node: &Node, peers: &[Peer]) -> Result<(), Error> {
        // Nodes on the same machine see each other's pods anyway.
        let own = node.network.address;
        let family = IpFamily::of(node.network.address);
        let others = peers
            .iter()
            .filter(|peer| peer.node != own && family.has(peer.node));
        let wanted: BTreeMap<Cidr, Peer> = others.map(|peer| (peer.pods, peer.clone())).collect();
        let mut socket = socket()?;
        let known = self.known.take();
        let doing = "set the routes to other nodes";
        if known.is_none() {
            follow_address(&mut socket, node)?;
        }
        let interfaces = PeerInterfaces::open(&mut socket, node, &wanted)?;
        match &known {
            Some(known) => {
                for peer in known.values().filter(|peer| !wanted.contains_key(&peer.pods)) {
                    interfaces.remove(&mut socket, peer).doing(doing)?;
                }
            }
            None => {
                // Routes left by a previous agent process.
                let left = interfaces.found(&mut socket).doing(doing)?;
                for peer in left.iter().filter(|peer| !wanted.contains_key(&peer.pods)) {
                    interfaces.remove(&mut socket, peer).doing(doing)?;
                }
            }
        }
        let known = known.unwrap_or_default();
        let new: Vec<&Peer> = wanted
            .values()
            .filter(|peer| known.get(&peer.pods) != Some(peer))
            .collect();
        for batch in new.chunks(BATCH) {
            let mut messages = Messages::default();
            batch.iter().for_each(|peer| interfaces.add(&mut messages, peer));
            socket.execute(messages).doing(doing)?;
        }
        // A route is replaced in one step, and its VXLAN entries go after it: no packet finds a gap.
        let moved = new
            .iter()
            .filter(|peer| !matches!(peer.transport, Transport::Vxlan(_)));
        for before in moved.filter_map(|peer| known.get(&peer.pods)) {
            interfaces.remove_entries(&mut socket, before).doing(doing)?;
        }
        self.known = Some(wanted);
        Ok(())
    }
}

/// Removes the owner's VXLAN device, its routes, and the node's addresses in the pod CIDR.
pub(crate) fn remove_all(tag: &Tag) -> Result<(), Error> {
    let mut socket = socket()?;
    let doing = "remove the routes to other nodes";
    if let Some(device) = Link::find(&mut socket, &tag.name).doing(doing)? {
        ignore_not_found(socket.execute(remove_link(device.index))).doing(doing)?;
    }
    IpFamily::ALL
        .into_iter()
        .try_for_each(|family| remove_routes(tag, family))
}

/// True if the owner has IPv6 routes outside the wanted prefix.
pub(crate) fn has_other_ipv6(tag: &Tag, wanted: Option<Ipv6Prefix>) -> Result<bool, Error> {
    let routes = with_metric(&mut socket()?, tag.metric).doing("list the routes")?;
    let is_wanted = |to: Cidr| to.address.is_ipv4() || wanted.is_some_and(|prefix| prefix.all().covers(to));
    Ok(!routes.iter().all(|route| is_wanted(route.to)))
}

/// Removes the owner's routes of one family, and the node's addresses in that pod CIDR.
pub(crate) fn remove_routes(tag: &Tag, family: IpFamily) -> Result<(), Error> {
    let mut socket = socket()?;
    let doing = "remove the routes to other nodes";
    let mut routes = with_metric(&mut socket, tag.metric).doing(doing)?;
    routes.retain(|route| family.has(route.to.address));
    for route in &routes {
        unset_route(&mut socket, route).doing(doing)?;
    }
    let own = |routes: &[Route]| -> Vec<Cidr> {
        routes
            .iter()
            .filter(|route| route.via.is_none())
            .map(|route| route.to)
            .collect()
    };
    let others = routes::all(&mut socket).doing(doing)?;
    addresses::remove(&mut socket, &own(&routes), &own(&others)).doing("remove the node's addresses for pods")
}

/// The interfaces that lead to other nodes.
struct PeerInterfaces {
    vxlan: Option<u32>,
    wireguard: BTreeMap<Slot, u32>,
    uplink: Option<u32>,
    metric: u32,
    source: IpAddr,
    prefix: Option<Ipv6Prefix>,
    /// The forwarding entries in use: all blocks of a node share one.
    macs: BTreeSet<Mac>,
}

impl PeerInterfaces {
    /// Creates the VXLAN device if there is a peer: it may begin to send VXLAN before this node does.
    fn open(socket: &mut Socket, node: &Node, wanted: &BTreeMap<Cidr, Peer>) -> Result<Self, Error> {
        let prefix = node.network.ipv6;
        let is_tunnelled = node.network.vxlan || node.network.address.is_ipv6();
        let needed = is_tunnelled && !wanted.is_empty() || prefix.is_some();
        let there = Link::find(socket, &node.tag.name).doing("look for the VXLAN device")?;
        let vxlan = match there {
            None if needed => Some(make_vxlan(socket, node)?),
            Some(link) if link.mtu != node.vxlan_mtu() => {
                socket
                    .execute(set_mtu(link.index, node.vxlan_mtu()))
                    .doing("set the MTU of the VXLAN device")?;
                Some(link.index)
            }
            there => there.map(|link| link.index),
        };
        let mut wireguard = BTreeMap::new();
        for slot in Slot::ALL {
            let link =
                Link::find(socket, &node.tag.wireguard(slot)).doing("look for the WireGuard devices")?;
            wireguard.extend(link.map(|link| (slot, link.index)));
        }
        if let (Some(prefix), Some(device)) = (prefix, vxlan) {
            ipv6::enable(&node.tag.name)?;
            wireguard
                .keys()
                .try_for_each(|slot| ipv6::enable(&node.tag.wireguard(*slot)))?;
            route_services(socket, node, prefix, device).doing("set the route to Services of IPv6")?;
        }
        let mac = |peer: &Peer| match peer.transport {
            Transport::Vxlan(mac) => Some(mac),
            _ => None,
        };
        Ok(Self {
            prefix,
            macs: wanted.values().filter_map(mac).collect(),
            vxlan,
            wireguard,
            uplink: node.uplink.map(|uplink| uplink.index),
            metric: node.tag.metric,
            source: node.network.pods.address,
        })
    }

    /// The other nodes that the kernel has routes to.
    fn found(&self, socket: &mut Socket) -> Result<Vec<Peer>, NetlinkError> {
        let peer = |route: Route| {
            let slot = self
                .wireguard
                .iter()
                .find(|(_, index)| route.device == Some(**index));
            let transport = if route.device == self.vxlan {
                Transport::Vxlan(mac(MACS, route.to.address))
            } else if let Some((slot, _)) = slot {
                Transport::Wireguard(*slot)
            } else {
                Transport::Direct
            };
            let node = route.via?;
            let pods = route.to;
            Some(Peer {
                pods,
                node,
                transport,
            })
        };
        Ok(with_metric(socket, self.metric)?
            .into_iter()
            .filter_map(peer)
            .collect())
    }

    fn add(&self, messages: &mut Messages, peer: &Peer) {
        if let (Transport::Vxlan(mac), Some(device)) = (peer.transport, self.vxlan) {
            set_forwarding_entry(messages, device, mac, peer.node);
            set_neighbour(messages, device, next_hop(peer), mac);
        }
        set_route(messages, &self.route(peer));
    }

    fn remove(&self, socket: &mut Socket, peer: &Peer) -> Result<(), NetlinkError> {
        // A route goes with its device.
        let route = self.route(peer);
        if route.device.is_some() {
            unset_route(socket, &route)?;
        }
        self.remove_entries(socket, peer)
    }

    fn remove_entries(&self, socket: &mut Socket, peer: &Peer) -> Result<(), NetlinkError> {
        if let (Transport::Vxlan(mac), Some(device)) = (peer.transport, self.vxlan) {
            ignore_not_found(socket.execute(unset_neighbour(device, next_hop(peer), mac)))?;
            if !self.macs.contains(&mac) {
                ignore_not_found(socket.execute(unset_forwarding_entry(device, mac)))?;
            }
        }
        Ok(())
    }

    fn route(&self, peer: &Peer) -> Route {
        let via = via(peer);
        let device = match peer.transport {
            Transport::Vxlan(_) => self.vxlan,
            Transport::Direct => self.uplink,
            Transport::Wireguard(slot) => self.wireguard.get(&slot).copied(),
        };
        Route {
            to: peer.pods,
            via: Some(via),
            device,
            on_link: peer.transport != Transport::Direct && via.is_ipv4(),
            source: if via.is_ipv4() {
                Some(self.source)
            } else {
                self.prefix.map(|prefix| prefix.address(self.source))
            },
            metric: self.metric,
            is_fallback: false,
        }
    }
}

fn via(peer: &Peer) -> IpAddr {
    match peer.transport {
        Transport::Direct => peer.node,
        Transport::Vxlan(_) | Transport::Wireguard(_) => next_hop(peer),
    }
}

/// Stands for the other node's tunnel device: the first address of its pods. For IPv6 it is made link-local, as the kernel refuses
/// a next hop that another device has a route to.
fn next_hop(peer: &Peer) -> IpAddr {
    match peer.pods.address {
        IpAddr::V6(first) => {
            Ipv6Addr::from_bits(0xfe80 << 112 | first.to_bits() & u128::from(u32::MAX)).into()
        }
        first @ IpAddr::V4(_) => first,
    }
}

/// Lets processes of the node reach Services without a default route. An IPv6 route through loopback would reject them.
fn route_services(
    socket: &mut Socket,
    node: &Node,
    prefix: Ipv6Prefix,
    device: u32,
) -> Result<(), NetlinkError> {
    let route = Route {
        to: prefix.block(node.network.services),
        via: None,
        device: Some(device),
        on_link: false,
        source: Some(prefix.address(node.network.pods.address)),
        metric: node.tag.metric,
        is_fallback: false,
    };
    let mut messages = Messages::default();
    set_route(&mut messages, &route);
    socket.execute(messages)
}
