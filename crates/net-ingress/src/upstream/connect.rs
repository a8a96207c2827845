//! Opens connections to endpoints.

use std::{
    io,
    sync::{Arc, LazyLock},
    time::Duration,
};

use rustls::{ClientConfig, pki_types::ServerName};
use skep_http::Trust;
use tokio::{net::TcpStream, time::timeout};
use tokio_rustls::{TlsConnector, TlsStream};

use super::Target;
use crate::socket::Socket;

static HTTP1: LazyLock<Arc<ClientConfig>> = LazyLock::new(|| config(b"http/1.1"));
static HTTP2: LazyLock<Arc<ClientConfig>> = LazyLock::new(|| config(b"h2"));

/// Opens a connection, with TLS if the target requires it.
///
/// # Errors
/// Where the endpoint refuses, or takes too long.
pub(crate) async fn connect(target: &Target, is_http2: bool, limit: Duration) -> io::Result<Socket> {
    let connecting = async {
        if let Some(dialer) = &target.dialer {
            return dialer.dial(target.address).await;
        }
        let stream = TcpStream::connect(target.address).await?;
        stream.set_nodelay(true)?;
        if !target.is_tls {
            return Ok(Socket::from(stream));
        }
        let (config, name) = match &target.verified {
            Some(verified) => verified.handshake(is_http2),
            None => unverified(target, is_http2),
        };
        let stream = TlsConnector::from(config).connect(name, stream).await?;
        Ok(Socket::from(TlsStream::from(stream)))
    };
    timeout(limit, connecting)
        .await
        .unwrap_or_else(|_| Err(io::Error::new(io::ErrorKind::TimedOut, "no answer in time")))
}

fn unverified(target: &Target, is_http2: bool) -> (Arc<ClientConfig>, ServerName<'static>) {
    let name = target
        .name
        .as_ref()
        .and_then(|name| ServerName::try_from(name.to_string()).ok());
    let name = name.unwrap_or(ServerName::IpAddress(target.address.ip().into()));
    (Arc::clone(if is_http2 { &HTTP2 } else { &HTTP1 }), name)
}

/// Without a policy, certificates of endpoints are not verified, as in ingress-nginx: hardly any is valid for an IP address.
fn config(protocol: &[u8]) -> Arc<ClientConfig> {
    let mut config = Trust::Any.client_config().expect("no CA is needed");
    config.alpn_protocols = vec![protocol.to_vec()];
    Arc::new(config)
}
