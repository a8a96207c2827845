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

/// The endpoint that the kernel has learned stays while it works, as it is the only way to a node behind NAT.
fn changes<'a>(
    wanted: &'a [WireguardPeer],
    found: &BTreeMap<WireguardKey, FoundPeer>,
    configured: &Endpoints,
    now: Duration,
) -> Vec<PeerChange<'a>> {
    let wanted = BTreeMap::from_iter(wanted.iter().map(|peer| (peer.key, peer)));
    let gone = found.keys().filter(|key| !wanted.contains_key(key));
    let mut changes = Vec::from_iter(gone.copied().map(PeerChange::Remove));
    for peer in wanted.into_values() {
        let Some(there) = found.get(&peer.key) else {
            changes.push(PeerChange::Set(peer));
            continue;
        };
        let before = configured.get(&peer.key);
        let family = there.endpoint.map(|endpoint| endpoint.is_ipv4());
        if before != Some(&peer.endpoint) && family != Some(peer.endpoint.is_ipv4()) {
            // The session has to end, or the peer's next packet would move the endpoint back.
            changes.extend([PeerChange::Remove(peer.key), PeerChange::Set(peer)]);
            continue;
        }
        let has_moved = before.is_some_and(|before| *before != peer.endpoint);
        let is_silent = now.saturating_sub(there.handshake) > SESSION;
        let moves = (has_moved || is_silent) && there.endpoint != Some(peer.endpoint);
        changes.extend(match (moves, there.blocks != peer.pods) {
            (true, true) => Some(PeerChange::Set(peer)),
            (true, false) => Some(PeerChange::Move(peer.key, peer.endpoint)),
            (false, true) => Some(PeerChange::Blocks(peer)),
            (false, false) => None,
        });
    }
    changes
}

#[cfg(test)]
mod tests {
    use super::*;

    const KEY: WireguardKey = WireguardKey([1; 32]);
    const OWN: &str = "192.0.2.2:7446";
    const OTHER: &str = "198.51.100.1:31000";
    const IPV6: &str = "[fd00:b::2]:7446";

    fn peer(endpoint: &str) -> [WireguardPeer; 1] {
        [WireguardPeer {
            key: KEY,
            endpoint: endpoint.parse().unwrap(),
            pods: Vec::new(),
        }]
    }

    /// `before` is `None` in a new process.
    fn plan<'a>(
        wanted: &'a [WireguardPeer],
        before: Option<&str>,
        learned: &str,
        handshake_age: u64,
    ) -> Vec<PeerChange<'a>> {
        let now = Duration::from_secs(1_800_000_000);
        let found = FoundPeer {
            handshake: now.saturating_sub(Duration::from_secs(handshake_age)),
            endpoint: learned.parse().ok(),
            blocks: Vec::new(),
        };
        let configured = Endpoints::from_iter(before.map(|before| (KEY, before.parse().unwrap())));
        changes(wanted, &[(KEY, found)].into(), &configured, now)
    }

    #[test]
    fn a_learned_endpoint_stays_while_it_works() {
        let wanted = peer(OWN);
        let moved = [PeerChange::Move(KEY, wanted[0].endpoint)];
        for before in [None, Some(OWN)] {
            assert_eq!(plan(&wanted, before, OTHER, 180), []);
            assert_eq!(plan(&wanted, before, OTHER, 181), moved);
            assert_eq!(plan(&wanted, before, OWN, 181), []);
        }
        assert_eq!(plan(&wanted, Some(OWN), IPV6, 0), []);
        assert_eq!(plan(&wanted, Some(OTHER), OTHER, 0), moved);
    }

    #[test]
    fn an_address_of_the_other_family_begins_a_new_session() {
        let wanted = peer(IPV6);
        for before in [None, Some(OWN)] {
            assert_eq!(
                plan(&wanted, before, OWN, 0),
                [PeerChange::Remove(KEY), PeerChange::Set(&wanted[0])]
            );
            assert_eq!(plan(&wanted, before, IPV6, 0), []);
        }
    }
}
