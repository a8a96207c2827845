//! The interface between the agent and the kernel's network.

use std::{
    io,
    net::{IpAddr, Ipv4Addr, SocketAddr},
};

use async_trait::async_trait;
use skep_net_plan::{
    Cidr, Device, IpFamily, Ipv6Prefix, Ports, PrimaryFamily, Underlay,
    links::{Peer, Slot, WireguardPeer},
    rules::Change,
};
use tokio::{net::TcpListener, sync::mpsc};

use crate::{Echoes, Error, tag::Tag};

/// The network of one node. All calls are idempotent.
#[async_trait]
pub trait Dataplane: Send + Sync + 'static {
    /// Prepares the node: forwarding, kernel settings, and exceptions in the machine's firewalls. Required before all other calls, and
    /// again after [`Notice::NodeTouched`].
    async fn prepare(&self, node: &NodeNetwork) -> Result<(), Error>;

    /// Why the node cannot have IPv6, or not with this prefix, and the remedy. Needs no [`Dataplane::prepare`].
    async fn ipv6_obstacle(&self, node: &NodeNetwork, prefix: Option<Ipv6Prefix>) -> Option<String>;

    /// Creates `eth0` in a network namespace. A command that waits in the [gate](crate::gate) starts after that.
    async fn attach(&self, pod: &Interface) -> Result<(), Error>;

    /// Gives a connected pod the MTU that new pods get, which depends on the uplink and on WireGuard, and adds or removes its
    /// IPv6 address.
    async fn fit(&self, pod: &Interface) -> Result<(), Error>;

    /// The MTU that new pods get.
    async fn pod_mtu(&self) -> Result<u32, Error>;

    /// Removes a pod's interface by its name on the node.
    async fn detach(&self, name: &str) -> Result<(), Error>;

    /// The names of the pods' interfaces, with the pods' addresses.
    async fn interfaces(&self) -> Result<Vec<(String, IpAddr)>, Error>;

    /// The machine's own networks by interface, without those of clusters and engines.
    async fn networks(&self) -> Result<Vec<(String, Cidr)>, Error>;

    /// The ports on which programs of the machine listen, other than on loopback and at the address `except`.
    async fn listeners(&self, except: Option<IpAddr>) -> io::Result<Ports>;

    /// Listens on an address of the prepared node; `None` if the network carries no real connections.
    async fn listen(&self, address: SocketAddr) -> io::Result<Option<TcpListener>>;

    /// Opens a socket for echoes with this identifier, from an address of the prepared node; `None` if the network carries no
    /// real packets.
    ///
    /// # Errors
    /// If the node lacks the address, or the process may not open raw sockets.
    fn echoes(&self, from: Ipv4Addr, id: u16) -> io::Result<Option<Echoes>>;

    /// Replaces the routes to other nodes.
    async fn set_peers(&self, peers: &[Peer]) -> Result<(), Error>;

    /// Creates or updates a WireGuard device. Sessions with unchanged peers go on.
    async fn set_wireguard(
        &self,
        slot: Slot,
        key: &PrivateKey,
        peers: Vec<WireguardPeer>,
    ) -> Result<Device, Error>;

    /// Removes a WireGuard device and the routes through it.
    async fn remove_wireguard(&self, slot: Slot) -> Result<(), Error>;

    /// Replaces all rules of a family atomically.
    async fn replace_rules(&self, family: IpFamily, rules: Vec<Change>) -> Result<(), Error>;

    /// Applies changes of rules atomically.
    async fn change_rules(&self, family: IpFamily, changes: Vec<Change>) -> Result<(), Error>;

    /// Removes stale connections from connection tracking, and returns their number.
    async fn forget_connections(&self, stale: Vec<Stale>) -> Result<u64, Error>;

    /// Subscribes to changes made by other programs, and to logged packets.
    async fn notices(&self) -> Result<mpsc::Receiver<Notice>, Error>;

    /// Compares the kernel's routes, rules and settings with those last set. The kernel does not announce every change: it drops
    /// the routes of an interface silently when that goes down or loses its address.
    async fn differences(&self) -> Result<Vec<Difference>, Error>;

    /// Removes all interfaces, routes and rules of an owner.
    async fn tear_down(&self, owner: &str) -> Result<(), Error>;
}

/// The network configuration of a node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NodeNetwork {
    /// The owner of interfaces, routes and rules, `CLUSTER/NODE`; those of other owners are left alone.
    pub owner: String,
    /// The cluster's pod CIDR.
    pub cluster: Cidr,
    /// The node's pod CIDR.
    pub pods: Cidr,
    /// The other blocks of the node's pods. The node has no address in them.
    pub additional: Vec<Cidr>,
    /// The service CIDR.
    pub services: Cidr,
    /// The node's internal IP.
    pub address: IpAddr,
    /// Reach other nodes through VXLAN instead of direct routes.
    pub vxlan: bool,
    /// A limit for the MTU of pods and tunnels, which otherwise follows from the uplink's.
    pub mtu_max: Option<u32>,
    /// The address of the DNS resolver, for pods that cannot have it in their own namespace.
    pub resolver: Option<IpAddr>,
    /// With it, all blocks have counterparts of IPv6.
    pub ipv6: Option<Ipv6Prefix>,
    /// If it is IPv6, pods get no address of IPv4.
    pub primary: PrimaryFamily,
}

impl NodeNetwork {
    /// The IPv6 counterpart of the node's pod CIDR.
    pub(crate) fn ipv6_pods(&self) -> Option<Cidr> {
        Some(self.ipv6?.block(self.pods))
    }

    /// The node's address blocks for pods, IPv4 and IPv6.
    pub(crate) fn blocks(&self) -> Vec<Cidr> {
        let ipv4 = || [self.pods].into_iter().chain(self.additional.iter().copied());
        let ipv6 = ipv4().filter_map(|block| Some(self.ipv6?.block(block)));
        ipv4().chain(ipv6).collect()
    }

    /// True if the node has a table for IPv6: its pods or its tunnels have that family.
    pub(crate) fn has_ipv6_rules(&self) -> bool {
        self.ipv6.is_some() || self.address.is_ipv6()
    }

    /// The address with which the node's processes connect to pods.
    pub fn gateway(&self) -> IpAddr {
        self.primary.address(self.pods.address)
    }

    /// The VXLAN identifier and IP family of the node's tunnels.
    pub fn underlay(&self) -> Underlay {
        Underlay {
            vxlan_id: Tag::of(&self.owner).vxlan_id,
            family: IpFamily::of(self.address),
        }
    }
}

/// The private key of a WireGuard device: any 32 random bytes.
#[derive(Clone)]
pub struct PrivateKey(pub [u8; 32]);

/// The interface of a pod.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Interface {
    /// Its name on the node, at most 15 characters.
    pub name: String,
    /// The process whose network namespace gets it.
    pub pid: u32,
    /// The pod's address of IPv4; in a cluster without that family, the number of its IPv6 address.
    pub address: IpAddr,
    /// The pod also gets the IPv6 counterpart, if the node has IPv6.
    pub ipv6: bool,
    /// The address at which the DNS resolver answers within the namespace.
    pub resolver: Option<IpAddr>,
    /// The namespace also has interfaces of the engine, one of which may have to give up the name `eth0`.
    pub beside_engine: bool,
}

/// Selects stale connections.
pub enum Stale {
    /// UDP connections through Services. The function receives frontend and endpoint, and returns true if the endpoint no longer
    /// serves.
    Udp(Box<dyn Fn(SocketAddr, SocketAddr) -> bool + Send>),
    /// Connections that policies no longer allow. The function receives client, server and IP protocol, and returns true if the
    /// connection is refused.
    Refused(Box<dyn Fn(SocketAddr, SocketAddr, u8) -> bool + Send>),
}

/// Something that the kernel no longer has as it was set.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Difference {
    /// A sentence, such as "the route to 10.244.1.0/24 is missing".
    pub what: String,
    /// The notice whose handling repairs it.
    pub notice: Notice,
}

/// An event of the network.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Notice {
    /// Another program has changed or removed rules: replace them.
    RulesTouched,
    /// Another program has changed the node's settings, routes, devices or firewall: prepare the node and set its peers again.
    NodeTouched,
    /// A pod's interface was removed, or has lost its route. Attach it again, unless its container has ended.
    InterfaceGone(String),
    /// A rule has logged a packet.
    Logged {
        /// The log prefix of the rule.
        prefix: String,
        /// The IP protocol number.
        protocol: u8,
        /// The source.
        from: SocketAddr,
        /// The destination.
        to: SocketAddr,
    },
}
