//! Connections to URLs: TCP, and TLS with the CAs of the machine and of Docker.

use std::{
    fs, io,
    net::IpAddr,
    path::Path,
    sync::{Arc, LazyLock},
    time::Duration,
};

use bytes::Bytes;
use http::{
    Response, Uri,
    request::Builder,
    uri::{Authority, PathAndQuery},
};
use tokio::{net::TcpStream, time::timeout};
use tokio_rustls::{
    TlsConnector,
    rustls::{
        ClientConfig, RootCertStore,
        crypto::ring,
        pki_types::{CertificateDer, ServerName, pem::PemObject},
    },
};

use super::proxy::Proxy;
use crate::{
    ByteStream, Error, Result,
    http_client::{Body, Connection, exchange, full},
};

const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
const IDLE_TIMEOUT: Duration = Duration::from_secs(60);
const DOCKER_CAS: &str = "/etc/docker/certs.d";

pub(super) async fn send_bytes(url: &Uri, request: Builder, body: Bytes) -> Result<Response<ByteStream>> {
    let has_body = request.method_ref().is_some_and(|method| !method.is_safe());
    let request = if has_body {
        request.header("content-length", body.len())
    } else {
        request
    };
    send(url, request, full(body)).await
}

pub(super) async fn send(url: &Uri, request: Builder, body: Body) -> Result<Response<ByteStream>> {
    let peer = authority(url);
    let request = request
        .uri(url.path_and_query().map_or("/", PathAndQuery::as_str))
        .header("host", peer)
        .header("user-agent", "skep")
        .body(body);
    let request =
        request.map_err(|error| Error::Invalid(format!("cannot make a request to {peer}: {error}")))?;
    let connection = Box::pin(connect(url)).await;
    let connection =
        connection.map_err(|error| Error::Unavailable(format!("cannot connect to {peer}: {error}")))?;
    exchange(connection, request, peer, IDLE_TIMEOUT).await
}

pub(super) fn parse_url(text: &str) -> Result<Uri> {
    text.parse()
        .map_err(|error| Error::Invalid(format!("a registry's URL is invalid: {error}")))
}

/// Resolves a location that a registry has named. Plain HTTP is followed only from plain HTTP to the same host, so a
/// registry can neither downgrade a connection nor direct requests at unprotected internal services.
pub(super) fn resolve(base: &Uri, location: &str) -> Result<Uri> {
    let url = match base.scheme_str() {
        Some(scheme) if location.starts_with('/') => {
            parse_url(&format!("{scheme}://{}{location}", authority(base)))?
        }
        _ => parse_url(location)?,
    };
    let is_same_host = url.host() == base.host() || (is_loopback(&url) && is_loopback(base));
    if is_tls(&url) || (url.scheme() == base.scheme() && is_same_host) {
        return Ok(url);
    }
    Err(Error::Invalid(format!(
        "{} refers to {} without HTTPS",
        authority(base),
        authority(&url)
    )))
}

pub(crate) fn is_loopback(url: &Uri) -> bool {
    host(url) == "localhost"
        || host(url)
            .parse::<IpAddr>()
            .is_ok_and(|address| address.is_loopback())
}

pub(super) async fn dial(url: &Uri) -> io::Result<Connection> {
    let stream = TcpStream::connect((host(url), port(url))).await?;
    stream.set_nodelay(true)?;
    Ok(Box::new(stream))
}

/// If the proxy fails, the host is tried directly: `NO_PROXY` often lacks a site's own registry.
async fn connect(url: &Uri) -> io::Result<Connection> {
    let Some(proxy) = Proxy::for_url(url) else {
        return establish(url, dial(url)).await;
    };
    match establish(url, proxy.tunnel(url)).await {
        Ok(connection) => Ok(connection),
        Err(proxied) => establish(url, dial(url)).await.map_err(|direct| {
            io::Error::other(format!(
                "through the proxy {}: {proxied}; directly: {direct}",
                proxy.url()
            ))
        }),
    }
}

async fn establish(
    url: &Uri,
    transport: impl Future<Output = io::Result<Connection>>,
) -> io::Result<Connection> {
    timeout(CONNECT_TIMEOUT, async { secure(url, transport.await?).await }).await?
}

async fn secure(url: &Uri, stream: Connection) -> io::Result<Connection> {
    if !is_tls(url) {
        return Ok(stream);
    }
    let config = ClientConfig::builder_with_provider(Arc::new(ring::default_provider()))
        .with_safe_default_protocol_versions()
        .map_err(io::Error::other)?
        .with_root_certificates(roots(authority(url)))
        .with_no_client_auth();
    let name = ServerName::try_from(host(url).to_owned()).map_err(io::Error::other)?;
    let stream = TlsConnector::from(Arc::new(config))
        .connect(name, stream)
        .await
        .map_err(|error| {
            io::Error::other(format!(
                "TLS failed: {error} (a private CA belongs in {DOCKER_CAS}/{}/ca.crt)",
                authority(url)
            ))
        })?;
    Ok(Box::new(stream))
}

fn roots(authority: &str) -> RootCertStore {
    static OF_MACHINE: LazyLock<RootCertStore> = LazyLock::new(|| {
        let mut roots = RootCertStore::empty();
        roots.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
        roots
    });
    let files = fs::read_dir(Path::new(DOCKER_CAS).join(authority))
        .into_iter()
        .flatten()
        .flatten();
    let files = files
        .map(|file| file.path())
        .filter(|path| path.extension().is_some_and(|ending| ending == "crt"));
    let mut roots = OF_MACHINE.clone();
    for pem in files.flat_map(fs::read) {
        roots.add_parsable_certificates(CertificateDer::pem_slice_iter(&pem).map_while(Result::ok));
    }
    roots
}

fn authority(url: &Uri) -> &str {
    url.authority().map_or("", Authority::as_str)
}

fn host(url: &Uri) -> &str {
    url.host().unwrap_or_default().trim_matches(['[', ']'])
}

pub(super) fn port(url: &Uri) -> u16 {
    url.port_u16().unwrap_or(if is_tls(url) { 443 } else { 80 })
}

pub(super) fn is_tls(url: &Uri) -> bool {
    url.scheme_str() == Some("https")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn locations_never_lead_to_plain_http_elsewhere() {
        let follow = |base, location| {
            resolve(&Uri::from_static(base), location)
                .ok()
                .map(|url| url.to_string())
        };
        assert_eq!(
            follow("https://registry.internal/v2/", "/a?b").unwrap(),
            "https://registry.internal/a?b"
        );
        assert!(follow("https://registry.internal", "https://storage.internal/a").is_some());
        assert!(follow("http://registry.internal", "http://registry.internal:9000/a").is_some());
        assert_eq!(
            follow("https://registry.internal", "http://registry.internal/a"),
            None
        );
        assert_eq!(
            follow("http://registry.internal", "http://storage.internal/a"),
            None
        );
    }
}
