//! Passes a request on to a pod or an extension server, and its response back: streamed, also after an upgrade.

use http::{
    HeaderMap, HeaderName, HeaderValue, Request, StatusCode, Uri, Version,
    header::{self, CONNECTION, SEC_WEBSOCKET_PROTOCOL, UPGRADE},
    request::Parts,
};
use hyper::upgrade::OnUpgrade;
use hyper_util::rt::TokioIo;
use skep_http::Connection;
use tonic::body::Body;

use crate::{ApiError, Response, Result};

/// Headers about one connection (RFC 9110, section 7.6.1).
const HOP_BY_HOP: [HeaderName; 8] = [
    CONNECTION,
    HeaderName::from_static("keep-alive"),
    HeaderName::from_static("proxy-connection"),
    header::PROXY_AUTHENTICATE,
    header::TE,
    header::TRAILER,
    header::TRANSFER_ENCODING,
    UPGRADE,
];

/// Prefixes of the headers that identify the caller.
const CREDENTIALS: [&str; 4] = [
    "authorization",
    "proxy-authorization",
    "impersonate-",
    "x-remote-",
];

/// The subprotocol in which browsers send their token.
const TOKEN_PROTOCOL: &str = "base64url.bearer.authorization.k8s.io.";

/// A request on its way, without the caller's credentials.
pub(crate) struct Relayed {
    pub request: Request<Body>,
    upgrade: Option<OnUpgrade>,
}

impl Relayed {
    /// `url` is a path with its query.
    pub(crate) fn new(mut head: Parts, body: Body, url: Uri) -> Self {
        let protocol = head.headers.get(UPGRADE).cloned();
        let upgrade = head.extensions.remove::<OnUpgrade>();
        remove_hop_by_hop(&mut head.headers);
        remove_credentials(&mut head.headers);
        if let Some(protocol) = protocol.filter(|_| upgrade.is_some()) {
            head.headers
                .insert(CONNECTION, HeaderValue::from_static("Upgrade"));
            head.headers.insert(UPGRADE, protocol);
        }
        // HTTP/2 names the host in the URL, and may split the cookies.
        if let Some(host) = head.uri.authority().and_then(|host| host.as_str().parse().ok()) {
            head.headers.entry(header::HOST).or_insert(host);
        }
        let cookies: Vec<_> = head
            .headers
            .get_all(header::COOKIE)
            .iter()
            .map(HeaderValue::as_bytes)
            .collect();
        if let (2.., Ok(joined)) = (
            cookies.len(),
            HeaderValue::from_bytes(&cookies.join(b"; ".as_slice())),
        ) {
            head.headers.insert(header::COOKIE, joined);
        }
        let mut request = Request::new(body);
        *request.method_mut() = head.method;
        *request.uri_mut() = url;
        *request.headers_mut() = head.headers;
        Self { request, upgrade }
    }

    /// Returns once the head of the response has arrived.
    pub(crate) async fn send(self, connection: Connection) -> Result<Response> {
        let mut response = skep_http::send(connection, self.request)
            .await
            .map_err(|error| unreachable(&error))?;
        if response.status() != StatusCode::SWITCHING_PROTOCOLS {
            remove_hop_by_hop(response.headers_mut());
        } else if let Some(client) = self.upgrade {
            tokio::spawn(splice(client, hyper::upgrade::on(&mut response)));
        } else {
            return Err(unreachable(&"it switched protocols unasked"));
        }
        *response.version_mut() = Version::default();
        Ok(response.map(Body::new))
    }
}

/// Begins with Kubernetes' words, which clients look for.
pub(crate) fn unreachable(why: &dyn std::fmt::Display) -> ApiError {
    ApiError::new(
        StatusCode::SERVICE_UNAVAILABLE,
        format!("error trying to reach service: {why}"),
    )
}

/// Copies both ways until either side closes.
async fn splice(client: OnUpgrade, server: OnUpgrade) {
    let Ok((client, server)) = futures::future::try_join(client, server).await else {
        return;
    };
    let (mut from_client, mut to_client) = tokio::io::split(TokioIo::new(client));
    let (mut from_server, mut to_server) = tokio::io::split(TokioIo::new(server));
    tokio::select! {
        _ = tokio::io::copy(&mut from_client, &mut to_server) => {}
        _ = tokio::io::copy(&mut from_server, &mut to_client) => {}
    }
}

fn remove_hop_by_hop(headers: &mut HeaderMap) {
    let named: Vec<HeaderName> = listed(headers, &CONNECTION)
        .filter_map(|name| name.parse().ok())
        .collect();
    for name in named.into_iter().chain(HOP_BY_HOP) {
        headers.remove(name);
    }
}

fn remove_credentials(headers: &mut HeaderMap) {
    let is_credential = |name: &&HeaderName| CREDENTIALS.iter().any(|start| name.as_str().starts_with(start));
    let names: Vec<_> = headers.keys().filter(is_credential).cloned().collect();
    for name in names {
        headers.remove(name);
    }
    let offers = listed(headers, &SEC_WEBSOCKET_PROTOCOL).filter(|offer| !offer.starts_with(TOKEN_PROTOCOL));
    let offers = HeaderValue::from_bytes(offers.collect::<Vec<_>>().join(", ").as_bytes()).ok();
    headers.remove(SEC_WEBSOCKET_PROTOCOL);
    if let Some(offers) = offers.filter(|offers| !offers.is_empty()) {
        headers.insert(SEC_WEBSOCKET_PROTOCOL, offers);
    }
}

fn listed<'a>(headers: &'a HeaderMap, name: &HeaderName) -> impl Iterator<Item = &'a str> + use<'a> {
    let lines = headers
        .get_all(name)
        .into_iter()
        .filter_map(|line| line.to_str().ok());
    lines.flat_map(|line| line.split(',')).map(str::trim)
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncReadExt, AsyncWriteExt};

    use super::*;

    #[test]
    fn the_credentials_of_the_caller_stay_behind() {
        let request = Request::get("https://api.example/a")
            .header("authorization", "Bearer secret")
            .header("impersonate-user", "ann")
            .header("x-remote-group", "system:masters")
            .header(
                "sec-websocket-protocol",
                format!("chat, {TOKEN_PROTOCOL}c2VjcmV0"),
            )
            .header("connection", "x-hop")
            .header("x-hop", "1")
            .header("cookie", "a=1")
            .header("cookie", "b=2");
        let relayed = Relayed::new(
            request.body(()).unwrap().into_parts().0,
            Body::empty(),
            Uri::default(),
        );
        let headers = relayed.request.headers().iter();
        let mut sent: Vec<_> = headers
            .map(|(name, value)| format!("{name}: {}", value.to_str().unwrap()))
            .collect();
        sent.sort();
        assert_eq!(
            sent,
            [
                "cookie: a=1; b=2",
                "host: api.example",
                "sec-websocket-protocol: chat"
            ]
        );
    }

    #[tokio::test]
    async fn an_upgraded_connection_carries_both_directions() {
        const SWITCH: &str = "HTTP/1.1 101 Switching Protocols\r\nconnection: Upgrade\r\nupgrade: chat\r\n";
        async fn head(connection: &mut tokio::io::DuplexStream) -> String {
            let mut head = String::new();
            while !head.ends_with("\r\n\r\n") {
                head.push(connection.read_u8().await.unwrap().into());
            }
            head
        }
        let (mut client, front) = tokio::io::duplex(1024);
        let (back, mut pod) = tokio::io::duplex(1024);
        let back = std::sync::Mutex::new(Some(back));
        let service = hyper::service::service_fn(move |request: Request<hyper::body::Incoming>| {
            let (head, body) = request.into_parts();
            Relayed::new(head, Body::new(body), Uri::default())
                .send(Box::new(back.lock().unwrap().take().unwrap()))
        });
        let served =
            hyper::server::conn::http1::Builder::new().serve_connection(TokioIo::new(front), service);
        tokio::spawn(served.with_upgrades());

        client
            .write_all(b"GET /a HTTP/1.1\r\nconnection: Upgrade\r\nupgrade: chat\r\n\r\n")
            .await
            .unwrap();
        assert!(head(&mut pod).await.contains("upgrade: chat"));
        pod.write_all(format!("{SWITCH}\r\n1").as_bytes()).await.unwrap();
        assert!(head(&mut client).await.starts_with("HTTP/1.1 101"));
        client.write_u8(b'2').await.unwrap();
        assert_eq!(
            [client.read_u8().await.unwrap(), pod.read_u8().await.unwrap()],
            *b"12"
        );
    }
}
