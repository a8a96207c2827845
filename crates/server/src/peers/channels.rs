//! A pool of connections to other servers, opened on first use and reopened after a failure.

use std::{collections::HashMap, sync::Mutex, time::Duration};

use hyper_util::rt::TokioIo;
use skep_pki::{Connector, Tls, Wire};
use skep_sys::Locked;
use tonic::transport::{Channel, Uri};

use crate::peers::RemovalHints;

/// Timeout for connecting, handshake included.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);

/// Keep-alive: an idle connection is pinged after this time, and closed if no answer arrives within the same time. So a
/// connection recovers soon after a network failure.
const PING_AFTER: Duration = Duration::from_secs(2);

/// Flow-control window of a call: a chunk of a snapshot fits.
const STREAM_WINDOW_BYTES: u32 = 2 << 20;
/// Far larger, so that forwarded streams whose clients do not read leave room for other calls.
const CONNECTION_WINDOW_BYTES: u32 = 1 << 30;

/// The most servers in the pool; a cluster never has more than a handful.
const SERVERS_MAX: usize = 64;

/// Connections to other servers, by address.
pub(crate) struct Channels {
    /// Signs that this server may have been removed.
    pub removal_hints: RemovalHints,
    tls: Tls,
    wire: Wire,
    by_address: Mutex<HashMap<String, PeerChannels>>,
}

/// Raft has a connection of its own, so that logs and commands of pods do not delay it.
#[derive(Clone)]
struct PeerChannels {
    consensus: Channel,
    calls: Channel,
}

impl Channels {
    /// Without connections. Each connection uses the credentials of its time.
    pub(crate) fn new(tls: Tls, wire: Wire) -> Self {
        Self {
            removal_hints: RemovalHints::default(),
            tls,
            wire,
            by_address: Mutex::default(),
        }
    }

    /// The connection for Raft.
    ///
    /// # Errors
    /// If the address, `host:port`, is invalid.
    pub(crate) fn consensus(&self, address: &str) -> Result<Channel, String> {
        self.lines(address).map(|lines| lines.consensus)
    }

    /// The connection for all other calls.
    ///
    /// # Errors
    /// As for [`Self::consensus`].
    pub(crate) fn calls(&self, address: &str) -> Result<Channel, String> {
        self.lines(address).map(|lines| lines.calls)
    }

    fn lines(&self, address: &str) -> Result<PeerChannels, String> {
        let mut by_address = self.by_address.locked();
        if let Some(lines) = by_address.get(address) {
            return Ok(lines.clone());
        }
        if by_address.len() >= SERVERS_MAX {
            by_address.clear();
        }
        let lines = PeerChannels {
            consensus: self.channel(address)?,
            calls: self.channel(address)?,
        };
        by_address.insert(address.to_owned(), lines.clone());
        Ok(lines)
    }

    fn channel(&self, address: &str) -> Result<Channel, String> {
        let endpoint = skep_pki::endpoint(address)
            .map_err(|_| format!("`{address}` is no address of a server: write HOST:PORT"))?
            .http2_keep_alive_interval(PING_AFTER)
            .keep_alive_timeout(PING_AFTER)
            .keep_alive_while_idle(false)
            .initial_stream_window_size(STREAM_WINDOW_BYTES)
            .initial_connection_window_size(CONNECTION_WINDOW_BYTES);
        let tls = self.tls.clone();
        let wire = self.wire.clone();
        let address = address.to_owned();
        let connector = tower::service_fn(move |_: Uri| {
            let tls = tls.clone();
            let wire = wire.clone();
            let address = address.clone();
            async move {
                let connecting = Connector::new(tls.client_config()).over(&wire);
                match tokio::time::timeout(CONNECT_TIMEOUT, connecting.connect(&address)).await {
                    Ok(Ok(stream)) => Ok(TokioIo::new(stream)),
                    Ok(Err(error)) => Err(NotConnected(format!("{address}: {error}"))),
                    Err(_) => Err(NotConnected(format!("{address} does not answer"))),
                }
            }
        });
        Ok(endpoint.connect_with_connector_lazy(connector))
    }
}

/// There is no connection: nothing was sent.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub(super) struct NotConnected(String);
