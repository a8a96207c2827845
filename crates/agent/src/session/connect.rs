//! A channel to a server: over a Unix socket, over HTTP with a token, or to one of several over mutual TLS.

use std::{
    io,
    net::IpAddr,
    path::PathBuf,
    sync::{Arc, OnceLock},
    time::Duration,
};

use hyper_util::rt::TokioIo;
use skep_agent_node::{Connection, config::ServerAddress, link::Bearer};
use skep_grpc::node_client::NodeClient;
use skep_pki::{Connector, Stream};
use tokio::net::{TcpStream, UnixStream};
use tonic::{
    service::interceptor::InterceptedService,
    transport::{Endpoint, Uri},
};

use crate::{error::AgentError, membership::Membership};

const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);

/// A server whose machine is gone is noticed after these two, and another one dialled.
const PING_EVERY: Duration = Duration::from_secs(10);
const PING_TIMEOUT: Duration = Duration::from_secs(5);

/// A snapshot of a full node with large config maps is far from this.
const MESSAGE_BYTES_MAX: usize = 64 << 20;
/// Flow-control window: more than those of all tunnels together, so that pods that do not read cannot hold up assignments.
const CONNECTION_WINDOW_BYTES: u32 = 1 << 30;

/// The server's side of the node service.
pub(super) type Client = NodeClient<Connection>;

/// How a server is reached.
#[derive(Clone)]
pub(super) struct Dialer {
    transport: Transport,
    bearer: Bearer,
}

#[derive(Clone)]
enum Transport {
    Uri(Endpoint),
    Unix(Endpoint, PathBuf),
    Tls(Connector, Arc<Membership>),
}

/// Records the local and the remote address of a channel's TCP connection.
#[derive(Clone, Default)]
struct ConnectionAddresses(Arc<OnceLock<(IpAddr, IpAddr)>>);

impl ConnectionAddresses {
    fn record(&self, tcp: &TcpStream) -> io::Result<()> {
        let ends = (
            tcp.local_addr()?.ip().to_canonical(),
            tcp.peer_addr()?.ip().to_canonical(),
        );
        self.0.get_or_init(|| ends);
        Ok(())
    }

    async fn connect(self, uri: Uri) -> io::Result<TokioIo<TcpStream>> {
        let host = uri.host().unwrap_or_default().trim_matches(['[', ']']);
        let tcp = TcpStream::connect((host, uri.port_u16().unwrap_or(80))).await?;
        tcp.set_nodelay(true)?;
        self.record(&tcp)?;
        Ok(TokioIo::new(tcp))
    }

    async fn connect_tls(self, connector: Connector, uri: Uri) -> io::Result<TokioIo<skep_pki::Connection>> {
        let connection = connector
            .connect(uri.authority().map_or("", |server| server.as_str()))
            .await?;
        if let Stream::Tcp(tcp) = connection.get_ref().get_ref().0 {
            self.record(tcp)?;
        }
        Ok(TokioIo::new(connection))
    }
}

/// Why there is no channel.
#[derive(Debug, thiserror::Error)]
pub(super) enum DialError {
    #[error("no server is known: name one to dial")]
    NoServer,
    #[error("cannot reach {0}")]
    Connect(String, #[source] tonic::transport::Error),
}

impl Dialer {
    /// `membership` is there where the servers are reached over TLS.
    ///
    /// # Errors
    /// Where the address makes no sense.
    pub(super) fn new(
        address: &ServerAddress,
        membership: Option<&Arc<Membership>>,
    ) -> Result<Self, AgentError> {
        let (transport, token) = match (address, membership) {
            (_, Some(membership)) => (Transport::Tls(membership.connector(), Arc::clone(membership)), ""),
            (ServerAddress::Unix(path), _) => {
                (Transport::Unix(endpoint("http://localhost")?, path.clone()), "")
            }
            (ServerAddress::Uri { uri, token }, _) => (Transport::Uri(endpoint(uri)?), token.as_str()),
            (ServerAddress::Tls { .. }, None) => {
                return Err(AgentError::Config(
                    "the node's certificate was not looked at".to_owned(),
                ));
            }
        };
        Ok(Self {
            transport,
            bearer: bearer(token)?,
        })
    }

    /// The server that is dialled next.
    pub(super) fn target(&self) -> String {
        match &self.transport {
            Transport::Uri(endpoint) => endpoint.uri().to_string(),
            Transport::Unix(_, path) => format!("unix://{}", path.display()),
            Transport::Tls(_, membership) => membership.servers().current().unwrap_or_default(),
        }
    }

    /// How many servers there are to try.
    pub(super) fn targets(&self) -> usize {
        match &self.transport {
            Transport::Tls(_, membership) => membership.servers().len(),
            _ => 1,
        }
    }

    /// The `host:port` of all servers; none where there is no choice.
    pub(super) fn servers(&self) -> Vec<String> {
        match &self.transport {
            Transport::Tls(_, membership) => membership.servers().all(),
            _ => Vec::new(),
        }
    }

    /// Another server is dialled next time, where there is one.
    pub(super) fn advance(&self) {
        if let Transport::Tls(_, membership) = &self.transport {
            membership.servers().advance();
        }
    }

    /// The server on the machine with this address is dialled next, unless that is `except`.
    pub(super) fn prefer(&self, machine: Option<IpAddr>, except: Option<&str>) {
        if let (Transport::Tls(_, membership), Some(machine)) = (&self.transport, machine) {
            membership.servers().prefer(machine, except);
        }
    }

    /// A channel, once it stands; over TCP with its local and its remote address.
    pub(super) async fn dial(&self) -> Result<(Connection, Option<(IpAddr, IpAddr)>), DialError> {
        let ends = ConnectionAddresses::default();
        let recorder = ends.clone();
        let failed = |error| DialError::Connect(self.target(), error);
        let channel = match &self.transport {
            Transport::Uri(endpoint) => {
                let connector = tower::service_fn(move |uri| recorder.clone().connect(uri));
                endpoint.connect_with_connector(connector).await
            }
            Transport::Unix(endpoint, path) => {
                let path = path.clone();
                let connector = tower::service_fn(move |_: Uri| {
                    let path = path.clone();
                    async move { UnixStream::connect(path).await.map(TokioIo::new) }
                });
                endpoint.connect_with_connector(connector).await
            }
            Transport::Tls(connector, membership) => {
                let server = membership.servers().current().ok_or(DialError::NoServer)?;
                let endpoint = skep_pki::endpoint(&server).map_err(failed)?;
                let endpoint = endpoint
                    .initial_connection_window_size(CONNECTION_WINDOW_BYTES)
                    .http2_keep_alive_interval(PING_EVERY)
                    .keep_alive_timeout(PING_TIMEOUT);
                let connector = connector.clone();
                let connector =
                    tower::service_fn(move |uri| recorder.clone().connect_tls(connector.clone(), uri));
                endpoint.connect_with_connector(connector).await
            }
        };
        let connection = InterceptedService::new(channel.map_err(failed)?, self.bearer.clone());
        Ok((connection, ends.0.get().copied()))
    }
}

pub(super) fn node_client(connection: Connection) -> Client {
    NodeClient::new(connection)
        .max_decoding_message_size(MESSAGE_BYTES_MAX)
        .max_encoding_message_size(MESSAGE_BYTES_MAX)
}

fn endpoint(uri: &str) -> Result<Endpoint, AgentError> {
    let endpoint = Endpoint::from_shared(uri.to_owned())
        .map_err(|error| AgentError::Config(format!("server address `{uri}`: {error}")))?;
    Ok(endpoint
        .connect_timeout(CONNECT_TIMEOUT)
        .initial_connection_window_size(CONNECTION_WINDOW_BYTES)
        .http2_keep_alive_interval(PING_EVERY)
        .keep_alive_timeout(PING_TIMEOUT))
}

fn bearer(token: &str) -> Result<Bearer, AgentError> {
    if token.is_empty() {
        return Ok(Bearer(None));
    }
    let text = format!("Bearer {token}").parse();
    let text = text.map_err(|_| AgentError::Config("the server's token is not plain text".to_owned()))?;
    Ok(Bearer(Some(text)))
}
