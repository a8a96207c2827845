//! Requests and replies of address resolution, for both IP families.

use std::net::IpAddr;

use skep_net_plan::links::Mac;

/// What a packet does.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Operation {
    /// Asks for the hardware address of `to`.
    Request,
    /// Tells the hardware address of `from`.
    Reply,
}

/// An ARP packet, or its counterpart for IPv6.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Packet {
    /// What it does.
    pub operation: Operation,
    /// Who sends it.
    pub sender: Mac,
    /// The address that the sender says it has.
    pub from: IpAddr,
    /// For whom it is; zero in requests.
    pub receiver: Mac,
    /// The address that is asked for, or that the receiver has.
    pub to: IpAddr,
}

impl Packet {
    /// Asks who has an address.
    pub fn request(sender: Mac, from: IpAddr, to: IpAddr) -> Self {
        Self {
            operation: Operation::Request,
            sender,
            from,
            receiver: [0; 6],
            to,
        }
    }

    /// Tells everybody who has an address. Some machines heed only requests of this kind, others only replies. Linux heeds a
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
