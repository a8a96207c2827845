//! The client of a connection.

use std::{
    net::IpAddr,
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicUsize, Ordering::Relaxed},
    },
    time::Duration,
};

use http::HeaderValue;
use tokio::time::sleep;

use super::Session;
use crate::{
    header::value_of,
    routes::gateway::{Identity, SocketId},
};

/// The client's address, port and protocol, and its requests.
#[derive(Debug)]
pub(crate) struct Client {
    pub(crate) address: IpAddr,
    /// The address as the value of a header.
    pub(crate) name: HeaderValue,
    /// The port that it has connected to.
    pub(crate) port: u16,
    pub(crate) is_https: bool,
    /// Set after the handshake.
    pub(crate) tls: Option<Session>,
    /// The socket, if it is a Gateway's.
    pub(crate) gateway: Option<SocketId>,
    /// The listener of the Gateway that has made the handshake.
    pub(crate) listener: Option<Arc<Identity>>,
    /// Requests in progress.
    running: AtomicUsize,
    /// The total number of requests.
    requests: AtomicUsize,
    /// For HTTP/1: true if no request is in progress, and all before have been read to their end.
    is_between_requests: AtomicBool,
}

impl Client {
    pub(crate) fn new(address: IpAddr, port: u16, is_https: bool) -> Self {
        // Where a socket serves both, IPv4 clients have IPv6 addresses.
        let address = address.to_canonical();
        Self {
            address,
            name: value_of(address),
            port,
            is_https,
            tls: None,
            gateway: None,
            listener: None,
            running: AtomicUsize::new(0),
            requests: AtomicUsize::new(0),
            is_between_requests: AtomicBool::new(true),
        }
    }

    /// Begins a request.
    pub(crate) fn begin(&self) {
        self.is_between_requests.store(false, Relaxed);
        self.running.fetch_add(1, Relaxed);
        self.requests.fetch_add(1, Relaxed);
    }

    /// Ends a request; `next_follows` unless a part of its body, or another protocol, comes next on the connection.
    pub(crate) fn end(&self, next_follows: bool) {
        let is_last = self.running.fetch_sub(1, Relaxed) == 1;
        self.is_between_requests.store(is_last && next_follows, Relaxed);
    }

    /// True if the bytes that were just read may begin a request; those of the next read do not.
    pub(super) fn take_request_boundary(&self) -> bool {
        self.is_between_requests.swap(false, Relaxed)
    }

    /// Resolves after an idle period.
    pub(super) async fn quiet(&self, limit: Duration) {
        loop {
            let before = self.requests.load(Relaxed);
            sleep(limit).await;
            if self.running.load(Relaxed) == 0 && self.requests.load(Relaxed) == before {
                return;
            }
        }
    }
}
