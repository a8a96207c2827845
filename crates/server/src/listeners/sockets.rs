//! The server's listening sockets, bound before anything is served.

use std::{io, net::SocketAddr};

use skep_pki::{Io, Listener};
use tokio::{net::TcpListener, sync::mpsc};

use super::{Socket, SocketError};
use crate::{ServerConfig, ServerError};

/// The server's listening sockets.
pub(crate) struct Listeners {
    pub local: Local,
    pub network: NetworkSockets,
}

/// The TCP sockets.
pub(crate) struct NetworkSockets {
    pub loopback: Option<TcpListener>,
    pub tls: Option<Listener>,
    /// For browsers.
    pub dashboard: Option<TcpListener>,
    /// The socket for TLS has the port of the loopback address, and takes its plaintext connections too.
    pub is_shared: bool,
}

/// The Unix socket.
pub(crate) enum Local {
    Socket(Socket),
    /// A simulated one.
    Other(mpsc::Receiver<Box<dyn Io>>),
}

impl Listeners {
    /// Binds all addresses of the configuration except the Unix socket.
    ///
    /// # Errors
    /// If one is in use or not usable.
    pub(crate) async fn open(local: Local, config: &ServerConfig) -> Result<Self, ServerError> {
        let shares_port = |loopback: SocketAddr| {
            let cluster = config.cluster.as_ref();
            loopback.port() != 0 && cluster.is_some_and(|cluster| cluster.listen.port() == loopback.port())
        };
        let is_shared = config.listen.is_some_and(shares_port);
        let network = NetworkSockets {
            loopback: bind(config.listen.filter(|_| !is_shared)).await?,
            tls: listen(config).await?,
            dashboard: bind(config.access.dashboard.listen).await?,
            is_shared,
        };
        Ok(Self { local, network })
    }

    /// The TCP address: for TLS, or else loopback.
    pub(crate) fn address(&self) -> Option<SocketAddr> {
        self.network
            .tls
            .as_ref()
            .and_then(|listener| listener.local_addr().ok())
            .or_else(|| self.network.loopback.as_ref().and_then(local))
    }

    /// The addresses for clients; `advertised` is the TLS address for other machines.
    pub(crate) fn addresses(&self, config: &ServerConfig, advertised: Option<&str>) -> Vec<String> {
        let socket = format!("unix://{}", config.socket.display());
        let loopback = self.network.loopback.as_ref().and_then(local);
        let loopback = loopback
            .or(config.listen)
            .map(|address| format!("http://{address}"));
        let advertised = advertised.map(|address| format!("https://{address}"));
        std::iter::once(socket)
            .chain(loopback)
            .chain(advertised)
            .collect()
    }
}

impl Local {
    /// Binds the Unix socket of the configuration.
    ///
    /// # Errors
    /// If it is in use or not usable.
    pub(crate) async fn open(config: &ServerConfig) -> Result<Self, ServerError> {
        let path = &config.socket;
        let failed = |why: String| ServerError::Socket {
            path: path.clone(),
            why,
        };
        let other = config.wire.listen_local(path);
        if let Some(streams) = other.map_err(|error| failed(error.to_string()))? {
            return Ok(Self::Other(streams));
        }
        let socket = Socket::bind(path).await.map_err(|error| match error {
            SocketError::Taken => ServerError::AlreadyRunning(path.clone()),
            other => failed(other.to_string()),
        });
        socket.map(Self::Socket)
    }

    pub(super) async fn accept(&mut self) -> io::Result<Box<dyn Io>> {
        match self {
            Self::Socket(socket) => Ok(Box::new(socket.listener().accept().await?.0)),
            Self::Other(streams) => match streams.recv().await {
                Some(stream) => Ok(stream),
                None => std::future::pending().await,
            },
        }
    }
}

async fn listen(config: &ServerConfig) -> Result<Option<Listener>, ServerError> {
    let Some(cluster) = &config.cluster else {
        return Ok(None);
    };
    let address = cluster.listen;
    let failed = |source: io::Error| ServerError::Listen { address, source };
    config.wire.listen(address).await.map(Some).map_err(failed)
}

async fn bind(address: Option<SocketAddr>) -> Result<Option<TcpListener>, ServerError> {
    let Some(address) = address else { return Ok(None) };
    let failed = |source: io::Error| ServerError::Listen { address, source };
    TcpListener::bind(address).await.map(Some).map_err(failed)
}

fn local(listener: &TcpListener) -> Option<SocketAddr> {
    listener.local_addr().ok()
}
