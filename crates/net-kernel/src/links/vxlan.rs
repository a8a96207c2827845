//! The node's VXLAN device.

use nix::errno::Errno;
use skep_net_plan::{IpFamily, links::VXLAN_PORT};

use super::{
    Kind, addresses, bytes, ignore_not_found,
    link::Link,
    mac, offload,
    requests::{NewLink, allow_asymmetric_routing, bring_up, change_device, remove_link},
};
use crate::{
    Error,
    error::OperationContext,
    netlink::{Messages, NetlinkError, Socket},
    node::Node,
    settings,
};

/// The prefix of the MAC addresses of VXLAN devices.
pub(super) const MACS: [u8; 2] = [0x02, 0x73];

/// Brings an existing VXLAN device up to date: the node's address may have changed, or the device is of an earlier release. The
/// kernel does not change a device's family, so one of the other family is removed.
pub(super) fn follow_address(socket: &mut Socket, node: &Node) -> Result<(), Error> {
    let doing = "set the source address of the VXLAN device";
    let Some(device) = Link::find(socket, &node.tag.name).doing(doing)? else {
        return Ok(());
    };
    if !device.is_up {
        let mut messages = Messages::default();
        bring_up(&mut messages, device.index);
        socket.execute(messages).doing("bring the VXLAN device up")?;
    }
    let (attribute, source) = source(socket, node).doing(doing)?;
    let change = change_device(device.index, Kind::Vxlan, |settings| {
        settings.put(attribute, &source);
    });
    match socket.execute(change) {
        Err(error) if error.errno == Errno::EOPNOTSUPP => {
            ignore_not_found(socket.execute(remove_link(device.index))).doing(doing)
        }
        changed => changed
            .doing(doing)
            .and_then(|()| accept_packets(socket, node, device.index)),
    }
}

/// The attribute that has the VXLAN device send from the node's address, the only one that other nodes accept. The kernel would
/// take that of the route, which differs on a machine with several.
fn source(socket: &mut Socket, node: &Node) -> Result<(u16, Vec<u8>), NetlinkError> {
    const LOCAL: u16 = 4;
    const LOCAL6: u16 = 17;
    let wanted = node.network.address;
    let is_own = !wanted.is_loopback()
        && addresses::all(socket)?
            .iter()
            .any(|(_, address)| *address == wanted);
    let source = if is_own {
        wanted
    } else {
        IpFamily::of(wanted).unspecified()
    };
    Ok((if wanted.is_ipv4() { LOCAL } else { LOCAL6 }, bytes(source)))
}

fn accept_packets(socket: &mut Socket, node: &Node, device: u32) -> Result<(), Error> {
    let mut messages = Messages::default();
    allow_asymmetric_routing(&mut messages, device, node.network.pods.address);
    socket
        .execute(messages)
        .doing("set the address of the VXLAN device")?;
    // Forwarding entries cache their source address together with their route.
    settings::flush_route_cache()
}

pub(super) fn make_vxlan(socket: &mut Socket, node: &Node) -> Result<u32, Error> {
    const ID: u16 = 1;
    const LEARNING: u16 = 7;
    const DESTINATION_PORT: u16 = 15;
    Kind::Vxlan.check(socket)?;
    let id = node.tag.vxlan_id;
    let new = NewLink {
        name: &node.tag.name,
        mac: mac(MACS, node.network.pods.address),
        mtu: node.vxlan_mtu(),
    };
    let (attribute, source) = source(socket, node).doing("list the node's addresses")?;
    let device = new.device(Kind::Vxlan, |settings| {
        settings.put(attribute, &source);
        settings.number(ID, id);
        settings.put(LEARNING, &[0]);
        settings.put(DESTINATION_PORT, &VXLAN_PORT.to_be_bytes());
    });
    let doing = format!(
        "make VXLAN device {} with id {id} and UDP port {VXLAN_PORT}",
        node.tag.name
    );
    socket.execute(device).doing(&doing)?;
    let link = Link::find(socket, &node.tag.name).doing(&doing)?;
    let index = link
        .ok_or_else(|| Error::Gone(format!("interface {}", node.tag.name)))?
        .index;
    accept_packets(socket, node, index)?;
    offload::turn_off(index).doing("turn off the checksum offload of the VXLAN device")?;
    let mut messages = Messages::default();
    bring_up(&mut messages, index);
    socket.execute(messages).doing(doing)?;
    Ok(index)
}
