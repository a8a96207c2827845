//! The routes of a pod with several interfaces.
//!
//! The main table chooses the interface for new connections. Each interface also has a table for the packets from its own addresses,
//! so that a reply leaves where the request arrived.

use std::net::{IpAddr, Ipv4Addr};

use nix::errno::Errno;
use skep_net_plan::{
    Cidr, IpFamily,
    attachment::{Address, Addressing},
};

use crate::{
    Error,
    error::OperationContext,
    links::{
        bytes, family, host,
        pods::default_route,
        routes::{Route, set_route_in},
    },
    netlink::{CREATE, EXCLUSIVE, Messages, Socket},
};

/// The table of `eth0`; those of second interfaces follow. A table's number is also the priority of its rules.
const POD_TABLE: u8 = 100;
/// The length of the IPv6 prefix that all pods and Services share.
const CLUSTER_PREFIX: u8 = 96;
/// The metric of routes that no configuration states, so that stated ones win.
const IMPLIED_METRIC: u32 = 100;
/// The pod network carries neither multicast nor broadcast.
const GROUPS: [(Ipv4Addr, u8); 2] = [(Ipv4Addr::new(224, 0, 0, 0), 4), (Ipv4Addr::BROADCAST, 32)];

/// The routes of one second interface.
pub(super) struct Routing {
    pub(super) device: u32,
    pub(super) position: u8,
    pub(super) is_default: bool,
}

/// The address that a rule tests. The number is both its attribute and the offset of its prefix length.
#[derive(Clone, Copy)]
enum End {
    Destination = 1,
    Source = 2,
}

impl Routing {
    pub(super) fn apply(&self, in_pod: &mut Socket, addressing: &Addressing) -> Result<(), Error> {
        let table = POD_TABLE + 1 + self.position;
        for address in &addressing.addresses {
            let gateway = addressing
                .gateways
                .iter()
                .copied()
                .find(|gateway| address.subnet().contains(*gateway));
            let stated = self.stated(addressing, *address, gateway);
            let everything = Cidr {
                address: IpFamily::of(address.ip).unspecified(),
                prefix: 0,
            };
            let own = [self.route(address.subnet(), None)]
                .into_iter()
                .chain(gateway.map(|_| self.route(everything, gateway)));
            for route in own.chain(stated.iter().copied()) {
                add_route(in_pod, table, &route)?;
            }
            for route in stated.into_iter().chain(self.implied(address.ip, gateway)) {
                add_route(in_pod, libc::RT_TABLE_MAIN, &route)?;
            }
            add_rule(in_pod, End::Source, host(address.ip), table)?;
        }
        Ok(())
    }

    /// The routes without a router come first: they may lead to the routers of the others.
    fn stated(&self, addressing: &Addressing, own: Address, gateway: Option<IpAddr>) -> Vec<Route> {
        let routes = addressing
            .routes
            .iter()
            .filter(|route| route.to.address.is_ipv4() == own.ip.is_ipv4() && route.to != own.subnet());
        let mut routes = Vec::from_iter(routes.map(|route| {
            let via = route
                .via
                .or(gateway)
                .filter(|via| !via.is_unspecified() && !route.to.address.is_multicast());
            self.route(route.to, via)
        }));
        routes.sort_by_key(|route| route.via.is_some());
        routes
    }

    /// Two halves of the address space take precedence over the default route of `eth0`, which the agent keeps in place.
    fn implied(&self, own: IpAddr, gateway: Option<IpAddr>) -> Vec<Route> {
        let mut routes = Vec::new();
        if own.is_ipv4() {
            routes.extend(GROUPS.map(|(address, prefix)| {
                self.route(
                    Cidr {
                        address: address.into(),
                        prefix,
                    },
                    None,
                )
            }));
        }
        if self.is_default && gateway.is_some() {
            let upper: IpAddr = if own.is_ipv4() {
                [128, 0, 0, 0].into()
            } else {
                [0x8000, 0, 0, 0, 0, 0, 0, 0].into()
            };
            routes.extend(
                [IpFamily::of(own).unspecified(), upper]
                    .map(|address| self.route(Cidr { address, prefix: 1 }, gateway)),
            );
        }
        routes.iter_mut().for_each(|route| route.metric += IMPLIED_METRIC);
        routes
    }

    fn route(&self, to: Cidr, via: Option<IpAddr>) -> Route {
        Route {
            to,
            via,
            device: Some(self.device),
            on_link: false,
            source: None,
            metric: u32::from(self.position) + 1,
            is_fallback: false,
        }
    }
}

pub(super) fn keep_pod_network(
    in_pod: &mut Socket,
    eth0: u32,
    own: IpAddr,
    cluster: &[Cidr],
) -> Result<(), Error> {
    add_route(in_pod, POD_TABLE, &default_route(own, eth0))?;
    add_rule(in_pod, End::Source, host(own), POD_TABLE)?;
    let blocks = cluster
        .iter()
        .copied()
        .filter(|block| block.address.is_ipv4() == own.is_ipv4());
    blocks
        .chain(Cidr::new(own, CLUSTER_PREFIX))
        .try_for_each(|block| add_rule(in_pod, End::Destination, block, POD_TABLE))
}

fn add_route(in_pod: &mut Socket, table: u8, route: &Route) -> Result<(), Error> {
    let mut messages = Messages::default();
    set_route_in(&mut messages, table, route);
    in_pod
        .execute(messages)
        .doing(format_args!("add the route to {}", route.to))
}

fn add_rule(in_pod: &mut Socket, end: End, block: Cidr, table: u8) -> Result<(), Error> {
    const NEW_RULE: u16 = 32;
    const PRIORITY: u16 = 6;
    const TO_TABLE: u8 = 1;
    let mut fixed = [family(block.address), 0, 0, 0, table, 0, 0, TO_TABLE, 0, 0, 0, 0];
    fixed[end as usize] = block.prefix;
    let rule = Messages::one(NEW_RULE, CREATE | EXCLUSIVE, &fixed, |attributes| {
        attributes.put(end as u16, &bytes(block.address));
        attributes.number(PRIORITY, table.into());
    });
    match in_pod.execute(rule) {
        Err(error) if error.errno == Errno::EEXIST => Ok(()),
        added => added.doing(format_args!("add the routing rule for {block}")),
    }
}
