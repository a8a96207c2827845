//! The prepared node: kernel settings, addresses, MTU and the owner's tag.

use crate::{
    Error, NodeNetwork, connections,
    error::OperationContext,
    ipv6,
    links::{self, Kind, LOOPBACK, Route, Uplink, set_address, set_route},
    netlink::Messages,
    settings,
    tag::Tag,
};

/// The overhead of VXLAN in each packet, after the IP header: 8 bytes of UDP, a header of 8, and 14 of Ethernet.
const VXLAN_BYTES: u32 = 30;
/// The overhead of WireGuard: 8 bytes of UDP, a header of 16 and a tag of 16.
const WIREGUARD_BYTES: u32 = 40;
/// The MTU where the node has no uplink.
pub(crate) const USUAL_MTU: u32 = 1500;

/// A prepared node.
#[derive(Clone, Debug)]
pub(crate) struct Node {
    pub(crate) tag: Tag,
    pub(crate) network: NodeNetwork,
    pub(crate) uplink: Option<Uplink>,
}

impl Node {
    /// Reads the uplink, and changes nothing.
    pub(crate) fn of(network: &NodeNetwork) -> Result<Self, Error> {
        let uplink = Uplink::find(&mut links::socket()?, network.address);
        let uplink = uplink.doing("look for the interface to other nodes")?;
        Ok(Self {
            tag: Tag::of(&network.owner),
            network: network.clone(),
            uplink,
        })
    }

    pub(crate) fn prepare(&self) -> Result<(), Error> {
        connections::load()?;
        settings::apply()?;
        if !self.network.additional.is_empty() {
            settings::raise_neighbours()?;
        }
        let mut socket = links::socket()?;
        Kind::Veth.check(&mut socket)?;
        let mut messages = Messages::default();
        set_address(&mut messages, LOOPBACK, self.network.pods.address, true);
        if let Some(pods) = self.network.ipv6_pods() {
            ipv6::forward()?;
            set_address(&mut messages, LOOPBACK, pods.address, true);
        }
        self.routes().for_each(|route| set_route(&mut messages, &route));
        if let Some(resolver) = self.network.resolver {
            set_address(&mut messages, LOOPBACK, resolver, false);
        }
        socket.execute(messages).doing("prepare the node's network")
    }

    /// The MTU of the pods' interfaces without WireGuard.
    pub(crate) fn mtu(&self) -> u32 {
        if self.network.vxlan {
            self.vxlan_mtu()
        } else {
            self.limited(self.uplink_mtu())
        }
    }

    /// The MTU of the VXLAN device, which carries one family also where the other has direct routes.
    pub(crate) fn vxlan_mtu(&self) -> u32 {
        self.tunnel_mtu(VXLAN_BYTES)
    }

    /// The MTU of WireGuard devices, and of the pods' interfaces while there is one.
    pub(crate) fn wireguard_mtu(&self) -> u32 {
        self.tunnel_mtu(WIREGUARD_BYTES)
    }

    fn tunnel_mtu(&self, overhead: u32) -> u32 {
        let ip_header = if self.network.address.is_ipv4() { 20 } else { 40 };
        self.limited(self.uplink_mtu().saturating_sub(ip_header + overhead))
    }

    fn limited(&self, mtu: u32) -> u32 {
        self.network.mtu_max.map_or(mtu, |max| max.min(mtu))
    }

    fn uplink_mtu(&self) -> u32 {
        self.uplink.map_or(USUAL_MTU, |uplink| uplink.mtu)
    }

    /// An unreachable route for addresses without a pod, whose packets would otherwise leave through the uplink, and a route for
    /// the service CIDR, so that processes of the node reach Services without a default route. The latter is a fallback: the
    /// machine's own networks may overlap the service CIDR.
    pub(crate) fn routes(&self) -> impl Iterator<Item = Route> {
        let route = |to, device, source, is_fallback| Route {
            to,
            via: None,
            device,
            on_link: false,
            source,
            metric: self.tag.metric,
            is_fallback,
        };
        let blocks = self.network.blocks().into_iter();
        let mut routes = Vec::from_iter(blocks.map(|block| route(block, None, None, false)));
        let source = self.network.pods.address;
        routes.push(route(self.network.services, Some(LOOPBACK), Some(source), true));
        routes.into_iter()
    }
}
