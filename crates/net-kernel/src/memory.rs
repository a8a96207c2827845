//! An implementation of `Dataplane` in memory, for simulations and tests, which can also inject interference by other programs.

use std::{
    collections::BTreeMap,
    io,
    net::{IpAddr, Ipv4Addr, SocketAddr},
    sync::{Mutex, MutexGuard},
};

use async_trait::async_trait;
use skep_net_plan::{
    Cidr, Device, IpFamily, Ipv6Prefix, Ports,
    links::{Peer, Slot, WireguardPeer},
    rules::Change,
};
use skep_sys::Locked;
use tokio::{
    net::TcpListener,
    sync::{mpsc, oneshot},
};

use crate::{
    Dataplane, Difference, Echoes, Error, Interface, NodeNetwork, Notice, PrivateKey, Stale, node::USUAL_MTU,
};

/// Notices that may wait for the agent.
const NOTICES_MAX: usize = 16;

/// A network in memory.
#[derive(Debug, Default)]
pub struct Memory(Mutex<State>);

#[derive(Debug, Default)]
struct State {
    node: Option<NodeNetwork>,
    interfaces: BTreeMap<String, Interface>,
    replaced: u32,
    differences: Vec<Difference>,
    error: Option<String>,
    stall: Option<oneshot::Sender<()>>,
    notices: Option<mpsc::Sender<Notice>>,
}

impl Memory {
    /// The node cannot be prepared, in these words; or can again.
    pub fn refuse(&self, words: Option<&str>) {
        self.lock().error = words.map(str::to_owned);
    }

    /// The node as it was prepared; `None` before that, and after all was torn down.
    pub fn node(&self) -> Option<NodeNetwork> {
        self.lock().node.clone()
    }

    /// The addresses of connected pods.
    pub fn connected(&self) -> Vec<IpAddr> {
        self.lock()
            .interfaces
            .values()
            .map(|interface| interface.address)
            .collect()
    }

    /// Another program removes all interfaces.
    pub fn lose_interfaces(&self) {
        let lost = std::mem::take(&mut self.lock().interfaces);
        for name in lost.into_keys() {
            self.interfere(Notice::InterfaceGone(name));
        }
    }

    /// How often all rules were replaced.
    pub fn replaced(&self) -> u32 {
        self.lock().replaced
    }

    /// The next sweep of connections never ends. The receiver completes when it has begun.
    pub fn stall_next_sweep(&self) -> oneshot::Receiver<()> {
        let (begun, receiver) = oneshot::channel();
        self.lock().stall = Some(begun);
        receiver
    }

    /// Another program does something.
    pub fn interfere(&self, notice: Notice) {
        let notices = self.lock().notices.clone();
        // An agent that has ended receives no notices.
        drop(notices.map(|notices| notices.try_send(notice)));
    }

    /// Comparisons find these differences from now on, whatever is repaired.
    pub fn differ(&self, differences: Vec<Difference>) {
        self.lock().differences = differences;
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.0.locked()
    }

    fn prepared(&self) -> Result<MutexGuard<'_, State>, Error> {
        let state = self.lock();
        if state.node.is_some() {
            Ok(state)
        } else {
            Err(Error::Unprepared)
        }
    }
}

#[async_trait]
impl Dataplane for Memory {
    async fn prepare(&self, node: &NodeNetwork) -> Result<(), Error> {
        let mut state = self.lock();
        if let Some(words) = &state.error {
            return Err(Error::Kernel {
                doing: "prepare the node".to_owned(),
                source: io::Error::other(words.clone()),
            });
        }
        state.node = Some(node.clone());
        Ok(())
    }

    async fn ipv6_obstacle(&self, _: &NodeNetwork, _: Option<Ipv6Prefix>) -> Option<String> {
        None
    }

    async fn attach(&self, pod: &Interface) -> Result<(), Error> {
        let mut state = self.prepared()?;
        state.interfaces.insert(pod.name.clone(), pod.clone());
        Ok(())
    }

    async fn fit(&self, _: &Interface) -> Result<(), Error> {
        self.prepared().map(drop)
    }

    async fn pod_mtu(&self) -> Result<u32, Error> {
        Ok(self
            .prepared()?
            .node
            .as_ref()
            .and_then(|node| node.mtu_max)
            .unwrap_or(USUAL_MTU))
    }

    async fn detach(&self, name: &str) -> Result<(), Error> {
        self.lock().interfaces.remove(name);
        Ok(())
    }

    async fn interfaces(&self) -> Result<Vec<(String, IpAddr)>, Error> {
        let state = self.prepared()?;
        let all = state.interfaces.values();
        Ok(all.map(|pod| (pod.name.clone(), pod.address)).collect())
    }

    async fn networks(&self) -> Result<Vec<(String, Cidr)>, Error> {
        Ok(Vec::new())
    }

    async fn listeners(&self, _: Option<IpAddr>) -> io::Result<Ports> {
        Ok(Ports::new())
    }

    async fn listen(&self, _: SocketAddr) -> io::Result<Option<TcpListener>> {
        Ok(None)
    }

    fn echoes(&self, _: Ipv4Addr, _: u16) -> io::Result<Option<Echoes>> {
        Ok(None)
    }

    async fn set_peers(&self, _: &[Peer]) -> Result<(), Error> {
        self.prepared().map(drop)
    }

    async fn set_wireguard(&self, _: Slot, _: &PrivateKey, _: Vec<WireguardPeer>) -> Result<Device, Error> {
        Err(Error::Missing {
            feature: "WireGuard",
            without: "encryption between nodes",
        })
    }

    async fn remove_wireguard(&self, _: Slot) -> Result<(), Error> {
        self.prepared().map(drop)
    }

    async fn replace_rules(&self, _: IpFamily, _: Vec<Change>) -> Result<(), Error> {
        self.prepared()?.replaced += 1;
        Ok(())
    }

    async fn change_rules(&self, _: IpFamily, _: Vec<Change>) -> Result<(), Error> {
        self.prepared().map(drop)
    }

    async fn forget_connections(&self, _: Vec<Stale>) -> Result<u64, Error> {
        let stall = self.prepared()?.stall.take();
        if stall.is_some_and(|begun| begun.send(()).is_ok()) {
            std::future::pending::<()>().await;
        }
        Ok(0)
    }

    async fn notices(&self) -> Result<mpsc::Receiver<Notice>, Error> {
        let (notices, receiver) = mpsc::channel(NOTICES_MAX);
        self.prepared()?.notices = Some(notices);
        Ok(receiver)
    }

    async fn differences(&self) -> Result<Vec<Difference>, Error> {
        Ok(self.prepared()?.differences.clone())
    }

    async fn tear_down(&self, _: &str) -> Result<(), Error> {
        let mut state = self.lock();
        (state.node, state.interfaces) = (None, BTreeMap::new());
        Ok(())
    }
}
