//! The implementation of `Dataplane` for the running kernel.

use std::{
    io,
    net::{IpAddr, Ipv4Addr, SocketAddr},
    sync::{Arc, Mutex},
};

use async_trait::async_trait;
use skep_network::{
    Cidr, Device, Ports,
    links::{Peer, Slot, WireguardPeer},
    rules::Change,
};
use skep_sys::Locked;
use tokio::{net::TcpListener, sync::mpsc};

use crate::{
    Dataplane, Echoes, Error, Interface, NodeNetwork, Notice, PrivateKey, Stale, connections, events,
    filter::Filter,
    firewalld, iptables,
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
    filter: Mutex<Option<Filter>>,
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

    async fn attach(&self, pod: &Interface) -> Result<(), Error> {
        let pod = pod.clone();
        self.wait(move |shared| {
            let node = shared.node()?;
            let _alone = shared.interfaces.locked();
            pods::attach(&node, &pod, shared.pod_mtu(&node))
        })
        .await
    }

    async fn fit(&self, pod: &Interface) -> Result<(), Error> {
        let pod = pod.clone();
        self.wait(move |shared| {
            let node = shared.node()?;
            let _alone = shared.interfaces.locked();
            pods::fit(&pod, shared.pod_mtu(&node))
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

    async fn replace_rules(&self, rules: Vec<Change>) -> Result<(), Error> {
        self.wait(move |shared| shared.filter(|filter| filter.replace(&rules)))
            .await
    }

    async fn change_rules(&self, changes: Vec<Change>) -> Result<(), Error> {
        self.wait(move |shared| shared.filter(|filter| filter.change(&changes)))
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
        let node = Node::prepare(network)?;
        let mut filter = self.filter.locked();
        let mut open = match filter.take() {
            Some(filter) if filter.name() == node.tag.name => filter,
            _ => Filter::open(&node.tag.name, node.tag.log_group())?,
        };
        let accepted = iptables::accept(&node.tag.name, network.cluster);
        accepted.map_err(|error| open.missing().unwrap_or(error))?;
        *filter = Some(open);
        drop(filter);
        firewalld::trust();
        self.peers.locked().forget();
        *self.node.locked() = Some(Arc::new(node));
        Ok(())
    }

    fn tear_down(&self, tag: &Tag) -> Result<(), Error> {
        for (name, _) in pods::all(&tag.name)? {
            pods::detach(&name)?;
        }
        for slot in Slot::ALL {
            Devices::default().remove(tag, slot)?;
        }
        peers::remove_all(tag)?;
        Filter::open(&tag.name, tag.log_group())?.remove()?;
        iptables::withdraw(&tag.name)?;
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
            node.mtu
        } else {
            node.wireguard_mtu()
        }
    }

    /// True if this WireGuard device should exist. Waits for a change in progress.
    pub(crate) fn has_wireguard(&self, slot: Slot) -> bool {
        self.wireguard.locked().has(slot)
    }

    fn filter<T>(&self, work: impl FnOnce(&mut Filter) -> Result<T, Error>) -> Result<T, Error> {
        work(self.filter.locked().as_mut().ok_or(Error::Unprepared)?)
    }

    /// The netlink port of the socket that changes rules.
    pub(crate) fn filter_port(&self) -> Result<u32, Error> {
        self.filter(|filter| filter.port())
    }

    /// True if the table is unchanged. Waits for a change in progress.
    pub(crate) fn rules_stand(&self) -> bool {
        self.filter(Filter::stands).unwrap_or(false)
    }

    /// True if there should be a route to this pod CIDR. False while routes are being changed, because routes are then removed on
    /// purpose.
    pub(crate) fn has_peer(&self, pods: Cidr) -> bool {
        self.peers.try_lock().is_ok_and(|peers| peers.has(pods))
    }
}
