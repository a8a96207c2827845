//! The node's WireGuard devices and their peers. Routes to them are in [`peers`](super::peers).

mod protocol;

use std::{
    collections::BTreeMap,
    net::SocketAddr,
    time::{Duration, SystemTime},
};

use nix::errno::Errno;
use skep_net_plan::{
    Device,
    links::{Slot, WireguardKey, WireguardPeer},
};

use self::protocol::{Control, FoundPeer, PeerChange};
use super::{
    Link, ignore_not_found,
    requests::{allow_asymmetric_routing, bare_device, bring_up, remove_link, set_mtu},
    socket,
};
use crate::{
    Error, PrivateKey,
    error::OperationContext,
    ipv6,
    netlink::{Messages, Socket},
    node::Node,
    tag::Tag,
};

/// WireGuard rejects a session after this long; a peer that is reached renews it before.
const SESSION: Duration = Duration::from_secs(180);

/// The endpoints that were last configured, which need not be those that the kernel has learned since.
type Endpoints = BTreeMap<WireguardKey, SocketAddr>;

/// The devices that this process has set up.
#[derive(Default)]
pub(crate) struct Devices(BTreeMap<Slot, Endpoints>);

impl Devices {
    pub(crate) fn has(&self, slot: Slot) -> bool {
        self.0.contains_key(&slot)
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Creates or updates a device; also returns true if it is new, and so has no routes.
    pub(crate) fn set(
        &mut self,
        node: &Node,
        slot: Slot,
        key: &PrivateKey,
        peers: &[WireguardPeer],
    ) -> Result<(Device, bool), Error> {
        let name = node.tag.wireguard(slot);
        let doing = format!("set up WireGuard device {name} at UDP port {}", slot.port());
        let mut socket = socket()?;
        let link = find_or_create(&mut socket, &name)?;
        if link.mtu != node.wireguard_mtu() {
            socket
                .execute(set_mtu(link.index, node.wireguard_mtu()))
                .doing(&doing)?;
        }
        let mut control = Control::open(link.index).doing(&doing)?;
        control.set_identity(key, slot.port()).doing(&doing)?;
        if !link.is_up {
            start(&mut socket, node, &link, &doing)?;
        }
        let (key, found) = control.read().doing(&doing)?;
        let configured = self.0.entry(slot).or_default();
        let now = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default();
        control
            .change_peers(&changes(peers, &found, configured, now))
            .doing(&doing)?;
        *configured = peers.iter().map(|peer| (peer.key, peer.endpoint)).collect();
        let connected = found.into_iter().filter(|(_, peer)| !peer.handshake.is_zero());
        let connected = connected.map(|(key, _)| key).collect();
        Ok((Device { slot, key, connected }, !link.is_up))
    }

    /// Removes a device with its key and routes, if it exists.
    pub(crate) fn remove(&mut self, tag: &Tag, slot: Slot) -> Result<(), Error> {
        let mut socket = socket()?;
        let name = tag.wireguard(slot);
        let doing = format!("remove WireGuard device {name}");
        if let Some(link) = Link::find(&mut socket, &name).doing(&doing)? {
            ignore_not_found(socket.execute(remove_link(link.index))).doing(&doing)?;
        }
        self.0.remove(&slot);
        Ok(())
    }
}

fn find_or_create(socket: &mut Socket, name: &str) -> Result<Link, Error> {
    let doing = format!("make WireGuard device {name}");
    if let Some(link) = Link::find(socket, name).doing(&doing)? {
        return Ok(link);
    }
    match socket.execute(bare_device(name, "wireguard")) {
        Err(error) if error.errno == Errno::EOPNOTSUPP => Err(Error::Missing {
            feature: "WireGuard (CONFIG_WIREGUARD)",
            without: "encryption between nodes",
        }),
        made => made.doing(&doing),
    }?;
    let link = Link::find(socket, name).doing(&doing)?;
    link.ok_or_else(|| Error::Gone(format!("interface {name}")))
}

/// Brings a device up, which binds its port.
fn start(socket: &mut Socket, node: &Node, link: &Link, doing: &str) -> Result<(), Error> {
    ipv6::disable(&link.name)?;
    let mut messages = Messages::default();
    allow_asymmetric_routing(&mut messages, link.index, node.network.pods.address);
    bring_up(&mut messages, link.index);
    socket.execute(messages).doing(doing)
}

/// An endpoint is set only when it has changed: the one that the kernel has learned is the only way to a node behind NAT.
fn changes<'a>(
    wanted: &'a [WireguardPeer],
    found: &BTreeMap<WireguardKey, FoundPeer>,
    configured: &Endpoints,
    now: Duration,
) -> Vec<PeerChange<'a>> {
    let wanted = BTreeMap::from_iter(wanted.iter().map(|peer| (peer.key, peer)));
    let gone = found.keys().filter(|key| !wanted.contains_key(key));
    let changed = wanted.values().filter_map(|&peer| {
        let Some(there) = found.get(&peer.key) else {
            return Some(PeerChange::Set(peer));
        };
        let has_moved = match configured.get(&peer.key) {
            Some(before) => *before != peer.endpoint,
            // Of the agent before: its endpoint stays if it works.
            None => now.saturating_sub(there.handshake) > SESSION,
        };
        match (has_moved, there.blocks != peer.pods) {
            (true, true) => Some(PeerChange::Set(peer)),
            (true, false) => Some(PeerChange::Move(peer.key, peer.endpoint)),
            (false, true) => Some(PeerChange::Blocks(peer)),
            (false, false) => None,
        }
    });
    gone.copied().map(PeerChange::Remove).chain(changed).collect()
}
