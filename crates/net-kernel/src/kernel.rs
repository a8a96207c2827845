//! The implementation of `Dataplane` for the running kernel.

use std::{
    io,
    net::{IpAddr, Ipv4Addr, SocketAddr},
    sync::Arc,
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
    Dataplane, Difference, Echoes, Error, Interface, NodeNetwork, Notice, PrivateKey, Stale, connections,
    differences, events, ipv6_support,
    links::{networks, pods},
    node::Node,
    shared::Shared,
    tag::Tag,
};

/// The network of the running kernel, in the network namespace of this process.
#[derive(Clone, Default)]
pub struct Kernel {
    shared: Arc<Shared>,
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
        let found = self.wait(move |_| Ok(ipv6_support::obstacle(&Node::of(&network)?, prefix)));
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

    async fn pod_mtu(&self) -> Result<u32, Error> {
        self.wait(|shared| Ok(shared.pod_mtu(&*shared.node()?))).await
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

    async fn differences(&self) -> Result<Vec<Difference>, Error> {
        self.wait(differences::find).await
    }

    async fn tear_down(&self, owner: &str) -> Result<(), Error> {
        let tag = Tag::of(owner);
        self.wait(move |shared| shared.tear_down(&tag)).await
    }
}
