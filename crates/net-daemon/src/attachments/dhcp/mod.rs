//! A DHCP client (RFC 2131). It broadcasts renewals too, so it needs no state but the interface's address.

mod message;

use std::{net::Ipv4Addr, time::Duration};

use skep_net_kernel::DhcpSocket;
use skep_net_plan::links::Mac;
use tokio::time::timeout;

pub(super) use self::message::Lease;
use self::message::{Reply, Request, Transaction};
use super::error::Error;

/// The wait after each transmission, in seconds. Servers probe a new address for up to 3 s before they offer it.
const TIMEOUTS: [u16; 3] = [2, 4, 6];

/// The client for one transaction.
pub(super) struct Client {
    socket: DhcpSocket,
    transaction: Transaction,
}

impl Client {
    pub(super) fn new(socket: DhcpSocket, mac: Mac) -> Self {
        Self {
            socket,
            transaction: Transaction {
                id: rand::random(),
                mac,
            },
        }
    }

    /// Takes the first offer.
    pub(super) async fn acquire(&self) -> Result<Lease, Error> {
        let offer = self.exchange(Request::Discover).await?;
        self.exchange(Request::Select(&offer)).await
    }

    pub(super) async fn renew(&self, address: Ipv4Addr) -> Result<Lease, Error> {
        self.exchange(Request::Renew(address)).await
    }

    /// Tells the server that another device has the address.
    pub(super) async fn decline(&self, lease: &Lease) -> Result<(), Error> {
        self.send(Request::Decline(lease), 0).await
    }

    async fn exchange(&self, request: Request<'_>) -> Result<Lease, Error> {
        let mut elapsed = 0;
        for seconds in TIMEOUTS {
            self.send(request, elapsed).await?;
            if let Ok(answer) = timeout(Duration::from_secs(seconds.into()), self.answer(request)).await {
                return answer;
            }
            elapsed += seconds;
        }
        Err(Error::NoServer)
    }

    async fn send(&self, request: Request<'_>, elapsed: u16) -> Result<(), Error> {
        Ok(self
            .socket
            .send(request.source(), &self.transaction.encode(request, elapsed))
            .await?)
    }

    async fn answer(&self, request: Request<'_>) -> Result<Lease, Error> {
        loop {
            match (request, self.transaction.decode(&self.socket.receive().await?)) {
                (Request::Discover, Some(Reply::Offer(lease))) => return Ok(lease),
                (Request::Select(offer), Some(Reply::Ack(lease))) if lease.address == offer.address => {
                    return Ok(lease);
                }
                (Request::Select(offer), Some(Reply::Nak(server))) if server == offer.server => {
                    return Err(Error::Refused(offer.address.into()));
                }
                (Request::Renew(address), Some(Reply::Ack(lease))) if lease.address == address => {
                    return Ok(lease);
                }
                (Request::Renew(address), Some(Reply::Nak(_))) => return Err(Error::Refused(address.into())),
                _ => {}
            }
        }
    }
}
