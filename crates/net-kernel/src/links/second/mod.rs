//! A second interface of a pod: macvlan, ipvlan or a VLAN on an interface of the node. All calls block, and are idempotent.

mod master;
mod routing;

use std::{net::IpAddr, os::fd::AsFd, sync::Arc};

use skep_net_plan::{
    Cidr, IpFamily,
    attachment::{Addressing, Attachment, LinkKind},
    links::Mac,
};
use tokio::runtime::Handle;

use super::{
    addresses, ignore_not_found,
    link::Link,
    pods::INSIDE,
    requests::{NewLink, bring_up, remove_link, rename, set_alias, set_subnet_address, unset_subnet_address},
    socket,
};
use crate::{
    DhcpSocket, Error, Namespace,
    arp::{Arp, Ethernet},
    error::OperationContext,
    netlink::{Messages, Socket},
    settings,
};

/// The aliases of the interface, by which a later process finds its state.
const CREATED: &str = "created by skep";
const CONFIGURED: &str = "attached by skep";

/// An interface that a pod is to have.
#[derive(Debug)]
pub struct SecondInterface {
    /// The pod's network namespace.
    pub namespace: Arc<Namespace>,
    /// The leader's description of the interface.
    pub attachment: Attachment,
    /// The index among the pod's second interfaces.
    pub position: u8,
}

/// The state of a [`SecondInterface`] in the kernel.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SecondLink {
    /// True once it has had its addresses and routes.
    pub is_configured: bool,
    /// False while it is down, or the node's interface is down or has no carrier.
    pub has_carrier: bool,
    /// The addresses that the interface has now.
    pub addresses: Vec<IpAddr>,
    /// The index of `eth0` with each of its addresses. [`SecondInterface::keep_pod_network`] is due when these change.
    pub pod_network: Vec<(u32, IpAddr)>,
}

impl SecondInterface {
    /// Creates the interface without addresses, brings it up, and returns its MAC address.
    pub fn create(&self) -> Result<Mac, Error> {
        let name = &self.attachment.interface;
        let mut in_pod = self.inside(socket)?;
        let index = match Link::find(&mut in_pod, name).doing("list interfaces")? {
            Some(link) if is_own(&link) => link.index,
            Some(_) => return Err(Error::Occupied(format!("the pod's interface {name}"))),
            None => self.add(&mut in_pod)?,
        };
        let mut messages = Messages::default();
        bring_up(&mut messages, index);
        in_pod.execute(messages).doing("bring the interface up")?;
        Ok(self.inside(|| ethernet(name))?.mac)
    }

    /// The present state; [`Error::Gone`] after the node's interface was unplugged.
    pub fn inspect(&self) -> Result<SecondLink, Error> {
        let (mut in_pod, link) = self.open()?;
        let eth0 = Link::find(&mut in_pod, INSIDE)
            .doing("list interfaces")?
            .map(|eth0| eth0.index);
        let mut all = addresses::all(&mut in_pod).doing("list addresses")?;
        all.retain(|(_, address)| !matches!(address, IpAddr::V6(own) if own.is_unicast_link_local()));
        Ok(SecondLink {
            is_configured: link.alias == CONFIGURED,
            has_carrier: link.has_carrier,
            addresses: all
                .iter()
                .filter(|(device, _)| *device == link.index)
                .map(|(_, address)| *address)
                .collect(),
            pod_network: all
                .into_iter()
                .filter(|(device, _)| Some(*device) == eth0)
                .collect(),
        })
    }

    /// Sets addresses and routes. The addresses last for these seconds, or for ever with `u32::MAX`.
    pub fn configure(&self, addressing: &Addressing, seconds: u32) -> Result<(), Error> {
        let (mut in_pod, link) = self.open()?;
        let mut messages = Messages::default();
        for address in &addressing.addresses {
            set_subnet_address(&mut messages, link.index, *address, seconds);
        }
        in_pod.execute(messages).doing("set the addresses")?;
        let routing = routing::Routing {
            device: link.index,
            position: self.position,
            is_default: self.attachment.is_default_route,
        };
        routing.apply(&mut in_pod, addressing)?;
        let mut messages = Messages::default();
        set_alias(&mut messages, link.index, CONFIGURED);
        in_pod.execute(messages).doing("mark the interface")
    }

    /// Keeps these destinations, and the replies to clients of `eth0`, on `eth0`, whatever routes second interfaces have.
    pub fn keep_pod_network(&self, link: &SecondLink, cluster: &[Cidr]) -> Result<(), Error> {
        let mut in_pod = self.inside(socket)?;
        link.pod_network
            .iter()
            .try_for_each(|&(eth0, own)| routing::keep_pod_network(&mut in_pod, eth0, own, cluster))
    }

    /// Removes the address of a lease, and with it the routes.
    pub fn release(&self, address: IpAddr) -> Result<(), Error> {
        let (mut in_pod, link) = self.open()?;
        ignore_not_found(in_pod.execute(unset_subnet_address(link.index, address)))
            .doing("remove the address")
    }

    /// Removes the interface. Closing connections keep the namespace of an ended pod, and would keep its addresses.
    pub fn remove(&self) -> Result<(), Error> {
        let (mut in_pod, link) = self.open()?;
        ignore_not_found(in_pod.execute(remove_link(link.index))).doing("remove the interface")
    }

    /// A socket for ARP or neighbor discovery on the interface. Needs a runtime.
    pub fn arp(&self, family: IpFamily) -> Result<Arp, Error> {
        self.inside(|| Arp::open(ethernet(&self.attachment.interface)?, family))
    }

    /// The same on the node's interface, unless that is on another VLAN.
    pub fn arp_of_master(&self, family: IpFamily) -> Result<Option<Arp>, Error> {
        if matches!(self.attachment.link.kind, LinkKind::Vlan(_)) {
            return Ok(None);
        }
        let master = master::find(&mut socket()?, &self.attachment.link.master)?;
        Arp::open(ethernet(&master.name)?, family).map(Some)
    }

    /// True if the node's interface has this address. It answers none of its own children.
    pub fn master_has(&self, address: IpAddr) -> Result<bool, Error> {
        let mut on_node = socket()?;
        let master = master::find(&mut on_node, &self.attachment.link.master)?;
        Ok(addresses::all(&mut on_node)
            .doing("list addresses")?
            .contains(&(master.index, address)))
    }

    /// A socket for DHCP on the interface. Needs a runtime.
    pub fn dhcp(&self) -> Result<DhcpSocket, Error> {
        self.inside(|| {
            DhcpSocket::open(&ethernet(&self.attachment.interface)?).doing("open a socket for DHCP")
        })
    }

    /// Older kernels look a new name up among the node's interfaces, so the interface begins with one that no node has.
    fn add(&self, in_pod: &mut Socket) -> Result<u32, Error> {
        let Attachment {
            link,
            addressing,
            interface,
            mac,
            ..
        } = &self.attachment;
        let name = &format!("skep-second{}", self.position);
        if Link::find(in_pod, name).doing("list interfaces")?.is_none() {
            let mut on_node = socket()?;
            let master = master::find(&mut on_node, &link.master)?;
            let new = NewLink {
                name,
                mac: mac.0,
                mtu: link.mtu.map_or(master.mtu, u32::from),
            };
            master::add_child(&mut on_node, &master, link.kind, &new, self.namespace.as_fd())?;
        }
        let created = Link::find(in_pod, name).doing("list interfaces")?;
        let index = created
            .ok_or_else(|| Error::Gone("the interface".to_owned()))?
            .index;
        let has_ipv6 = addressing.addresses.iter().any(|address| address.ip.is_ipv6());
        self.inside(|| {
            // A router's advertisement would compete with the default route of `eth0`.
            settings::set_ipv6(name, "accept_ra", "0")?;
            settings::set_ipv6(name, "disable_ipv6", if has_ipv6 { "0" } else { "1" })
        })?;
        let mut messages = Messages::default();
        set_alias(&mut messages, index, CREATED);
        in_pod.execute(messages).doing("mark the interface")?;
        in_pod
            .execute(rename(index, interface))
            .doing("bring the interface up")?;
        Ok(index)
    }

    fn open(&self) -> Result<(Socket, Link), Error> {
        let mut in_pod = self.inside(socket)?;
        let link = Link::find(&mut in_pod, &self.attachment.interface).doing("list interfaces")?;
        let link = link
            .filter(is_own)
            .ok_or_else(|| Error::Gone("the interface".to_owned()))?;
        Ok((in_pod, link))
    }

    fn inside<T: Send>(&self, work: impl FnOnce() -> Result<T, Error> + Send) -> Result<T, Error> {
        let runtime = Handle::try_current().ok();
        let with_runtime = || {
            let _entered = runtime.as_ref().map(Handle::enter);
            work()
        };
        self.namespace
            .run(with_runtime)
            .doing("enter the pod's network namespace")?
    }
}

fn is_own(link: &Link) -> bool {
    [CREATED, CONFIGURED].contains(&link.alias.as_str())
}

fn ethernet(name: &str) -> Result<Ethernet, Error> {
    Ethernet::named(name).doing(format_args!("read the MAC address of {name}"))
}
