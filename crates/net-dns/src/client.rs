//! A DNS client for one name server at a time, without a cache: queries, and dynamic updates of TXT records (RFC 2136).

use std::{
    io,
    net::{IpAddr, SocketAddr},
    time::Duration,
};

use tokio::time::timeout;

pub use crate::wire::message::{Data, Message, Record, RecordType, Response, TxtChange, encode_name};
use crate::{
    upstream::{over_tcp, over_udp},
    wire::is_truncated,
};

/// For each attempt.
const TIMEOUT: Duration = Duration::from_secs(3);

const ATTEMPTS: usize = 2;

/// The port of name servers.
pub const PORT: u16 = 53;

/// A name server, and how it is reached.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NameServer {
    /// IP address and port.
    pub address: SocketAddr,
    /// False for UDP, with TCP only after a truncated response.
    pub is_tcp: bool,
}

impl NameServer {
    /// The one at this address, over UDP.
    pub fn new(ip: IpAddr, port: u16) -> Self {
        Self {
            address: (ip, port).into(),
            is_tcp: false,
        }
    }

    /// Sends a message, once more after a timeout, and returns the response whatever its code.
    ///
    /// # Errors
    /// If there is no response, or a malformed one.
    pub async fn exchange(self, message: &Message) -> io::Result<Response> {
        for _ in 0..ATTEMPTS {
            if let Ok(bytes) = timeout(TIMEOUT, self.attempt(message.bytes())).await {
                return Response::parse(&bytes?).ok_or_else(|| io::Error::other("its response is malformed"));
            }
        }
        Err(io::ErrorKind::TimedOut.into())
    }

    async fn attempt(self, message: &[u8]) -> io::Result<Vec<u8>> {
        if !self.is_tcp {
            let response = over_udp(self.address, message, None).await?;
            if !is_truncated(&response) {
                return Ok(response);
            }
        }
        over_tcp(self.address, message, None).await
    }
}
