//! Connections to URLs: TCP, directly or through a proxy, and TLS.

use std::{io, time::Duration};

use http::{Uri, Version};
use tokio::time::timeout;

use crate::{
    Connection, Trust,
    proxy::Proxy,
    transport::dial,
    url::{host, is_tls},
};

/// Why there is no connection.
#[derive(Debug, thiserror::Error)]
pub enum ConnectError {
    /// The host cannot be reached.
    #[error(transparent)]
    Transport(io::Error),
    /// The handshake failed, or the certificate is not trusted.
    #[error("TLS failed: {0}")]
    Tls(io::Error),
    /// Both ways failed.
    #[error("through the proxy {proxy}: {proxied}; directly: {direct}")]
    Proxy {
        /// Without user and password.
        proxy: Box<Uri>,
        /// The failure through the proxy.
        proxied: Box<ConnectError>,
        /// The failure without it.
        direct: Box<ConnectError>,
    },
}

impl ConnectError {
    /// True if a TLS handshake failed.
    pub fn is_tls(&self) -> bool {
        match self {
            Self::Transport(_) => false,
            Self::Tls(_) => true,
            Self::Proxy { proxied, direct, .. } => proxied.is_tls() || direct.is_tls(),
        }
    }
}

/// Connects to the URL's host, with TLS for `https`. If the proxy fails or takes longer than `proxy_limit`, the host is tried
/// directly for `direct_limit`: `NO_PROXY` often lacks a site's own servers.
///
/// # Errors
/// Names both attempts.
pub async fn connect(
    url: &Uri,
    trust: &Trust,
    proxy_limit: Duration,
    direct_limit: Duration,
) -> Result<Connection, ConnectError> {
    connect_by(
        Proxy::for_url(url),
        url,
        (trust, Version::HTTP_11),
        proxy_limit,
        direct_limit,
    )
    .await
}

pub(crate) async fn connect_by(
    proxy: Option<Proxy>,
    url: &Uri,
    tls: (&Trust, Version),
    proxy_limit: Duration,
    direct_limit: Duration,
) -> Result<Connection, ConnectError> {
    let direct = || Box::pin(within(direct_limit, secure(url, dial(url), tls)));
    let Some(proxy) = proxy else {
        return direct().await;
    };
    match Box::pin(within(proxy_limit, secure(url, proxy.tunnel(url), tls))).await {
        Ok(connection) => Ok(connection),
        Err(proxied) => direct().await.map_err(|direct| ConnectError::Proxy {
            proxy: Box::new(proxy.url().clone()),
            proxied: Box::new(proxied),
            direct: Box::new(direct),
        }),
    }
}

async fn within(
    limit: Duration,
    attempt: impl Future<Output = Result<Connection, ConnectError>>,
) -> Result<Connection, ConnectError> {
    let late = || io::Error::new(io::ErrorKind::TimedOut, format!("no answer within {limit:?}"));
    timeout(limit, attempt)
        .await
        .map_err(|_| ConnectError::Transport(late()))?
}

pub(crate) async fn secure(
    url: &Uri,
    transport: impl Future<Output = io::Result<Connection>>,
    (trust, version): (&Trust, Version),
) -> Result<Connection, ConnectError> {
    let connection = transport.await.map_err(ConnectError::Transport)?;
    if !is_tls(url) {
        return Ok(connection);
    }
    trust
        .handshake_for(version, connection, host(url))
        .await
        .map_err(ConnectError::Tls)
}
