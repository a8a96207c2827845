//! DHCP messages (RFC 2131) and their options (RFC 2132, and RFC 3442 for routes).

use std::{
    collections::BTreeMap,
    net::{IpAddr, Ipv4Addr},
    ops::Range,
    time::Duration,
};

use skep_net_plan::{
    Cidr,
    attachment::{Address, Addressing, StaticRoute},
    links::Mac,
};

/// The fields of the fixed part.
const ID: Range<usize> = 4..8;
const ELAPSED: Range<usize> = 8..10;
const FLAGS: usize = 10;
const OWN_ADDRESS: Range<usize> = 12..16;
const GIVEN_ADDRESS: Range<usize> = 16..20;
const MAC: Range<usize> = 28..34;
const FIXED_BYTES: usize = 236;

const COOKIE: [u8; 4] = [99, 130, 83, 99];
/// Relays of BOOTP drop shorter messages.
const MESSAGE_BYTES_MIN: usize = 300;
const ETHERNET: u8 = 1;
const FROM_CLIENT: u8 = 1;
const FROM_SERVER: u8 = 2;
const WANTS_BROADCAST: u8 = 0x80;
/// A shorter lease could end between two inspections of the interface.
const LEASE_SECONDS_MIN: u32 = 20;

mod option {
    pub(super) const PAD: u8 = 0;
    pub(super) const MASK: u8 = 1;
    pub(super) const ROUTER: u8 = 3;
    pub(super) const REQUESTED_ADDRESS: u8 = 50;
    pub(super) const LEASE_TIME: u8 = 51;
    pub(super) const TYPE: u8 = 53;
    pub(super) const SERVER: u8 = 54;
    pub(super) const PARAMETERS: u8 = 55;
    pub(super) const RENEWAL_TIME: u8 = 58;
    pub(super) const REBINDING_TIME: u8 = 59;
    pub(super) const CLIENT_ID: u8 = 61;
    pub(super) const ROUTES: u8 = 121;
    pub(super) const END: u8 = 255;
}

mod kind {
    pub(super) const DISCOVER: u8 = 1;
    pub(super) const OFFER: u8 = 2;
    pub(super) const REQUEST: u8 = 3;
    pub(super) const DECLINE: u8 = 4;
    pub(super) const ACK: u8 = 5;
    pub(super) const NAK: u8 = 6;
}

/// An address that a server offers or grants.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Lease {
    pub(crate) address: Ipv4Addr,
    pub(super) server: Ipv4Addr,
    pub(crate) addressing: Addressing,
    /// `u32::MAX` for no end.
    pub(crate) seconds: u32,
    /// T1 and T2 of RFC 2131.
    pub(crate) renew_after: Duration,
    pub(crate) rebind_after: Duration,
}

/// The fields that tie replies to requests.
pub(super) struct Transaction {
    pub(super) id: [u8; 4],
    /// The source of the frames: switches with DHCP snooping drop a message that states another one.
    pub(super) mac: Mac,
    /// The pod's own MAC address. An ipvlan interface or a VLAN has that of the node.
    pub(super) client_id: Mac,
}

#[derive(Clone, Copy)]
pub(super) enum Request<'a> {
    Discover,
    Select(&'a Lease),
    Renew(Ipv4Addr),
    Decline(&'a Lease),
}

#[derive(Debug, PartialEq, Eq)]
pub(super) enum Reply {
    Offer(Lease),
    Ack(Lease),
    /// From this server.
    Nak(Ipv4Addr),
}

struct Options(BTreeMap<u8, Vec<u8>>);

impl Request<'_> {
    pub(super) fn source(self) -> Ipv4Addr {
        match self {
            Self::Renew(address) => address,
            _ => Ipv4Addr::UNSPECIFIED,
        }
    }
}

impl Transaction {
    pub(super) fn encode(&self, request: Request<'_>, elapsed_seconds: u16) -> Vec<u8> {
        let mut message = vec![0; FIXED_BYTES];
        message[..3].copy_from_slice(&[FROM_CLIENT, ETHERNET, 6]);
        message[ID].copy_from_slice(&self.id);
        message[ELAPSED].copy_from_slice(&elapsed_seconds.to_be_bytes());
        // An ipvlan interface gets unicast only for an address that it has already.
        message[FLAGS] = WANTS_BROADCAST;
        message[OWN_ADDRESS].copy_from_slice(&request.source().octets());
        message[MAC].copy_from_slice(&self.mac);
        message.extend(COOKIE);
        let mut put = |code: u8, value: &[u8]| message.extend([code, value.len() as u8].iter().chain(value));
        let kind = match request {
            Request::Discover => kind::DISCOVER,
            Request::Select(_) | Request::Renew(_) => kind::REQUEST,
            Request::Decline(_) => kind::DECLINE,
        };
        put(option::TYPE, &[kind]);
        put(option::CLIENT_ID, &[&[ETHERNET][..], &self.client_id].concat());
        if let Request::Select(lease) | Request::Decline(lease) = request {
            put(option::REQUESTED_ADDRESS, &lease.address.octets());
            put(option::SERVER, &lease.server.octets());
        }
        if kind != kind::DECLINE {
            put(
                option::PARAMETERS,
                &[
                    option::MASK,
                    option::ROUTES,
                    option::ROUTER,
                    option::RENEWAL_TIME,
                    option::REBINDING_TIME,
                ],
            );
        }
        message.push(option::END);
        message.resize(MESSAGE_BYTES_MIN, option::PAD);
        message
    }

    /// `None` for a message that is invalid, or belongs to another transaction.
    pub(super) fn decode(&self, message: &[u8]) -> Option<Reply> {
        let (fixed, rest) = message.split_at_checked(FIXED_BYTES)?;
        if fixed[0] != FROM_SERVER || fixed[ID] != self.id || fixed[MAC] != self.mac {
            return None;
        }
        let options = Options::decode(rest.strip_prefix(&COOKIE)?)?;
        let address = Ipv4Addr::from(*fixed[GIVEN_ADDRESS].first_chunk::<4>()?);
        match *options.0.get(&option::TYPE)?.first()? {
            kind::OFFER => options.lease(address).map(Reply::Offer),
            kind::ACK => options.lease(address).map(Reply::Ack),
            kind::NAK => options.address(option::SERVER).map(Reply::Nak),
            _ => None,
        }
    }
}

impl Options {
    /// The values of a repeated option are concatenated (RFC 3396).
    fn decode(mut bytes: &[u8]) -> Option<Self> {
        let mut all: BTreeMap<u8, Vec<u8>> = BTreeMap::new();
        loop {
            bytes = match bytes {
                [] | [option::END, ..] => return Some(Self(all)),
                [option::PAD, rest @ ..] => rest,
                [code, length, rest @ ..] => {
                    let (value, rest) = rest.split_at_checked((*length).into())?;
                    all.entry(*code).or_default().extend(value);
                    rest
                }
                [_] => return None,
            };
        }
    }

    fn number(&self, code: u8) -> Option<u32> {
        self.0.get(&code)?.first_chunk().copied().map(u32::from_be_bytes)
    }

    fn address(&self, code: u8) -> Option<Ipv4Addr> {
        self.number(code).map(Ipv4Addr::from_bits)
    }

    fn lease(&self, address: Ipv4Addr) -> Option<Lease> {
        let prefix = self.number(option::MASK)?.leading_ones() as u8;
        let own = Some(Address {
            ip: address.into(),
            prefix,
        })
        .filter(|own| own.is_usable())?;
        let seconds = self.number(option::LEASE_TIME)?.max(LEASE_SECONDS_MIN);
        let renewal = self
            .number(option::RENEWAL_TIME)
            .unwrap_or(u32::MAX)
            .min(seconds / 2);
        let rebinding = self.number(option::REBINDING_TIME).unwrap_or(u32::MAX);
        let rebinding = rebinding.clamp(renewal, seconds - seconds / 8);
        let mut routes = self.routes().unwrap_or_default();
        // The kernel would refuse a router outside the subnet, and with it the whole lease.
        routes.retain(|route| {
            route
                .via
                .is_some_and(|via| via.is_unspecified() || own.subnet().contains(via))
        });
        let defaults = routes
            .extract_if(.., |route| route.to.prefix == 0)
            .filter_map(|route| route.via);
        let gateways = defaults
            .chain(self.address(option::ROUTER).map(IpAddr::V4))
            .collect();
        Some(Lease {
            address,
            server: self.address(option::SERVER)?,
            addressing: Addressing {
                addresses: vec![own],
                gateways,
                routes,
            },
            seconds,
            renew_after: Duration::from_secs(renewal.into()),
            rebind_after: Duration::from_secs(rebinding.into()),
        })
    }

    /// Each route is a prefix length, the significant bytes of the destination, and the router.
    fn routes(&self) -> Option<Vec<StaticRoute>> {
        let mut bytes = self.0.get(&option::ROUTES)?.as_slice();
        let mut routes = Vec::new();
        while let [prefix, rest @ ..] = bytes {
            let (significant, rest) = rest.split_at_checked(prefix.div_ceil(8).into())?;
            let (router, rest) = rest.split_first_chunk::<4>()?;
            let mut destination = [0_u8; 4];
            destination
                .get_mut(..significant.len())?
                .copy_from_slice(significant);
            routes.push(StaticRoute {
                to: Cidr::new(destination.into(), *prefix)?,
                via: Some((*router).into()),
            });
            bytes = rest;
        }
        Some(routes)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const OWN: Transaction = Transaction {
        id: [1, 2, 3, 4],
        mac: [2, 0, 0, 0, 0, 1],
        client_id: [2, 0, 0, 0, 0, 7],
    };

    fn ack() -> Vec<u8> {
        let mut message = OWN.encode(Request::Discover, 0)[..FIXED_BYTES + COOKIE.len()].to_vec();
        message[0] = FROM_SERVER;
        message[GIVEN_ADDRESS].copy_from_slice(&[192, 0, 2, 9]);
        message.extend([53, 1, 5, 0, 1, 4, 255, 255, 255, 0, 51, 4, 0, 0, 0, 120]);
        // A route that is split over two options, a default route, and a route whose router is out of reach.
        message.extend([
            121, 2, 12, 172, 121, 16, 16, 192, 0, 2, 2, 0, 192, 0, 2, 3, 8, 10, 198, 51, 100, 1,
        ]);
        message.extend([54, 4, 192, 0, 2, 1]);
        message
    }

    #[test]
    fn a_lease_has_the_routes_that_the_interface_can_use() {
        let Some(Reply::Ack(lease)) = OWN.decode(&ack()) else {
            panic!("no lease")
        };
        let route = StaticRoute {
            to: "172.16.0.0/12".parse().unwrap(),
            via: "192.0.2.2".parse().ok(),
        };
        assert_eq!(lease.addressing.routes, [route]);
        assert_eq!(lease.addressing.gateways, [IpAddr::from([192, 0, 2, 3])]);
        assert_eq!(lease.renew_after, Duration::from_secs(60));
        assert_eq!(lease.rebind_after, Duration::from_secs(105));
    }

    #[test]
    fn a_request_states_the_source_of_its_frame_and_names_the_pod_in_an_option() {
        let message = OWN.encode(Request::Discover, 0);
        let options = Options::decode(&message[FIXED_BYTES + COOKIE.len()..]).unwrap();
        assert_eq!(message[MAC], OWN.mac);
        assert_eq!(options.0[&option::CLIENT_ID], [ETHERNET, 2, 0, 0, 0, 0, 7]);
    }

    #[test]
    fn a_damaged_reply_gives_a_usable_lease_or_none() {
        for index in 0..ack().len() {
            assert_eq!(OWN.decode(&ack()[..index]), None);
            for byte in [0, 33, 127, 224, 255] {
                let mut message = ack();
                message[index] = byte;
                if let Some(Reply::Ack(lease)) = OWN.decode(&message) {
                    assert!(
                        !ID.contains(&index)
                            && lease.addressing.addresses[0].is_usable()
                            && lease.seconds > 0
                    );
                }
            }
        }
    }
}
