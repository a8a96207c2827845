//! Routes.

use std::net::IpAddr;

use skep_net_plan::Cidr;

use super::{address, bytes, family, ignore_not_found};
use crate::netlink::{CREATE, DUMP, Messages, NetlinkError, REPLACE, Socket, find, u32_of};

const NEW_ROUTE: u16 = 24;
const REMOVE_ROUTE: u16 = 25;
const GET_ROUTE: u16 = 26;

/// The protocol number that marks our routes, as shown by `ip route`.
const PROTOCOL: u8 = 73;
const ON_LINK: u32 = 4;

/// A route.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Route {
    pub(crate) to: Cidr,
    /// The next hop.
    pub(crate) via: Option<IpAddr>,
    /// The output interface; `None` for an unreachable route.
    pub(crate) device: Option<u32>,
    /// The flag `onlink`: the next hop is reachable on the interface, whatever its addresses are.
    pub(crate) on_link: bool,
    /// The preferred source address.
    pub(crate) source: Option<IpAddr>,
    /// The metric, which also identifies the owner.
    pub(crate) metric: u32,
    /// In the default table, which the kernel consults if no route of the main table matches.
    pub(crate) is_fallback: bool,
}

impl Route {
    /// Parses a route message; `None` for routes of other programs.
    pub(crate) fn parse(body: &[u8]) -> Option<Self> {
        let (fixed, attributes) = body.split_at_checked(12)?;
        if fixed[5] != PROTOCOL {
            return None;
        }
        Some(Self {
            to: Cidr {
                address: address(find(attributes, libc::RTA_DST)?)?,
                prefix: fixed[1],
            },
            via: find(attributes, libc::RTA_GATEWAY).and_then(address),
            device: find(attributes, libc::RTA_OIF).and_then(u32_of),
            on_link: u32_of(&fixed[8..])? & ON_LINK != 0,
            source: find(attributes, libc::RTA_PREFSRC).and_then(address),
            metric: find(attributes, libc::RTA_PRIORITY)
                .and_then(u32_of)
                .unwrap_or_default(),
            is_fallback: fixed[4] == libc::RT_TABLE_DEFAULT,
        })
    }

    fn table(&self) -> u8 {
        if self.is_fallback {
            libc::RT_TABLE_DEFAULT
        } else {
            libc::RT_TABLE_MAIN
        }
    }
}

pub(crate) fn set_route(messages: &mut Messages, route: &Route) {
    set_route_in(messages, route.table(), route);
}

/// As [`set_route`], in a table that a routing rule selects.
pub(super) fn set_route_in(messages: &mut Messages, table: u8, route: &Route) {
    change(messages, NEW_ROUTE, CREATE | REPLACE, table, route);
}

/// Delivers packets for an address to local sockets. No interface lists it, so programs do not take it for their own.
pub(super) fn set_local_route(messages: &mut Messages, address: IpAddr) {
    let mut fixed = [0; 12];
    fixed[0] = family(address);
    fixed[1] = super::host(address).prefix;
    fixed[4..8].copy_from_slice(&[
        libc::RT_TABLE_LOCAL,
        PROTOCOL,
        libc::RT_SCOPE_HOST,
        libc::RTN_LOCAL,
    ]);
    messages.add(NEW_ROUTE, CREATE | REPLACE, &fixed, |attributes| {
        attributes.put(libc::RTA_DST, &bytes(address));
        attributes.number(libc::RTA_OIF, super::LOOPBACK);
    });
}

pub(crate) fn unset_route(socket: &mut Socket, route: &Route) -> Result<(), NetlinkError> {
    let mut messages = Messages::default();
    change(&mut messages, REMOVE_ROUTE, 0, route.table(), route);
    ignore_not_found(socket.execute(messages))
}

/// The routes of all owners.
pub(crate) fn all(socket: &mut Socket) -> Result<Vec<Route>, NetlinkError> {
    socket.request(|| Messages::one(GET_ROUTE, DUMP, &[0; 12], |_| {}), Route::parse)
}

/// The routes of one owner.
pub(crate) fn with_metric(socket: &mut Socket, metric: u32) -> Result<Vec<Route>, NetlinkError> {
    let mut routes = all(socket)?;
    routes.retain(|route| route.metric == metric);
    Ok(routes)
}

/// The output interface of the best default route, IPv4 first.
pub(super) fn default_device(socket: &mut Socket) -> Result<Option<u32>, NetlinkError> {
    let read = |body: &[u8]| {
        let (fixed, attributes) = body.split_at_checked(12)?;
        let is_default = fixed[1] == 0 && fixed[4] == libc::RT_TABLE_MAIN && fixed[7] == libc::RTN_UNICAST;
        find(attributes, libc::RTA_OIF)
            .and_then(u32_of)
            .filter(|_| is_default)
    };
    let devices = socket.request(|| Messages::one(GET_ROUTE, DUMP, &[0; 12], |_| {}), read)?;
    Ok(devices.first().copied())
}

/// The output interface for an address.
pub(crate) fn device_to(socket: &mut Socket, to: IpAddr) -> Result<Option<u32>, NetlinkError> {
    let mut fixed = [0; 12];
    fixed[0] = family(to);
    fixed[1] = super::host(to).prefix;
    let query = || {
        Messages::one(GET_ROUTE, 0, &fixed, |attributes| {
            attributes.put(libc::RTA_DST, &bytes(to));
        })
    };
    let read = |body: &[u8]| find(body.get(12..)?, libc::RTA_OIF).and_then(u32_of);
    Ok(socket.request(query, read)?.pop())
}

fn change(messages: &mut Messages, kind: u16, flags: u16, table: u8, route: &Route) {
    let (scope, kind_of_route) = match (route.device, route.via) {
        (None, _) => (libc::RT_SCOPE_UNIVERSE, libc::RTN_UNREACHABLE),
        (_, None) => (libc::RT_SCOPE_LINK, libc::RTN_UNICAST),
        _ => (libc::RT_SCOPE_UNIVERSE, libc::RTN_UNICAST),
    };

    let mut fixed = [0; 12];
    fixed[0] = family(route.to.address);
    fixed[1] = route.to.prefix;
    fixed[4..8].copy_from_slice(&[table, PROTOCOL, scope, kind_of_route]);
    fixed[8..].copy_from_slice(&(if route.on_link { ON_LINK } else { 0 }).to_ne_bytes());
    messages.add(kind, flags, &fixed, |attributes| {
        attributes.put(libc::RTA_DST, &bytes(route.to.address));
        attributes.number(libc::RTA_PRIORITY, route.metric);
        if let Some(device) = route.device {
            attributes.number(libc::RTA_OIF, device);
        }
        if let Some(via) = route.via {
            attributes.put(libc::RTA_GATEWAY, &bytes(via));
        }
        if let Some(source) = route.source {
            attributes.put(libc::RTA_PREFSRC, &bytes(source));
        }
    });
}
