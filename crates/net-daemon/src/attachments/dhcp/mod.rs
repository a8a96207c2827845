//! A DHCP client (RFC 2131).

mod message;
mod renewal;

use std::{net::Ipv4Addr, time::Duration};

use skep_net_kernel::DhcpSocket;
use skep_net_plan::links::Mac;
use tokio::time::timeout;

use self::message::{Reply, Request, Transaction};
pub(super) use self::{message::Lease, renewal::Renewal};
use super::error::Error;

/// The wait after each transmission, in seconds. Servers probe a new address for up to 3 s before they offer it.
const TIMEOUTS: [u16; 3] = [2, 4, 6];

/// A server's identifier, and the MAC address from which its reply came: its own, or a relay's.
pub(super) type Server = (Ipv4Addr, Mac);

/// The client for one transaction.
pub(super) struct Client {
    socket: DhcpSocket,
    transaction: Transaction,
}

/// The meaning of a reply for a request.
#[derive(Debug, PartialEq, Eq)]
enum Verdict {
    Granted(Lease),
    Refused(Ipv4Addr),
    /// By a server that may not be the leasing one. It counts only if no server grants the request.
    Doubted(Ipv4Addr),
    Unrelated,
}

impl Client {
    pub(super) fn new(socket: DhcpSocket, client_id: Mac) -> Self {
        Self {
            transaction: Transaction {
                id: rand::random(),
                mac: socket.mac(),
                client_id,
            },
            socket,
        }
    }

    /// Takes the first offer.
    pub(super) async fn acquire(&self) -> Result<(Lease, Server), Error> {
        let (offer, _) = self.exchange(Request::Discover, None).await?;
        self.exchange(Request::Select(&offer), None).await
    }

    /// Asks one server, or with `None` all.
    pub(super) async fn renew(
        &self,
        address: Ipv4Addr,
        server: Option<Server>,
    ) -> Result<(Lease, Server), Error> {
        self.exchange(Request::Renew(address), server).await
    }

    /// Tells the server that another device has the address.
    pub(super) async fn decline(&self, lease: &Lease) -> Result<(), Error> {
        self.send(Request::Decline(lease), None, 0).await
    }

    async fn exchange(&self, request: Request<'_>, to: Option<Server>) -> Result<(Lease, Server), Error> {
        let mut elapsed = 0;
        let mut failure = Error::NoServer;
        for seconds in TIMEOUTS {
            self.send(request, to, elapsed).await?;
            let answer = self.answer(request, to, &mut failure);
            if let Ok(answer) = timeout(Duration::from_secs(seconds.into()), answer).await {
                return answer;
            }
            elapsed += seconds;
        }
        Err(failure)
    }

    async fn send(&self, request: Request<'_>, to: Option<Server>, elapsed: u16) -> Result<(), Error> {
        let message = self.transaction.encode(request, elapsed);
        Ok(self.socket.send(request.source(), to, &message).await?)
    }

    /// `failure` becomes the error for the case that no answer comes.
    async fn answer(
        &self,
        request: Request<'_>,
        to: Option<Server>,
        failure: &mut Error,
    ) -> Result<(Lease, Server), Error> {
        loop {
            let (message, source) = self.socket.receive().await?;
            let Some(reply) = self.transaction.decode(&message) else {
                continue;
            };
            match judge(request, to.map(|(server, _)| server), reply) {
                Verdict::Granted(lease) => {
                    let server = (lease.server, source);
                    return Ok((lease, server));
                }
                Verdict::Refused(address) => return Err(Error::Refused(address.into())),
                Verdict::Doubted(address) => *failure = Error::Refused(address.into()),
                Verdict::Unrelated => {}
            }
        }
    }
}

/// An authoritative server refuses a broadcast renewal of any address outside its own range.
fn judge(request: Request<'_>, asked: Option<Ipv4Addr>, reply: Reply) -> Verdict {
    match (request, reply) {
        (Request::Discover, Reply::Offer(lease)) => Verdict::Granted(lease),
        (Request::Select(offer), Reply::Ack(lease)) if lease.address == offer.address => {
            Verdict::Granted(lease)
        }
        (Request::Select(offer), Reply::Nak(server)) if server == offer.server => {
            Verdict::Refused(offer.address)
        }
        (Request::Renew(address), Reply::Ack(lease)) if lease.address == address => Verdict::Granted(lease),
        (Request::Renew(address), Reply::Nak(server)) if asked == Some(server) => Verdict::Refused(address),
        (Request::Renew(address), Reply::Nak(_)) => Verdict::Doubted(address),
        _ => Verdict::Unrelated,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_leasing_server_ends_a_renewal_with_its_refusal() {
        let [address, leasing, other] = [100, 1, 2].map(|last| Ipv4Addr::new(192, 0, 2, last));
        for (asked, from, expected) in [
            (Some(leasing), leasing, Verdict::Refused(address)),
            (Some(leasing), other, Verdict::Doubted(address)),
            (None, other, Verdict::Doubted(address)),
        ] {
            assert_eq!(judge(Request::Renew(address), asked, Reply::Nak(from)), expected);
        }
    }
}
