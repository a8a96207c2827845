//! Requests and replies of address resolution, for both IP families.

use std::net::IpAddr;

use skep_net_plan::links::Mac;

/// The ARP operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Operation {
    /// Requests the hardware address of `to`.
    Request,
    /// States the hardware address of `from`.
    Reply,
}

/// An ARP packet, or its counterpart for IPv6.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Packet {
    /// Request or reply.
    pub operation: Operation,
    /// The sender's hardware address.
    pub sender: Mac,
    /// The address that the sender claims.
    pub from: IpAddr,
    /// The target's hardware address; zero in requests.
    pub receiver: Mac,
    /// The target address: the one to resolve, or the receiver's.
    pub to: IpAddr,
}

impl Packet {
    /// A request for the hardware address of `to`.
    pub fn request(sender: Mac, from: IpAddr, to: IpAddr) -> Self {
        Self {
            operation: Operation::Request,
            sender,
            from,
            receiver: [0; 6],
            to,
        }
    }

    /// Broadcasts the owner of an address. Some machines heed only requests of this kind, others only replies. Linux heeds a
    /// reply if it names the sender as the receiver. IPv6 has the reply only.
    pub fn gratuitous(sender: Mac, address: IpAddr) -> impl Iterator<Item = Self> {
        let request = Self::request(sender, address, address);
        let reply = Self {
            operation: Operation::Reply,
            receiver: sender,
            ..request
        };
        address.is_ipv4().then_some(request).into_iter().chain([reply])
    }

    /// The answer to this request, of the machine that has the address.
    pub fn answer(&self, sender: Mac) -> Self {
        Self {
            operation: Operation::Reply,
            sender,
            from: self.to,
            receiver: self.sender,
            to: self.from,
        }
    }
}
