//! The implementation of `Dataplane` for the running kernel.

use std::{
    io,
    net::{IpAddr, Ipv4Addr, SocketAddr},
    sync::{Arc, Mutex},
};

use async_trait::async_trait;
use skep_net_plan::{
    Cidr, Device, IpFamily, Ipv6Prefix, Ports,
    links::{Peer, Slot, WireguardPeer},
    rules::Change,
};
use skep_sys::Locked;
use tokio::{net::TcpListener, sync::mpsc};

use crate::{
    Dataplane, Echoes, Error, Interface, NodeNetwork, Notice, PrivateKey, Stale, connections, events,
    filter::Filter,
    firewalld, iptables, ipv6,
    links::{
        self, networks,
        peers::{self, Peers},
        pods,
        wireguard::Devices,
    },
    node::{Node, Tag},
};

/// The network of the running kernel, in the network namespace of this process.
#[derive(Clone, Default)]
pub struct Kernel {
    shared: Arc<Shared>,
}

/// The known state of the kernel.
#[derive(Default)]
pub(crate) struct Shared {
    node: Mutex<Option<Arc<Node>>>,
    peers: Mutex<Peers>,
    wireguard: Mutex<Devices>,
    /// By family.
    filters: [Mutex<Option<Filter>>; 2],
    /// Held while an interface is created: two callers may connect the same pod. The kernel serializes these calls anyway.
    interfaces: Mutex<()>,
}

impl Kernel {
    /// Nothing is changed before the node is prepared.
    pub fn new() -> Self {
        Self::default()
    }

    /// Runs blocking work on a thread for it.
    async fn wait<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Shared) -> Result<T, Error> + Send + 'static,
    ) -> Result<T, Error> {
        let shared = self.shared.clone();
        match tokio::task::spawn_blocking(move || work(&shared)).await {
            Ok(result) => result,
            Err(error) if error.is_panic() => std::panic::resume_unwind(error.into_panic()),
            Err(_) => Err(Error::Gone("the agent".to_owned())),
        }
    }
}

#[async_trait]
impl Dataplane for Kernel {
    async fn prepare(&self, network: &NodeNetwork) -> Result<(), Error> {
        let network = network.clone();
        self.wait(move |shared| shared.prepare(&network)).await
    }

    async fn ipv6_obstacle(&self, network: &NodeNetwork, prefix: Option<Ipv6Prefix>) -> Option<String> {
        let network = network.clone();
        let found = self.wait(move |_| Ok(ipv6::obstacle(&Node::of(&network)?, prefix)));
        // The same error keeps the node from being prepared.
        found.await.unwrap_or_default()
    }

    async fn attach(&self, pod: &Interface) -> Result<(), Error> {
        let pod = pod.clone();
        self.wait(move |shared| {
            let _alone = shared.interfaces.locked();
            let node = shared.node()?;
            pods::attach(&node, &pod, shared.pod_mtu(&node))
        })
        .await
    }

    async fn fit(&self, pod: &Interface) -> Result<(), Error> {
        let pod = pod.clone();
        self.wait(move |shared| {
            let _alone = shared.interfaces.locked();
            let node = shared.node()?;
            pods::fit(&node, &pod, shared.pod_mtu(&node))
        })
        .await
    }

    async fn detach(&self, name: &str) -> Result<(), Error> {
        let name = name.to_owned();
        self.wait(move |_| pods::detach(&name)).await
    }

    async fn interfaces(&self) -> Result<Vec<(String, IpAddr)>, Error> {
        self.wait(|shared| pods::all(&shared.node()?.tag.name)).await
    }

    async fn networks(&self) -> Result<Vec<(String, Cidr)>, Error> {
        self.wait(|_| networks::all()).await
    }

    async fn listeners(&self, except: Option<IpAddr>) -> io::Result<Ports> {
        tokio::task::spawn_blocking(move || crate::listeners::all(except)).await?
    }

    async fn listen(&self, address: SocketAddr) -> io::Result<Option<TcpListener>> {
        TcpListener::bind(address).await.map(Some)
    }

    fn echoes(&self, from: Ipv4Addr, id: u16) -> io::Result<Option<Echoes>> {
        Echoes::open(from, id).map(Some)
    }

    async fn set_peers(&self, peers: &[Peer]) -> Result<(), Error> {
        let peers = peers.to_vec();
        self.wait(move |shared| shared.peers.locked().set(&*shared.node()?, &peers))
            .await
    }

    async fn set_wireguard(
        &self,
        slot: Slot,
        key: &PrivateKey,
        peers: Vec<WireguardPeer>,
    ) -> Result<Device, Error> {
        let key = key.clone();
        self.wait(move |shared| {
            let node = shared.node()?;
            let (device, is_new) = shared.wireguard.locked().set(&node, slot, &key, &peers)?;
            if is_new {
                shared.peers.locked().forget();
            }
            Ok(device)
        })
        .await
    }

    async fn remove_wireguard(&self, slot: Slot) -> Result<(), Error> {
        self.wait(move |shared| {
            let node = shared.node()?;
            shared.wireguard.locked().remove(&node.tag, slot)
        })
        .await
    }

    async fn replace_rules(&self, family: IpFamily, rules: Vec<Change>) -> Result<(), Error> {
        self.wait(move |shared| shared.filter(family, |filter| filter.replace(&rules)))
            .await
    }

    async fn change_rules(&self, family: IpFamily, changes: Vec<Change>) -> Result<(), Error> {
        self.wait(move |shared| shared.filter(family, |filter| filter.change(&changes)))
            .await
    }

    async fn forget_connections(&self, stale: Vec<Stale>) -> Result<u64, Error> {
        self.wait(move |_| connections::forget(&stale)).await
    }

    async fn notices(&self) -> Result<mpsc::Receiver<Notice>, Error> {
        events::watch(&self.shared, &self.shared.node()?)
    }

    async fn tear_down(&self, owner: &str) -> Result<(), Error> {
        let tag = Tag::of(owner);
        self.wait(move |shared| shared.tear_down(&tag)).await
    }
}

impl Shared {
    fn prepare(&self, network: &NodeNetwork) -> Result<(), Error> {
        let node = Node::of(network)?;
        let tag = &node.tag;
        for (family, filter) in IpFamily::ALL.into_iter().zip(&self.filters) {
            let mut filter = filter.locked();
            if filter.as_ref().is_none_or(|filter| filter.name() != tag.name) {
                *filter = Some(Filter::open(family, &tag.name, tag.log_group())?);
            }
        }
        // Routes to the pods of other nodes are removed on purpose below.
        self.peers.locked().forget();
        self.remove_stale_ipv6(&node)?;
        node.prepare()?;
        let ipv6 = network.ipv6.map(|prefix| prefix.block(network.cluster));
        for pods in [network.cluster].into_iter().chain(ipv6) {
            let accepted = iptables::accept(&tag.name, pods);
            self.filter(IpFamily::of(pods.address), |filter| {
                accepted.map_err(|error| filter.missing().unwrap_or(error))
            })?;
        }
        firewalld::trust();
        *self.node.locked() = Some(Arc::new(node));
        Ok(())
    }

    /// Removes what is left of another prefix. The pods are cut off before their rules go.
    fn remove_stale_ipv6(&self, node: &Node) -> Result<(), Error> {
        let tag = &node.tag;
        let wanted = node.network.ipv6;
        let has_rules = self.filter(IpFamily::IPv6, Filter::exists).unwrap_or(false);
        let needs_rules = node.network.has_ipv6_rules();
        if !(has_rules && !needs_rules || peers::has_other_ipv6(tag, wanted)?) {
            return Ok(());
        }
        let _alone = self.interfaces.locked();
        // Pods that are connected from now on get no address.
        if let Some(known) = &mut *self.node.locked() {
            Arc::make_mut(known).network.ipv6 = None;
        }
        for (name, _) in pods::all(&tag.name)? {
            ipv6::disable(&name)?;
        }
        peers::remove_routes(tag, IpFamily::IPv6)?;
        // The table also guards VXLAN over IPv6, until the next rules replace it.
        if node.network.address.is_ipv4() {
            self.filter(IpFamily::IPv6, Filter::remove)?;
        }
        iptables::withdraw(&tag.name, IpFamily::IPv6)
    }

    fn tear_down(&self, tag: &Tag) -> Result<(), Error> {
        for (name, _) in pods::all(&tag.name)? {
            pods::detach(&name)?;
        }
        for slot in Slot::ALL {
            Devices::default().remove(tag, slot)?;
        }
        peers::remove_all(tag)?;
        for family in IpFamily::ALL {
            let mut filter = Filter::open(family, &tag.name, tag.log_group())?;
            // The kernel may have no IPv6.
            if family == IpFamily::IPv4 || filter.exists().unwrap_or(false) {
                filter.remove()?;
                iptables::withdraw(&tag.name, family)?;
            }
        }
        if !links::has_owners()? {
            firewalld::withdraw();
        }
        if self.node.locked().take_if(|node| node.tag == *tag).is_some() {
            *self.wireguard.locked() = Devices::default();
            self.peers.locked().forget();
        }
        Ok(())
    }

    pub(crate) fn node(&self) -> Result<Arc<Node>, Error> {
        self.node.locked().clone().ok_or(Error::Unprepared)
    }

    fn pod_mtu(&self, node: &Node) -> u32 {
        if self.wireguard.locked().is_empty() {
            node.mtu()
        } else {
            node.wireguard_mtu()
        }
    }

    /// True if this WireGuard device should exist. Waits for a change in progress.
    pub(crate) fn has_wireguard(&self, slot: Slot) -> bool {
        self.wireguard.locked().has(slot)
    }

    fn filter<T>(
        &self,
        family: IpFamily,
        work: impl FnOnce(&mut Filter) -> Result<T, Error>,
    ) -> Result<T, Error> {
        work(
            self.filters[family as usize]
                .locked()
                .as_mut()
                .ok_or(Error::Unprepared)?,
        )
    }

    /// The netlink ports of the sockets that change rules.
    pub(crate) fn filter_ports(&self) -> Result<Vec<u32>, Error> {
        let port = |family| self.filter(family, |filter| filter.port());
        IpFamily::ALL.into_iter().map(port).collect()
    }

    /// True if the tables are unchanged. Waits for a change in progress.
    pub(crate) fn rules_stand(&self) -> bool {
        let stands = |family| self.filter(family, Filter::stands).unwrap_or(false);
        let has_ipv6 = self.node().is_ok_and(|node| node.network.has_ipv6_rules());
        stands(IpFamily::IPv4) && (!has_ipv6 || stands(IpFamily::IPv6))
    }

    /// True if there should be a route to this pod CIDR. False while routes are being changed, because routes are then removed on
    /// purpose.
    pub(crate) fn has_peer(&self, pods: Cidr) -> bool {
        self.peers.try_lock().is_ok_and(|peers| peers.has(pods))
    }
}
