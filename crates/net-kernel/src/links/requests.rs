//! Requests that change interfaces, addresses and neighbours.

use std::{
    net::IpAddr,
    os::fd::{AsRawFd, BorrowedFd},
};

use skep_net_plan::{
    attachment::{Address, LinkKind, Range},
    links::Mac,
};

use super::{Kind, bytes, family, host};
use crate::netlink::{Attributes, CREATE, EXCLUSIVE, Messages, REPLACE};

const NEW_LINK: u16 = 16;
const REMOVE_LINK: u16 = 17;
const SET_LINK: u16 = 19;
const NEW_ADDRESS: u16 = 20;
const REMOVE_ADDRESS: u16 = 21;
const NEW_NEIGHBOUR: u16 = 28;
const REMOVE_NEIGHBOUR: u16 = 29;

const UP: u32 = 1;

/// The attributes of a link.
mod attribute {
    pub(super) const ADDRESS: u16 = 1;
    pub(super) const NAME: u16 = 3;
    pub(super) const MTU: u16 = 4;
    pub(super) const PARENT: u16 = 5;
    pub(super) const INFO: u16 = 18;
    pub(super) const INFO_KIND: u16 = 1;
    pub(super) const INFO_DATA: u16 = 2;
    pub(super) const ALIAS: u16 = 20;
    pub(super) const FAMILIES: u16 = 26;
    pub(super) const NAMESPACE: u16 = 28;
}

/// Reverse path filtering (`rp_filter`).
#[derive(Clone, Copy)]
pub(super) enum SourceCheck {
    /// The source has to be reachable through the input interface.
    Strict = 1,
    /// The source has to be reachable through any interface.
    Loose = 2,
}

/// A new interface.
pub(super) struct NewLink<'a> {
    pub(super) name: &'a str,
    pub(super) mac: Mac,
    pub(super) mtu: u32,
}

impl NewLink<'_> {
    fn put(&self, attributes: &mut Attributes<'_>) {
        attributes.text(attribute::NAME, self.name);
        attributes.put(attribute::ADDRESS, &self.mac);
        attributes.number(attribute::MTU, self.mtu);
    }

    /// A device of a kind that has settings.
    pub(super) fn device(&self, kind: Kind, settings: impl FnOnce(&mut Attributes<'_>)) -> Messages {
        Messages::one(NEW_LINK, CREATE | EXCLUSIVE, &link(0, 0), |attributes| {
            self.put(attributes);
            attributes.nest(attribute::INFO, |info| {
                info.text(attribute::INFO_KIND, kind.name());
                info.nest(attribute::INFO_DATA, settings);
            });
        })
    }

    /// An interface on top of another one, which may stay in another namespace.
    pub(super) fn child(&self, kind: LinkKind, parent: u32, namespace: BorrowedFd<'_>) -> Messages {
        const MODE_OR_TAG: u16 = 1;
        const IPVLAN_L2: u16 = 0;
        Messages::one(NEW_LINK, CREATE | EXCLUSIVE, &link(0, 0), |attributes| {
            attributes.text(attribute::NAME, self.name);
            attributes.number(attribute::MTU, self.mtu);
            if kind.has_own_mac() {
                attributes.put(attribute::ADDRESS, &self.mac);
            }
            attributes.number(attribute::PARENT, parent);
            attributes.number(attribute::NAMESPACE, namespace.as_raw_fd() as u32);
            attributes.nest(attribute::INFO, |info| {
                info.text(attribute::INFO_KIND, kind.name());
                info.nest(attribute::INFO_DATA, |settings| match kind {
                    LinkKind::Macvlan(mode) => settings.number(MODE_OR_TAG, mode as u32),
                    LinkKind::Ipvlan => settings.put(MODE_OR_TAG, &IPVLAN_L2.to_ne_bytes()),
                    LinkKind::Vlan(tag) => settings.put(MODE_OR_TAG, &tag.to_ne_bytes()),
                });
            });
        })
    }

    /// A pair of interfaces, the other one in another namespace.
    pub(super) fn pair(&self, other: &NewLink<'_>, namespace: BorrowedFd<'_>) -> Messages {
        const PEER: u16 = 1;
        self.device(Kind::Veth, |settings| {
            settings.nest_after(PEER, &link(0, 0), |attributes| {
                other.put(attributes);
                attributes.number(attribute::NAMESPACE, namespace.as_raw_fd() as u32);
            });
        })
    }
}

/// A device without a hardware address or settings.
pub(super) fn bare_device(name: &str, kind: &str) -> Messages {
    Messages::one(NEW_LINK, CREATE | EXCLUSIVE, &link(0, 0), |attributes| {
        attributes.text(attribute::NAME, name);
        attributes.nest(attribute::INFO, |info| info.text(attribute::INFO_KIND, kind));
    })
}

/// Changes settings of a device.
pub(super) fn change_device(index: u32, kind: Kind, settings: impl FnOnce(&mut Attributes<'_>)) -> Messages {
    Messages::one(NEW_LINK, 0, &link(index, 0), |attributes| {
        attributes.nest(attribute::INFO, |info| {
            info.text(attribute::INFO_KIND, kind.name());
            info.nest(attribute::INFO_DATA, settings);
        });
    })
}

/// An interface with an invalid hardware address, which the kernel refuses.
pub(super) fn invalid_link(kind: &str) -> Messages {
    Messages::one(NEW_LINK, CREATE | EXCLUSIVE, &link(0, 0), |attributes| {
        attributes.put(attribute::ADDRESS, &[0]);
        attributes.nest(attribute::INFO, |info| info.text(attribute::INFO_KIND, kind));
    })
}

/// The fixed header of link messages.
pub(super) fn link(index: u32, flags: u32) -> [u8; 16] {
    let mut fixed = [0; 16];
    fixed[4..8].copy_from_slice(&index.to_ne_bytes());
    fixed[8..12].copy_from_slice(&flags.to_ne_bytes());
    // Which flags to change.
    fixed[12..].copy_from_slice(&flags.to_ne_bytes());
    fixed
}

pub(super) fn remove_link(index: u32) -> Messages {
    Messages::one(REMOVE_LINK, 0, &link(index, 0), |_| {})
}

/// Brings an interface up.
pub(super) fn bring_up(messages: &mut Messages, index: u32) {
    messages.add(SET_LINK, 0, &link(index, UP), |_| {});
}

/// Kernels before 6.2 rename only an interface that is down, which loses the routes through its gateway.
pub(super) fn rename(index: u32, name: &str) -> Messages {
    let mut down = link(index, UP);
    down[8..12].fill(0);
    let mut messages = Messages::one(SET_LINK, 0, &down, |_| {});
    messages.add(SET_LINK, 0, &link(index, UP), |attributes| {
        attributes.text(attribute::NAME, name);
    });
    messages
}

pub(super) fn set_mtu(index: u32, mtu: u32) -> Messages {
    Messages::one(SET_LINK, 0, &link(index, 0), |attributes| {
        attributes.number(attribute::MTU, mtu);
    })
}

/// Sets the alias of an interface.
pub(super) fn set_alias(messages: &mut Messages, index: u32, alias: &str) {
    messages.add(SET_LINK, 0, &link(index, 0), |attributes| {
        attributes.put(attribute::ALIAS, alias.as_bytes());
    });
}

/// Enables forwarding and `route_localnet` on an interface, independent of the defaults.
pub(super) fn set_forwarding(messages: &mut Messages, index: u32, check: SourceCheck) {
    const SETTINGS: u16 = 1;
    const FORWARDING: u16 = 1;
    const SOURCE_CHECK: u16 = 8;
    const ROUTE_LOCALNET: u16 = 26;
    messages.add(SET_LINK, 0, &link(index, 0), |attributes| {
        attributes.nest(attribute::FAMILIES, |families| {
            families.nest(libc::AF_INET as u16, |family| {
                family.nest(SETTINGS, |settings| {
                    settings.number(FORWARDING, 1);
                    settings.number(SOURCE_CHECK, check as u32);
                    settings.number(ROUTE_LOCALNET, 1);
                });
            });
        });
    });
}

/// Lets a tunnel device accept packets whose answers leave by another one, as they do while routes move. The loose source check is
/// strict on a device without an address (`__fib_validate_source` in the kernel), so the device gets the node's.
pub(super) fn allow_asymmetric_routing(messages: &mut Messages, device: u32, own: IpAddr) {
    set_forwarding(messages, device, SourceCheck::Loose);
    set_address(messages, device, own, true);
}

/// Adds an address to an interface. An address that does not leave the node has host scope, and is not used as a source for other
/// destinations.
pub(crate) fn set_address(messages: &mut Messages, device: u32, address: IpAddr, leaves_node: bool) {
    let scope = if leaves_node {
        libc::RT_SCOPE_UNIVERSE
    } else {
        libc::RT_SCOPE_HOST
    };
    change_address(messages, NEW_ADDRESS, CREATE | REPLACE, device, (address, scope));
}

pub(super) fn unset_address(messages: &mut Messages, device: u32, address: IpAddr) {
    change_address(messages, REMOVE_ADDRESS, 0, device, (address, 0));
}

/// Adds or renews an address with its subnet. The kernel removes it after these seconds, unless they are `u32::MAX`.
pub(super) fn set_subnet_address(messages: &mut Messages, device: u32, address: Address, seconds: u32) {
    let Address { ip, prefix } = address;
    let [a, b, c, d] = device.to_ne_bytes();
    let no_check = if ip.is_ipv6() { libc::IFA_F_NODAD as u8 } else { 0 };
    let fixed = [family(ip), prefix, no_check, libc::RT_SCOPE_UNIVERSE, a, b, c, d];
    messages.add(NEW_ADDRESS, CREATE | REPLACE, &fixed, |attributes| {
        attributes.put(libc::IFA_LOCAL, &bytes(ip));
        attributes.put(libc::IFA_ADDRESS, &bytes(ip));
        attributes.put(
            libc::IFA_CACHEINFO,
            &[seconds, seconds, 0, 0].map(u32::to_ne_bytes).concat(),
        );
        if ip.is_ipv4() && prefix < 31 {
            attributes.put(libc::IFA_BROADCAST, &bytes(Range::end_of(address.subnet())));
        }
    });
}

/// Removes an IPv4 address, whatever its prefix length.
pub(super) fn unset_subnet_address(device: u32, address: IpAddr) -> Messages {
    let [a, b, c, d] = device.to_ne_bytes();
    Messages::one(
        REMOVE_ADDRESS,
        0,
        &[family(address), 0, 0, 0, a, b, c, d],
        |attributes| {
            attributes.put(libc::IFA_LOCAL, &bytes(address));
        },
    )
}

fn change_address(
    messages: &mut Messages,
    kind: u16,
    flags: u16,
    device: u32,
    (address, scope): (IpAddr, u8),
) {
    const ADDRESS: u16 = 1;
    const LOCAL: u16 = 2;
    let [a, b, c, d] = device.to_ne_bytes();
    // An IPv6 address is not usable until the check for duplicates has ended.
    let no_check = if address.is_ipv6() {
        libc::IFA_F_NODAD as u8
    } else {
        0
    };
    let fixed = [family(address), host(address).prefix, no_check, scope, a, b, c, d];
    messages.add(kind, flags, &fixed, |attributes| {
        attributes.put(LOCAL, &bytes(address));
        attributes.put(ADDRESS, &bytes(address));
    });
}

/// Adds a permanent neighbour entry.
pub(super) fn set_neighbour(messages: &mut Messages, device: u32, address: IpAddr, mac: Mac) {
    messages.add(
        NEW_NEIGHBOUR,
        CREATE | REPLACE,
        &neighbour(family(address), device, 0),
        |attributes| {
            put_neighbour(attributes, address, mac);
        },
    );
}

pub(super) fn unset_neighbour(device: u32, address: IpAddr, mac: Mac) -> Messages {
    Messages::one(
        REMOVE_NEIGHBOUR,
        0,
        &neighbour(family(address), device, 0),
        |attributes| {
            put_neighbour(attributes, address, mac);
        },
    )
}

/// Adds a forwarding entry (FDB) to a VXLAN device.
pub(super) fn set_forwarding_entry(messages: &mut Messages, device: u32, mac: Mac, node: IpAddr) {
    messages.add(
        NEW_NEIGHBOUR,
        CREATE | REPLACE,
        &forwarding_entry(device),
        |attributes| {
            put_neighbour(attributes, node, mac);
        },
    );
}

pub(super) fn unset_forwarding_entry(device: u32, mac: Mac) -> Messages {
    Messages::one(REMOVE_NEIGHBOUR, 0, &forwarding_entry(device), |attributes| {
        attributes.put(libc::NDA_LLADDR, &mac);
    })
}

fn forwarding_entry(device: u32) -> [u8; 12] {
    neighbour(libc::AF_BRIDGE as u8, device, libc::NTF_SELF)
}

fn neighbour(family: u8, device: u32, flags: u8) -> [u8; 12] {
    let [a, b, c, d] = device.to_ne_bytes();
    let [e, f] = libc::NUD_PERMANENT.to_ne_bytes();
    [family, 0, 0, 0, a, b, c, d, e, f, flags, 0]
}

fn put_neighbour(attributes: &mut Attributes<'_>, address: IpAddr, mac: Mac) {
    attributes.put(libc::NDA_DST, &bytes(address));
    attributes.put(libc::NDA_LLADDR, &mac);
}
