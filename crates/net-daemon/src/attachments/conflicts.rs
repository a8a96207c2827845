//! Asks the network whether a device has an address already (RFC 5227, with shorter waits), and announces a new owner.

use std::{
    io,
    net::{IpAddr, Ipv4Addr},
    sync::Arc,
    time::Duration,
};

use skep_net_kernel::{
    SecondInterface,
    arp::{Arp, Packet},
};
use skep_net_plan::{IpFamily, attachment::HardwareAddress, links::Mac};
use tokio::time::timeout;

use super::error::Error;
use crate::node::blocking;

const PROBES: usize = 3;
const PROBE_TIMEOUT: Duration = Duration::from_millis(200);

/// The pod's interface reaches the node's other containers. Only the node's interface reaches a predecessor with the same MAC address.
pub(super) async fn check(device: &Arc<SecondInterface>, address: IpAddr) -> Result<(), Error> {
    let device = Arc::clone(device);
    let family = IpFamily::of(address);
    let open = move || {
        if device.master_has(address)? {
            return Err(Error::OfNode(address));
        }
        Ok((device.arp(family)?, device.arp_of_master(family)?))
    };
    let (own, master) = blocking(open).await?;
    tokio::try_join!(probe(Some(own), address), probe(master, address)).map(drop)
}

/// Updates the tables of switches and neighbours, which may know the address from another node.
pub(super) async fn announce(device: &Arc<SecondInterface>, address: IpAddr) -> Result<(), Error> {
    let device = Arc::clone(device);
    let socket = blocking(move || device.arp(IpFamily::of(address))).await?;
    for packet in Packet::gratuitous(socket.ethernet.mac, address) {
        socket.send_when_ready(&packet).await;
    }
    Ok(())
}

async fn probe(socket: Option<Arp>, address: IpAddr) -> Result<(), Error> {
    let Some(socket) = socket else { return Ok(()) };
    for _ in 0..PROBES {
        ask(&socket, address).await;
        if let Ok(owner) = timeout(PROBE_TIMEOUT, owner(&socket, address)).await {
            return Err(Error::InUse(address, HardwareAddress(owner?)));
        }
    }
    Ok(())
}

/// Sends one probe.
pub(super) async fn ask(socket: &Arp, address: IpAddr) {
    let mac = socket.ethernet.mac;
    socket
        .send_when_ready(&Packet::request(mac, source(mac, address), address))
        .await;
}

/// Waits until another device uses the address.
pub(super) async fn owner(socket: &Arp, address: IpAddr) -> io::Result<Mac> {
    loop {
        let packet = socket.next().await?;
        if packet.from == address {
            return Ok(packet.sender);
        }
    }
}

/// A source that claims nobody's address: none for IPv4, and the link-local one of the MAC address for IPv6.
fn source([a, b, c, d, e, f]: Mac, target: IpAddr) -> IpAddr {
    match target {
        IpAddr::V4(_) => Ipv4Addr::UNSPECIFIED.into(),
        IpAddr::V6(_) => [0xfe, 0x80, 0, 0, 0, 0, 0, 0, a ^ 2, b, c, 0xff, 0xfe, d, e, f].into(),
    }
}
