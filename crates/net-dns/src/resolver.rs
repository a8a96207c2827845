//! The public interface: one resolver for each node, one `Serving` for each client.

use std::{
    io,
    net::{IpAddr, SocketAddr},
    sync::Arc,
};

use tokio::{
    net::{TcpListener, UdpSocket},
    sync::Semaphore,
};
use tokio_util::{sync::CancellationToken, task::AbortOnDropHandle};

use crate::{
    BindTarget, Client, Cluster, DomainServers, check,
    responder::{Responder, SharedState},
    sockets::Sockets,
    tcp, udp,
    upstream::{Forwarder, MachineServers},
};

const DNS_PORT: u16 = 53;

/// Concurrently forwarded queries of one client.
const FORWARDED_MAX: usize = 128;

/// The DNS resolver of a node's pods. Clones share their state.
#[derive(Clone)]
pub struct Resolver {
    shared: Arc<SharedState>,
    address: SocketAddr,
}

/// Settings of the resolver.
pub struct Settings {
    /// The address to listen on, with port 53.
    pub address: IpAddr,
    /// Returns the machine's name servers, for names outside the cluster. Called again every few seconds while queries are
    /// forwarded, as machines move between networks.
    pub machine: MachineServers,
    /// Domains with name servers of their own.
    pub domains: Vec<DomainServers>,
}

/// Answers one client until it is dropped. Its sockets keep the client's network namespace alive.
pub struct Serving {
    udp: AbortOnDropHandle<()>,
    /// For the answers to forwarded queries.
    _socket: Arc<UdpSocket>,
    stop: CancellationToken,
    _tcp: AbortOnDropHandle<()>,
}

/// Why the resolver cannot serve a client.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// Another program listens on port 53.
    #[error(
        "port 53 of {address} is taken by another program: a pod that listens on it has to declare the containerPort 53"
    )]
    Taken {
        /// The resolver's address.
        address: IpAddr,
    },
    /// The sockets could not be opened.
    #[error("cannot listen on {address} for names that are looked up")]
    Listen {
        /// The resolver's address and port.
        address: SocketAddr,
        /// The error of the kernel.
        source: io::Error,
    },
}

impl Resolver {
    /// Creates a resolver without clients.
    pub fn new(cluster: Arc<dyn Cluster>, settings: Settings) -> Self {
        let address = SocketAddr::new(settings.address, DNS_PORT);
        let forwarder = Forwarder::new(settings.machine, settings.domains, address);
        Self {
            shared: Arc::new(SharedState::new(cluster, forwarder)),
            address,
        }
    }

    /// The same resolver, listening on another address.
    #[must_use]
    pub fn at(&self, address: IpAddr) -> Self {
        Self {
            shared: Arc::clone(&self.shared),
            address: SocketAddr::new(address, DNS_PORT),
        }
    }

    /// A clone of this resolver whose sockets will bind to `port`.
    #[must_use]
    pub fn on_port(&self, port: u16) -> Self {
        let mut moved = self.clone();
        moved.address.set_port(port);
        moved
    }

    /// Answers the queries that arrive at `target` on behalf of `client`. Requires a Tokio runtime.
    ///
    /// # Errors
    /// If the sockets cannot be opened.
    pub fn serve(&self, client: Client, target: BindTarget<'_>) -> Result<Serving, Error> {
        self.serve_at(client, self.open(target)?)
    }

    /// Opens the sockets for a client.
    ///
    /// # Errors
    /// If the sockets cannot be opened.
    pub fn open(&self, target: BindTarget<'_>) -> Result<Sockets, Error> {
        Sockets::open(target, self.address).map_err(|source| self.failed(source))
    }

    /// As [`Self::serve`], with sockets that this process or another one has opened.
    ///
    /// # Errors
    /// If the runtime cannot watch the sockets.
    pub fn serve_at(&self, client: Client, sockets: Sockets) -> Result<Serving, Error> {
        let udp = Arc::new(UdpSocket::from_std(sockets.udp).map_err(|source| self.failed(source))?);
        let tcp = TcpListener::from_std(sockets.tcp).map_err(|source| self.failed(source))?;
        let stop = CancellationToken::new();
        let responder = Arc::new(Responder {
            shared: self.shared.clone(),
            client,
            slots: Arc::new(Semaphore::new(FORWARDED_MAX)),
        });
        Ok(Serving {
            udp: AbortOnDropHandle::new(tokio::spawn(udp::serve(responder.clone(), udp.clone()))),
            _tcp: AbortOnDropHandle::new(tokio::spawn(tcp::serve(responder, tcp, stop.clone()))),
            _socket: udp,
            stop,
        })
    }

    /// Queries the resolver for the TXT record of a name of the cluster.
    ///
    /// # Errors
    /// If no record comes back.
    pub async fn check(&self, name: &str) -> io::Result<()> {
        let responder = Responder {
            shared: self.shared.clone(),
            client: Client {
                namespace: String::new(),
                pod: String::new(),
                uid: String::new(),
                searches: Vec::new(),
                servers: None,
            },
            // Nothing is forwarded.
            slots: Arc::new(Semaphore::new(0)),
        };
        check::query(Arc::new(responder), name).await
    }

    /// The name servers outside the cluster that have answered before, and have failed the queries of pods for some time. Asks
    /// those again, which may take 5 s.
    pub async fn failing_servers(&self) -> Vec<SocketAddr> {
        self.shared.forwarder.failing().await
    }

    fn failed(&self, source: io::Error) -> Error {
        match source.kind() {
            io::ErrorKind::AddrInUse => Error::Taken {
                address: self.address.ip(),
            },
            _ => Error::Listen {
                address: self.address,
                source,
            },
        }
    }
}

impl Serving {
    /// Leaves new queries and connections to another process that has the same sockets. Pending ones are still answered.
    pub fn stop_listening(&self) {
        self.udp.abort();
        self.stop.cancel();
    }
}
