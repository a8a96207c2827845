//! Connection tracking (conntrack). NAT and policies are evaluated for the first packet of a connection only, so stale entries
//! have to be removed.

use std::{net::SocketAddr, sync::Mutex};

use nix::sys::socket::SockProtocol;
use skep_sys::Locked;

use crate::{
    Error, Stale,
    error::OperationContext,
    links::{self, ignore_not_found},
    netlink::{DUMP, Messages, NetlinkError, Socket, filter_header, filter_kind, find},
};

const CONNECTIONS: u8 = 1;
const GET: u16 = filter_kind(CONNECTIONS, 1);
const REMOVE: u16 = filter_kind(CONNECTIONS, 2);

const ORIGINAL: u16 = 1;
const REPLY: u16 = 2;
const ID: u16 = 12;

/// The parts of a tuple.
const ADDRESSES: u16 = 1;
const PROTOCOL: u16 = 2;

const TCP: u8 = 6;
const UDP: u8 = 17;
/// Connections removed with one call.
const BATCH: usize = 100;

/// Looks up single connections of the network namespace in which it was opened.
pub struct Conntrack(Mutex<Socket>);

/// The ends of a connection after NAT.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Translated {
    /// The source that the server sees.
    pub client: SocketAddr,
    /// For a connection to a Service, the endpoint.
    pub server: SocketAddr,
}

impl Conntrack {
    /// Opens a netlink socket.
    pub fn open() -> Result<Self, Error> {
        open().map(Mutex::new).map(Self)
    }

    /// Finds a TCP connection by its ends before NAT: one lookup in a hash table.
    pub fn translated(&self, client: SocketAddr, server: SocketAddr) -> Result<Translated, Error> {
        let family = links::family(client.ip());
        let source = if client.is_ipv4() { 1 } else { 3 };
        let query = || {
            Messages::one(GET, 0, &filter_header(family.into(), 0), |attributes| {
                attributes.nest(ORIGINAL, |tuple| {
                    tuple.nest(ADDRESSES, |addresses| {
                        addresses.put(source, &links::bytes(client.ip()));
                        addresses.put(source + 1, &links::bytes(server.ip()));
                    });
                    tuple.nest(PROTOCOL, |protocol| {
                        protocol.put(1, &[TCP]);
                        protocol.put(2, &client.port().to_be_bytes());
                        protocol.put(3, &server.port().to_be_bytes());
                    });
                });
            })
        };
        let mut socket = self.0.locked();
        let replies = socket.request(query, |body| ends(find(body.get(4..)?, REPLY)?));
        let reply = replies.doing("look up a connection")?.pop();
        let (_, server, client) = reply.ok_or_else(|| Error::Gone(format!("the connection to {server}")))?;
        Ok(Translated { client, server })
    }
}

/// Removes stale entries, and returns their number.
pub(crate) fn forget(stale: &[Stale]) -> Result<u64, Error> {
    let mut socket = open()?;
    let query = || Messages::one(GET, DUMP, &filter_header(libc::AF_UNSPEC, 0), |_| {});
    let read = |body: &[u8]| {
        Connection::parse(body)
            .filter(|found| stale.iter().any(|stale| found.is_stale(stale)))
            .map(|found| found.name)
    };
    let found = socket.request(query, read).doing("list connections")?;
    for batch in found.chunks(BATCH) {
        let mut messages = Messages::default();
        for (family, original, id) in batch {
            messages.add(REMOVE, 0, &filter_header((*family).into(), 0), |attributes| {
                attributes.nest_after(ORIGINAL, original, |_| {});
                attributes.put(ID, id);
            });
        }
        ignore_not_found(socket.execute(messages)).doing("end connections")?;
    }
    Ok(found.len() as u64)
}

/// Loads the kernel module for connection tracking, which provides its sysctls.
pub(crate) fn load() -> Result<(), Error> {
    const GET_STATISTICS: u16 = filter_kind(CONNECTIONS, 5);
    let query = || Messages::one(GET_STATISTICS, 0, &filter_header(0, 0), |_| {});
    let answer = open()
        .ok()
        .and_then(|mut socket| socket.request(query, |_| Some(())).ok());
    answer.map(drop).ok_or(Error::Missing {
        feature: "connection tracking over netlink (CONFIG_NF_CT_NETLINK)",
        without: "the network of pods",
    })
}

fn open() -> Result<Socket, Error> {
    let opened: Result<Socket, NetlinkError> = Socket::open(SockProtocol::NetlinkNetFilter);
    opened.doing("open a netlink socket")
}

struct Connection {
    protocol: u8,
    client: SocketAddr,
    /// The destination before NAT.
    original_destination: SocketAddr,
    /// The destination after NAT.
    server: SocketAddr,
    /// The kernel's key for the entry: its family, the original tuple and its id.
    name: (u8, Vec<u8>, Vec<u8>),
}

impl Connection {
    fn parse(body: &[u8]) -> Option<Self> {
        let attributes = body.get(4..)?;
        let original = find(attributes, ORIGINAL)?;
        let (protocol, client, original_destination) = ends(original)?;
        let (_, server, _) = ends(find(attributes, REPLY)?)?;
        let name = (body[0], original.to_vec(), find(attributes, ID)?.to_vec());
        Some(Self {
            protocol,
            client,
            original_destination,
            server,
            name,
        })
    }

    fn is_stale(&self, stale: &Stale) -> bool {
        match stale {
            Stale::Udp(is_stale) => {
                self.protocol == UDP
                    && self.original_destination != self.server
                    && is_stale(self.original_destination, self.server)
            }
            Stale::Refused(is_stale) => is_stale(self.client, self.server, self.protocol),
        }
    }
}

/// Protocol, source and destination of the packets in one direction. Protocols without ports have port 0.
fn ends(direction: &[u8]) -> Option<(u8, SocketAddr, SocketAddr)> {
    let addresses = find(direction, ADDRESSES)?;
    let protocol = find(direction, PROTOCOL)?;
    let end = |address: u16, port: u16| {
        // The attributes for IPv6 follow the two for IPv4.
        let address = links::address(find(addresses, address).or_else(|| find(addresses, address + 2))?)?;
        let port = find(protocol, port)
            .and_then(<[u8]>::first_chunk)
            .map_or(0, |port| u16::from_be_bytes(*port));
        Some(SocketAddr::new(address, port))
    };
    Some((*find(protocol, 1)?.first()?, end(1, 2)?, end(2, 3)?))
}
