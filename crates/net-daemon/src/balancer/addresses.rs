//! Announces addresses on the networks of the node's interfaces.

use std::{
    collections::{BTreeMap, btree_map::Entry},
    io,
    net::IpAddr,
    time::Duration,
};

use futures::future::select_all;
use skep_net_kernel::arp::{Arp, Ethernet, Operation, Packet, gateways};
use skep_net_plan::{IpFamily, balancer::INTERVAL, links::Mac};
use tokio::time::Instant;

/// The first announcements follow each other quickly: packets get lost.
const QUICK: u32 = 3;

/// Afterwards they are repeated: switches forget.
const REPEAT_EVERY: Duration = Duration::from_secs(30);

/// An interface that has received nothing for this long probes its neighbors.
const PROBE_AFTER: Duration = Duration::from_secs(1);

/// Without an answer for this long, it is cut off.
const CUT_OFF_AFTER: Duration = Duration::from_secs(4);

/// A machine that announces the same address for longer than this does so for good.
const CONFLICT_AFTER: Duration = Duration::from_secs(5);

/// The interval at which the same conflict is reported, and the address taken back.
const CONFLICT_EVERY: Duration = Duration::from_secs(60);

/// The interval of announcements while an isolated node claims the address too. It receives no heartbeats, but may receive ARP.
const INSIST_EVERY: Duration = Duration::from_secs(2);

/// An isolated node leaves requests for so long to a machine that has announced the address.
const YIELD_FOR: Duration = Duration::from_secs(5);

/// Another machine answers for an address too.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Conflict {
    pub(super) address: IpAddr,
    mac: Mac,
}

impl Conflict {
    /// The machine's hardware address.
    pub(super) fn machine(&self) -> String {
        self.mac.map(|byte| format!("{byte:02x}")).join(":")
    }
}

/// The index of an interface, and a family.
type SocketKey = (usize, IpFamily);

pub(super) struct Addresses {
    node: IpAddr,
    sockets: BTreeMap<SocketKey, Arp>,
    /// The interface for each watched address.
    watched: BTreeMap<IpAddr, SocketKey>,
    announced: BTreeMap<IpAddr, Announced>,
    received: u64,
    last_received: Instant,
    has_warned: bool,
    /// The node hears no other node, and may be unable to receive: it takes no address back from another machine.
    pub(super) is_isolated: bool,
}

struct Announced {
    since: Instant,
    repeats: u32,
    next: Instant,
    conflict: Option<Instant>,
    /// When another machine last announced it to this isolated node.
    yielded: Option<Instant>,
}

impl Announced {
    fn is_yielded(&self) -> bool {
        self.yielded.is_some_and(|since| since.elapsed() < YIELD_FOR)
    }
}

impl Addresses {
    pub(super) fn new(node: IpAddr) -> Self {
        Self {
            node,
            sockets: BTreeMap::new(),
            watched: BTreeMap::new(),
            announced: BTreeMap::new(),
            received: 0,
            last_received: Instant::now(),
            has_warned: false,
            is_isolated: false,
        }
    }

    /// Listens on the interfaces of these addresses.
    pub(super) fn watch(&mut self, addresses: impl Iterator<Item = IpAddr>) {
        let mut sockets = std::mem::take(&mut self.sockets);
        self.watched.clear();
        for address in addresses {
            let opened = Ethernet::find(address, self.node).map(|found| {
                let ethernet = found?;
                let index = (ethernet.index(), IpFamily::of(address));
                if let Entry::Vacant(socket) = self.sockets.entry(index) {
                    let known = sockets.remove(&index);
                    socket.insert(known.map_or_else(|| Arp::open(ethernet, index.1), Ok).ok()?);
                }
                Some(index)
            });
            match opened {
                Ok(Some(index)) => drop(self.watched.insert(address, index)),
                _ if !self.has_warned => {
                    self.has_warned = true;
                    tracing::warn!(%address, "no Ethernet interface can announce the address");
                }
                _ => {}
            }
        }
        for (key, socket) in &mut self.sockets {
            let own = self.watched.iter().filter(|(_, other)| *other == key);
            if let Err(error) = socket.listen_for(own.map(|(address, _)| *address))
                && !std::mem::replace(&mut self.has_warned, true)
            {
                tracing::warn!(%error, "cannot listen for requests for IPv6 addresses");
            }
        }
    }

    /// True if an interface has gone since it was looked for.
    pub(super) fn has_lost_interface(&self) -> bool {
        self.watched
            .values()
            .any(|index| !self.sockets.contains_key(index))
    }

    /// False if the interfaces have received nothing for a while, although these nodes and the router were probed.
    pub(super) fn is_connected(&mut self, others: impl Iterator<Item = IpAddr>) -> bool {
        let received = self
            .sockets
            .values()
            .filter_map(|arp| arp.ethernet.received().ok());
        let received = received.sum();
        if self.received != received {
            (self.received, self.last_received) = (received, Instant::now());
        }
        if self.last_received.elapsed() >= PROBE_AFTER {
            for address in others.chain(gateways()) {
                for arp in self.sockets.values() {
                    let mut own = [arp.ethernet.address, self.node].into_iter();
                    if let Some(own) = own.find(|own| own.is_ipv4() == address.is_ipv4()) {
                        arp.send(&Packet::request(arp.ethernet.mac, own, address));
                    }
                }
            }
        }
        self.last_received.elapsed() < CUT_OFF_AFTER
    }

    pub(super) fn announced(&self) -> impl Iterator<Item = IpAddr> {
        self.announced.keys().copied()
    }

    /// Announces an address from now on; false if it does already.
    pub(super) fn begin(&mut self, address: IpAddr) -> bool {
        if self.announced.contains_key(&address) {
            return false;
        }
        let now = Instant::now();
        let announced = Announced {
            since: now,
            repeats: 0,
            next: now,
            conflict: None,
            yielded: None,
        };
        self.announced.insert(address, announced);
        self.repeat();
        true
    }

    pub(super) fn end(&mut self, addresses: &[IpAddr]) {
        for address in addresses {
            self.announced.remove(address);
        }
    }

    /// Repeats the announcements of those of these addresses that this node has, soon.
    pub(super) fn insist(&mut self, addresses: &[IpAddr]) {
        for address in addresses {
            if let Some(announced) = self.announced.get_mut(address) {
                announced.next = announced.next.min(Instant::now() + INSIST_EVERY);
            }
        }
    }

    /// Sends the gratuitous announcements that are due.
    pub(super) fn repeat(&mut self) {
        let now = Instant::now();
        for (address, announced) in &mut self.announced {
            if announced.next > now || self.is_isolated && announced.repeats >= QUICK {
                continue;
            }
            announced.repeats += 1;
            announced.next = now
                + if announced.repeats < QUICK {
                    INTERVAL
                } else {
                    REPEAT_EVERY
                };
            if let Some(arp) = self
                .watched
                .get(address)
                .and_then(|index| self.sockets.get(index))
            {
                for packet in Packet::gratuitous(arp.ethernet.mac, *address) {
                    arp.send(&packet);
                }
            }
        }
    }

    /// Answers those who ask for announced addresses, until another machine announces one too.
    pub(super) async fn answer(&mut self) -> Conflict {
        loop {
            let (index, packet) = self.next().await;
            let Ok(packet) = packet else {
                // The interface is down, or has gone.
                self.sockets.remove(&index);
                continue;
            };
            if packet.operation == Operation::Request
                && self
                    .announced
                    .get(&packet.to)
                    .is_some_and(|announced| !announced.is_yielded())
                && self.watched.get(&packet.to) == Some(&index)
                && let Some(arp) = self.sockets.get(&index)
            {
                arp.send(&packet.answer(arp.ethernet.mac));
            }
            if let Some(conflict) = self.conflict(&packet) {
                return conflict;
            }
        }
    }

    async fn next(&self) -> (SocketKey, io::Result<Packet>) {
        if self.sockets.is_empty() {
            return std::future::pending().await;
        }
        let sockets = self.sockets.iter();
        let packets = sockets.map(|(index, arp)| Box::pin(async { (*index, arp.next().await) }));
        select_all(packets).await.0
    }

    /// The conflict that a packet shows, if it is to be reported; the address is taken back.
    fn conflict(&mut self, packet: &Packet) -> Option<Conflict> {
        let announced = self.announced.get_mut(&packet.from)?;
        // Of two isolated nodes that begin together, neither yields.
        if self.is_isolated && announced.repeats >= QUICK && announced.since.elapsed() >= INSIST_EVERY {
            announced.yielded = Some(Instant::now());
        }
        let is_reported = announced
            .conflict
            .is_some_and(|last| last.elapsed() < CONFLICT_EVERY);
        if is_reported || announced.since.elapsed() < CONFLICT_AFTER {
            return None;
        }
        (announced.conflict, announced.next) = (Some(Instant::now()), Instant::now());
        self.repeat();
        Some(Conflict {
            address: packet.from,
            mac: packet.sender,
        })
    }
}
