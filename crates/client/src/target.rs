//! Connects to a cluster's servers: over a Unix socket, plaintext on loopback, or TLS.

use std::{
    io,
    path::PathBuf,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering::Relaxed},
    },
    time::Duration,
};

use anyhow::{Context as _, anyhow, bail};
use base64::{Engine as _, engine::general_purpose::STANDARD};
use hyper_util::rt::TokioIo;
use skep_pki::{Bundle, Connection, Connector, Credentials, KeyPairFile, Tls, anonymous_client_config};
use tokio::net::UnixStream;
use tonic::transport::{Channel, Endpoint, Uri};

use crate::{
    config::{ClusterEntry, UserEntry},
    errors::innermost,
};

const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);

/// Timeout for connecting to one of several servers.
const DIAL_TIMEOUT: Duration = Duration::from_secs(3);

/// Flow-control window: forwarded connections that nobody reads must not hold up the others.
const CONNECTION_WINDOW_BYTES: u32 = 1 << 30;
const HOW_TO_WRITE: &str = "write unix:///PATH, http://HOST:PORT or https://HOST:PORT";

/// Server addresses and credentials.
#[derive(Debug)]
pub struct Target {
    /// The bearer token; empty for none.
    pub token: String,
    servers: Servers,
    /// Set for a daemon on this machine, for which the command prints its own advice.
    is_local_daemon: bool,
    /// The socket that the config names for a cluster of `skep up`.
    up_socket: Option<PathBuf>,
}

#[derive(Debug)]
enum Servers {
    Unix(PathBuf),
    Plain(String),
    /// `host:port` of each server, and the credentials.
    Tls(Vec<String>, Handshake),
}

/// The client's part in TLS.
#[derive(Clone, Debug)]
enum Handshake {
    Certificate(Tls),
    /// Only verifies the server; the calls carry a token.
    Anonymous(Bundle),
}

impl Target {
    /// From the addresses, and the config's entries of cluster and user.
    ///
    /// # Errors
    /// If an address is invalid, or the credentials for TLS are missing or unreadable.
    pub fn new(servers: &[String], cluster: &ClusterEntry, user: &UserEntry) -> anyhow::Result<Self> {
        let first = servers.first().map_or_default(String::as_str);
        let servers = if let Some(path) = first.strip_prefix("unix://") {
            Servers::Unix(path.into())
        } else if first.starts_with("http://") {
            Servers::Plain(first.to_owned())
        } else if first.starts_with("https://") {
            let addresses = servers
                .iter()
                .filter_map(|server| server.strip_prefix("https://"));
            let addresses = addresses.map(|address| address.trim_end_matches('/').to_owned());
            Servers::Tls(addresses.collect(), tls(first, cluster, user)?)
        } else {
            bail!("`{first}` is no address of a server: {HOW_TO_WRITE}");
        };
        Ok(Self {
            token: user.token.clone(),
            servers,
            is_local_daemon: false,
            up_socket: cluster.socket().map(PathBuf::from),
        })
    }

    /// A server on this machine, by its Unix socket.
    pub fn socket(path: impl Into<PathBuf>) -> Self {
        Self {
            token: String::new(),
            servers: Servers::Unix(path.into()),
            is_local_daemon: true,
            up_socket: None,
        }
    }

    /// A channel to the first server that answers, with automatic failover. `timeout` applies to each response; zero means
    /// none.
    ///
    /// # Errors
    /// If no server answers.
    pub async fn channel(&self, timeout: Duration) -> anyhow::Result<Channel> {
        let connected = self.connect(timeout).await;
        // TLS fails while the clock is outside the CA's validity, which must not lock the administrator out.
        if connected.is_err()
            && let Some(socket) = self.own_socket()
        {
            return Self::socket(socket).connect(timeout).await.or(connected);
        }
        connected
    }

    /// The socket of `skep up`, if the token beside it shows that it is the same cluster, and the user its administrator.
    fn own_socket(&self) -> Option<&PathBuf> {
        let socket = self
            .up_socket
            .as_ref()
            .filter(|_| matches!(self.servers, Servers::Tls(..)))?;
        let token = skep_pki::tpm::read_to_string(&socket.with_file_name("token")).ok()?;
        (token.trim() == self.token).then_some(socket)
    }

    async fn connect(&self, timeout: Duration) -> anyhow::Result<Channel> {
        let uri = match &self.servers {
            Servers::Plain(uri) => uri,
            _ => "http://localhost",
        };
        let mut endpoint = Endpoint::from_shared(uri.to_owned())
            .map_err(|_| anyhow!("`{uri}` is no address of a server: {HOW_TO_WRITE}"))?
            .connect_timeout(CONNECT_TIMEOUT)
            .initial_connection_window_size(CONNECTION_WINDOW_BYTES)
            .http2_keep_alive_interval(Duration::from_secs(30))
            .keep_alive_while_idle(true);
        if !timeout.is_zero() {
            endpoint = endpoint.timeout(timeout);
        }
        let connected = match &self.servers {
            Servers::Plain(_) => endpoint.connect().await,
            Servers::Unix(path) => {
                let path = path.clone();
                let dial = move |_: Uri| {
                    let path = path.clone();
                    async move { UnixStream::connect(path).await.map(TokioIo::new) }
                };
                endpoint.connect_with_connector(tower::service_fn(dial)).await
            }
            Servers::Tls(addresses, tls) => {
                let any = Arc::new(Any {
                    addresses: addresses.clone(),
                    tls: tls.clone(),
                    last_good: AtomicUsize::new(0),
                });
                let dial = move |_: Uri| {
                    let any = any.clone();
                    async move { any.dial().await.map(TokioIo::new) }
                };
                let within = DIAL_TIMEOUT * u32::try_from(addresses.len()).unwrap_or(1) + DIAL_TIMEOUT;
                let endpoint = endpoint.connect_timeout(within.max(CONNECT_TIMEOUT));
                endpoint.connect_with_connector(tower::service_fn(dial)).await
            }
        };
        connected.map_err(|error| {
            let cause = innermost(&error).to_string();
            let name = self.name();
            let hint = self.hint();
            if self.is_local_daemon {
                return anyhow!("nobody answers on {name} ({cause})");
            }
            anyhow!("cannot reach the server at {name}: {hint} ({cause})")
        })
    }

    fn name(&self) -> String {
        match &self.servers {
            Servers::Unix(path) => format!("unix://{}", path.display()),
            Servers::Plain(uri) => uri.clone(),
            Servers::Tls(addresses, _) => addresses.join(", "),
        }
    }

    fn hint(&self) -> &'static str {
        match &self.servers {
            Servers::Tls(..) if self.up_socket.is_none() => "is `skep server` running there?",
            _ => "is `skep up` running?",
        }
    }
}

/// Connects to any of several servers, beginning with the last one that answered.
struct Any {
    addresses: Vec<String>,
    tls: Handshake,
    last_good: AtomicUsize,
}

impl Any {
    async fn dial(&self) -> io::Result<Connection> {
        let connector = Connector::new(match &self.tls {
            Handshake::Certificate(tls) => tls.client_config(),
            Handshake::Anonymous(trusted) => anonymous_client_config(trusted),
        });
        let count = self.addresses.len();
        let first = self.last_good.load(Relaxed);
        let mut failures = Vec::new();
        for index in (first..first + count).map(|index| index % count.max(1)) {
            let address = &self.addresses[index];
            match tokio::time::timeout(DIAL_TIMEOUT, connector.connect(address)).await {
                Ok(Ok(stream)) => {
                    self.last_good.store(index, Relaxed);
                    return Ok(stream);
                }
                Ok(Err(error)) => failures.push(format!("{address}: {error}")),
                Err(_) => failures.push(format!("{address}: no answer")),
            }
        }
        Err(io::Error::other(failures.join("; ")))
    }
}

/// The client certificate and the trusted CAs.
fn tls(server: &str, cluster: &ClusterEntry, user: &UserEntry) -> anyhow::Result<Handshake> {
    if user.client_certificate_data.is_empty()
        && !user.token.is_empty()
        && !cluster.certificate_authority_data.is_empty()
    {
        return Ok(Handshake::Anonymous(authorities(cluster)?));
    }
    if cluster.certificate_authority_data.is_empty() || user.client_certificate_data.is_empty() {
        bail!(
            "{server} is reached with a client certificate, and the config has none for it: \
             use a context with certificate-authority-data, client-certificate-data and client-key-data, or a token instead of the last two"
        );
    }
    Ok(Handshake::Certificate(Tls::new(credentials(cluster, user)?)?))
}

/// The config's key, certificate and CAs.
///
/// # Errors
/// If something is missing or unreadable.
pub fn credentials(cluster: &ClusterEntry, user: &UserEntry) -> anyhow::Result<Credentials> {
    let key = KeyPairFile::from_pem(&decoded("client-key-data", &user.client_key_data)?)?;
    let certificate = decoded("client-certificate-data", &user.client_certificate_data)?;
    Ok(Credentials::new(key, &certificate, authorities(cluster)?)?)
}

/// The config's trusted CAs of a cluster.
///
/// # Errors
/// If they are missing or unreadable.
pub fn authorities(cluster: &ClusterEntry) -> anyhow::Result<Bundle> {
    let bundle = decoded("certificate-authority-data", &cluster.certificate_authority_data)?;
    Ok(Bundle::from_pem(&bundle)?)
}

/// The PEM in a field of the config.
///
/// # Errors
/// If it is not text in base64.
pub fn decoded(field: &str, data: &str) -> anyhow::Result<String> {
    let bytes = STANDARD.decode(data.trim());
    let bytes = bytes.with_context(|| format!("the config's {field} is not base64"))?;
    String::from_utf8(bytes).with_context(|| format!("the config's {field} is not PEM in base64"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn refused(server: &str) -> String {
        let none = (ClusterEntry::default(), UserEntry::default());
        Target::new(&[server.to_owned()], &none.0, &none.1)
            .unwrap_err()
            .to_string()
    }

    #[test]
    fn an_invalid_address_shows_the_syntax() {
        assert!(refused("somewhere:1").contains("https://HOST:PORT"));
    }

    #[test]
    fn without_a_certificate_no_server_is_contacted() {
        assert!(refused("https://a:7443").contains("client-certificate-data"));
    }

    #[tokio::test]
    async fn an_unreachable_server_gets_a_hint() {
        let nowhere = "unix:///nowhere/skep.sock".to_owned();
        let target = Target::new(&[nowhere], &ClusterEntry::default(), &UserEntry::default()).unwrap();
        let error = target.channel(Duration::ZERO).await.unwrap_err().to_string();
        assert!(
            error.contains("unix:///nowhere/skep.sock: is `skep up` running?"),
            "{error}"
        );
    }
}
