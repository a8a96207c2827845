//! Requests to a registry, with the CAs of the machine and of Docker.

use std::{fs, path::Path, time::Duration};

use bytes::Bytes;
use http::{
    Response, Uri,
    request::Builder,
    uri::{Authority, PathAndQuery},
};
use skep_http::{
    Trust,
    url::{is_loopback, is_tls},
};

use crate::{
    ByteStream, Error, Result,
    http_client::{Body, exchange, full},
};

const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
const IDLE_TIMEOUT: Duration = Duration::from_secs(60);
const DOCKER_CAS: &str = "/etc/docker/certs.d";

pub(super) async fn send_bytes(
    url: &Uri,
    ca: &[u8],
    request: Builder,
    body: Bytes,
) -> Result<Response<ByteStream>> {
    let has_body = request.method_ref().is_some_and(|method| !method.is_safe());
    let request = if has_body {
        request.header("content-length", body.len())
    } else {
        request
    };
    send(url, ca, request, full(body)).await
}

/// `ca` is a further CA in PEM, or empty.
pub(super) async fn send(url: &Uri, ca: &[u8], request: Builder, body: Body) -> Result<Response<ByteStream>> {
    let peer = authority(url);
    let request = request
        .uri(url.path_and_query().map_or("/", PathAndQuery::as_str))
        .header("host", peer)
        .body(body);
    let request =
        request.map_err(|error| Error::Invalid(format!("cannot make a request to {peer}: {error}")))?;
    let connection = skep_http::connect(url, &trust(peer, ca), CONNECT_TIMEOUT, CONNECT_TIMEOUT).await;
    let connection = connection.map_err(|error| {
        let hint = format!(" (a private CA belongs in {DOCKER_CAS}/{peer}/ca.crt)");
        let hint = if error.is_tls() { hint.as_str() } else { "" };
        Error::Unavailable(format!("cannot connect to {peer}: {error}{hint}"))
    })?;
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

/// The machine's CAs, those that Docker has for the registry, and `ca`.
fn trust(authority: &str, ca: &[u8]) -> Trust {
    let files = fs::read_dir(Path::new(DOCKER_CAS).join(authority))
        .into_iter()
        .flatten()
        .flatten();
    let files = files
        .map(|file| file.path())
        .filter(|path| path.extension().is_some_and(|ending| ending == "crt"));
    Trust::MachineAnd(files.flat_map(fs::read).chain([ca.to_vec()]).collect())
}

fn authority(url: &Uri) -> &str {
    url.authority().map_or("", Authority::as_str)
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
