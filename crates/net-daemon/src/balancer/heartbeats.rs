//! Heartbeats between nodes: signed datagrams.
//!
//! Only machines of the cluster can sign one, and a recorded one is not accepted again. So whoever can merely send packets to the
//! nodes can neither stop an address from moving nor take it away.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::{IpAddr, UdpSocket as StdSocket},
    os::fd::AsFd,
    time::SystemTime,
};

use skep_api::Time;
use skep_net_plan::balancer::{Election, Heartbeat, Runs};
use skep_pki::{Identity, Tls};
use tokio::net::UdpSocket;

use crate::sockets::{Group, Sockets};

/// The longest datagram: the most addresses, a certificate and a signature.
const BYTES_MAX: usize = 4096;

pub(super) struct Heartbeats<'a> {
    tls: &'a Tls,
    sockets: &'a Sockets,
    own: IpAddr,
    socket: Option<(UdpSocket, Group)>,
    has_warned: bool,
    /// Names of the other candidates, by address.
    peers: BTreeMap<IpAddr, String>,
    runs: Runs,
    run: u64,
    number: u64,
    /// The node has had no server for a while.
    pub(super) is_stale: bool,
}

impl<'a> Heartbeats<'a> {
    /// The UDP port of every node.
    pub(super) const PORT: u16 = 7445;

    pub(super) fn new(tls: &'a Tls, sockets: &'a Sockets, own: IpAddr) -> Self {
        Self {
            tls,
            sockets,
            own,
            socket: None,
            has_warned: false,
            peers: BTreeMap::new(),
            runs: Runs::default(),
            run: rand::random(),
            number: 0,
            is_stale: false,
        }
    }

    /// Listens to these nodes and no others.
    pub(super) fn expect_from(&mut self, mut peers: BTreeMap<IpAddr, String>) {
        peers.remove(&self.own);
        self.peers = peers;
    }

    /// The addresses of the other nodes.
    pub(super) fn peers(&self) -> impl Iterator<Item = IpAddr> {
        self.peers.keys().copied()
    }

    /// Opens the socket if it is needed; false if that fails.
    pub(super) fn open(&mut self) -> bool {
        if self.socket.is_some() || self.peers.is_empty() {
            return true;
        }
        let open = || {
            let name = format!("heartbeats {}", self.own);
            let socket = match self.sockets.take(&name) {
                Some([socket]) => socket.into(),
                None => StdSocket::bind((self.own, Self::PORT))?,
            };
            socket.set_nonblocking(true)?;
            let group = self.sockets.keep(name, &[socket.as_fd()])?;
            UdpSocket::from_std(socket).map(|socket| (socket, group))
        };
        match open() {
            Ok(socket) => self.socket = Some(socket),
            Err(error) if !self.has_warned => {
                self.has_warned = true;
                tracing::warn!(%error, "cannot open UDP port {}: this node announces no addresses", Self::PORT);
            }
            Err(_) => {}
        }
        self.socket.is_some()
    }

    /// Waits for the next heartbeat of another node.
    pub(super) async fn next(&mut self) -> (String, Heartbeat) {
        let Some((socket, _)) = &self.socket else {
            return std::future::pending().await;
        };
        let mut buffer = [0; BYTES_MAX];
        loop {
            // Errors report datagrams that did not arrive.
            let Ok((length, from)) = socket.recv_from(&mut buffer).await else {
                continue;
            };
            // Datagrams of unknown senders are dropped before the costly verification.
            let from = from.ip();
            let Some(peer) = self.peers.get(&from) else {
                continue;
            };
            let verified = self.tls.verify(&buffer[..length], now());
            let Ok((Identity::Node { name }, message)) = verified else {
                tracing::debug!(%from, "a heartbeat was refused");
                continue;
            };
            let heartbeat = Heartbeat::decode(&message).ok();
            let heartbeat = heartbeat.filter(|heartbeat| name == *peer && self.runs.is_new(&name, heartbeat));
            if let Some(heartbeat) = heartbeat {
                return (name, heartbeat);
            }
        }
    }

    /// Sends a node a heartbeat without addresses: if it arrives, that node is not isolated.
    pub(super) fn acknowledge(&mut self, node: &str) {
        self.number += 1;
        let heartbeat = Heartbeat {
            run: self.run,
            number: self.number,
            is_stale: self.is_stale,
            is_off_link: false,
            is_isolated: false,
            is_release: false,
            addresses: Vec::new(),
        };
        if let Some((socket, _)) = &self.socket
            && let Some((address, _)) = self.peers.iter().find(|(_, name)| *name == node)
            && let Some(signed) = self.tls.sign(&heartbeat.encode())
        {
            drop(socket.try_send_to(&signed, (*address, Self::PORT).into()));
        }
    }

    /// Sends the watchers of these addresses a heartbeat that claims or releases them. A heartbeat that cannot be sent is
    /// lost: the next heartbeat follows.
    pub(super) fn send(&mut self, election: &Election, addresses: &[IpAddr], is_release: bool) {
        let Some((socket, _)) = &self.socket else {
            return;
        };
        let (off_link, on_link): (Vec<IpAddr>, Vec<IpAddr>) = addresses
            .iter()
            .copied()
            .partition(|address| election.is_off_link(*address));
        for addresses in Heartbeat::batches(&on_link).chain(Heartbeat::batches(&off_link)) {
            let others = addresses.iter().flat_map(|address| election.others(*address));
            let others: BTreeSet<IpAddr> = others.map(|candidate| candidate.address).collect();
            if others.is_empty() {
                continue;
            }
            self.number += 1;
            let heartbeat = Heartbeat {
                run: self.run,
                number: self.number,
                is_stale: self.is_stale,
                is_off_link: election.is_off_link(addresses[0]) || election.is_isolated(),
                is_isolated: election.is_isolated(),
                is_release,
                addresses: addresses.to_vec(),
            };
            if let Some(signed) = self.tls.sign(&heartbeat.encode()) {
                for other in others {
                    drop(socket.try_send_to(&signed, (other, Self::PORT).into()));
                }
            }
        }
    }
}

fn now() -> Time {
    let since_epoch = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default();
    Time::from_millis(0).plus(since_epoch)
}
