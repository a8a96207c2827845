//! Listening sockets.

use std::{io, net::SocketAddr, sync::Arc};

use rustix::net::sockopt;
use tokio::net::TcpSocket;
use tokio_util::sync::CancellationToken;

/// The backlog.
pub(super) const BACKLOG: u32 = 4096;

/// The TCP user timeout: closes connections of clients that are gone or do not read.
const STUCK_MILLIS: u32 = 60_000;

/// A listening socket.
#[derive(Clone, Debug)]
pub(crate) struct Listener {
    pub(crate) socket: Arc<std::net::TcpListener>,
    pub(crate) address: SocketAddr,
    pub(crate) role: Role,
    /// Has the threads accept what is queued, and drop their copies.
    pub(crate) closed: CancellationToken,
}

/// The use of a socket.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Role {
    /// Ingresses over HTTP.
    Http,
    /// Ingresses over HTTPS.
    Https,
    /// A port of a Gateway.
    Gateway,
}

/// The open sockets for Ingresses.
#[derive(Clone, Debug, Default)]
pub(crate) struct Listeners {
    pub(crate) http: Option<Listener>,
    pub(crate) https: Option<Listener>,
}

impl Listener {
    /// Listens on an address.
    ///
    /// # Errors
    /// Where the address is not free, or not this machine's.
    pub(crate) fn open(address: SocketAddr, role: Role) -> io::Result<Self> {
        let socket = if address.is_ipv4() {
            TcpSocket::new_v4()
        } else {
            TcpSocket::new_v6()
        }?;
        socket.set_reuseaddr(true)?;
        socket.bind(address)?;
        Self::listen(socket, role)
    }

    /// Listens on a port of all IPv6 addresses. A successor opens its own socket beside this one.
    ///
    /// # Errors
    /// If the port is not free.
    pub(crate) fn open_ipv6(address: SocketAddr, role: Role) -> io::Result<Self> {
        let socket = TcpSocket::new_v6()?;
        sockopt::set_ipv6_v6only(&socket, true)?;
        socket.set_reuseaddr(true)?;
        socket.set_reuseport(true)?;
        socket.bind(address)?;
        Self::listen(socket, role)
    }

    /// Listens on a bound socket.
    pub(super) fn listen(socket: TcpSocket, role: Role) -> io::Result<Self> {
        // Accepted connections have the options of the socket that they came by.
        sockopt::set_tcp_nodelay(&socket, true)?;
        sockopt::set_socket_keepalive(&socket, true)?;
        sockopt::set_tcp_user_timeout(&socket, STUCK_MILLIS)?;
        Self::new(socket.listen(BACKLOG)?.into_std()?, role)
    }

    /// Wraps a listening socket.
    ///
    /// # Errors
    /// Where it is none.
    pub(crate) fn new(socket: std::net::TcpListener, role: Role) -> io::Result<Self> {
        socket.set_nonblocking(true)?;
        Ok(Self {
            address: socket.local_addr()?,
            socket: Arc::new(socket),
            role,
            closed: CancellationToken::new(),
        })
    }
}

impl Listeners {
    pub(crate) fn iter(&self) -> impl Iterator<Item = &Listener> {
        self.http.iter().chain(&self.https)
    }

    pub(crate) fn add(&mut self, listener: Listener) {
        let slot = if listener.role == Role::Https {
            &mut self.https
        } else {
            &mut self.http
        };
        *slot = Some(listener);
    }
}

#[cfg(test)]
mod tests {
    use std::net::{Ipv4Addr, TcpStream};

    use super::*;

    #[tokio::test]
    async fn accepted_connections_inherit_the_options_of_their_listener() {
        let listener = Listener::open((Ipv4Addr::LOCALHOST, 0).into(), Role::Http).unwrap();
        listener.socket.set_nonblocking(false).unwrap();
        let _client = TcpStream::connect(listener.address).unwrap();
        let (accepted, _) = listener.socket.accept().unwrap();
        assert!(accepted.nodelay().unwrap() && sockopt::socket_keepalive(&accepted).unwrap());
        assert_eq!(sockopt::tcp_user_timeout(&accepted).unwrap(), STUCK_MILLIS);
    }
}
