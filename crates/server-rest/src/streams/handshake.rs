//! Negotiates the upgrade of an HTTP/1.1 request and its subprotocol.

use bytes::Bytes;
use http::{
    HeaderMap, HeaderName, Response, StatusCode,
    header::{CONNECTION, SEC_WEBSOCKET_ACCEPT, SEC_WEBSOCKET_KEY, SEC_WEBSOCKET_PROTOCOL, UPGRADE},
    request::Parts,
};
use hyper::upgrade::OnUpgrade;
use hyper_util::rt::TokioIo;
use tokio_tungstenite::tungstenite::handshake::derive_accept_key;
use tonic::Status;

use super::{
    channels::Dialect,
    transport::{Framing, Transport},
};

const STREAM_PROTOCOL: HeaderName = HeaderName::from_static("x-stream-protocol-version");

/// How a connection is divided into streams.
#[derive(Clone, Copy, Debug)]
pub(super) enum Protocol {
    Channels(Dialect),
    Spdy,
}

type Named = (&'static str, Protocol);

const fn channels(version: u8, base64: bool) -> Protocol {
    Protocol::Channels(Dialect { version, base64 })
}

const V1: Named = ("channel.k8s.io", channels(1, false));
const V1_BASE64: Named = ("base64.channel.k8s.io", channels(1, true));
const V4: Named = ("v4.channel.k8s.io", channels(4, false));
const V4_BASE64: Named = ("v4.base64.channel.k8s.io", channels(4, true));
const V5: Named = ("v5.channel.k8s.io", channels(5, false));

/// The subprotocols of a subresource.
pub(super) struct Supported {
    websocket: &'static [Named],
    spdy: &'static [Named],
}

pub(super) const COMMAND: Supported = Supported {
    websocket: &[V5, V4, V4_BASE64, V1, V1_BASE64],
    spdy: &[("v4.channel.k8s.io", Protocol::Spdy)],
};

pub(super) const PORT_FORWARD: Supported = Supported {
    websocket: &[("SPDY/3.1+portforward.k8s.io", Protocol::Spdy), V4, V4_BASE64],
    spdy: &[("portforward.k8s.io", Protocol::Spdy)],
};

/// One stream, so its messages name no channel.
pub(super) const LOG: Supported = Supported {
    websocket: &[("binary.k8s.io", V1.1), ("base64.binary.k8s.io", V1_BASE64.1)],
    spdy: &[],
};

/// The subprotocol has no effect on a watch. Browsers have to name one beside their token.
pub(super) const WATCH: Supported = Supported {
    websocket: &[
        ("binary.k8s.io", V1.1),
        ("base64.binary.k8s.io", V1.1),
        V1,
        V4,
        V5,
    ],
    spdy: &[],
};

/// An accepted upgrade, which completes once the response is sent.
pub(super) struct Handshake {
    pub(super) protocol: Protocol,
    pub(super) framing: Framing,
    upgrade: OnUpgrade,
}

impl Handshake {
    pub(super) fn accept(
        request: &mut Parts,
        supported: &Supported,
    ) -> Result<(Self, Response<Bytes>), Status> {
        let headers = &request.headers;
        let key = headers.get(SEC_WEBSOCKET_KEY).filter(|_| is_websocket(headers));
        let upgrade = request
            .extensions
            .remove::<OnUpgrade>()
            .filter(|_| key.is_some() || is_requested(headers, "SPDY/3.1"));
        let upgrade = upgrade.ok_or_else(|| {
            Status::invalid_argument("Upgrade request required: use HTTP/1.1 with WebSocket or SPDY/3.1")
        })?;
        let response = Response::builder()
            .status(StatusCode::SWITCHING_PROTOCOLS)
            .header(CONNECTION, "Upgrade");
        let (mut response, header) = match key {
            Some(key) => {
                let accepted = response.header(SEC_WEBSOCKET_ACCEPT, derive_accept_key(key.as_bytes()));
                (accepted.header(UPGRADE, "websocket"), SEC_WEBSOCKET_PROTOCOL)
            }
            None => (response.header(UPGRADE, "SPDY/3.1"), STREAM_PROTOCOL),
        };
        // A WebSocket client need not name a subprotocol.
        let mut protocol = V1.1;
        if key.is_none() || headers.contains_key(&header) {
            let name;
            (name, protocol) = choose(
                headers,
                &header,
                key.map_or(supported.spdy, |_| supported.websocket),
            )?;
            response = response.header(header, name);
        }
        let framing = match protocol {
            _ if key.is_none() => Framing::None,
            Protocol::Channels(Dialect { base64: true, .. }) => Framing::Text,
            _ => Framing::Binary,
        };
        let response = response.body(Bytes::new()).expect("the headers are ASCII");
        Ok((
            Self {
                protocol,
                framing,
                upgrade,
            },
            response,
        ))
    }

    /// Runs `serve` on the upgraded connection.
    pub(super) fn spawn<F: Future<Output = ()> + Send>(
        self,
        serve: impl FnOnce(Transport) -> F + Send + 'static,
    ) {
        tokio::spawn(async move {
            match self.upgrade.await {
                Ok(connection) => serve(Transport::spawn(TokioIo::new(connection), self.framing)).await,
                Err(error) => tracing::debug!(%error, "a client left during the upgrade"),
            }
        });
    }
}

/// True if the request asks for an upgrade to WebSocket.
pub(crate) fn is_websocket(headers: &HeaderMap) -> bool {
    is_requested(headers, "websocket")
}

fn is_requested(headers: &HeaderMap, protocol: &str) -> bool {
    values(headers, &UPGRADE).any(|value| value.eq_ignore_ascii_case(protocol))
}

/// The first offer that is supported. The error does not quote the offers: a browser's token is among them.
fn choose(headers: &HeaderMap, header: &HeaderName, supported: &[Named]) -> Result<Named, Status> {
    let chosen = values(headers, header).find_map(|offer| supported.iter().find(|(name, _)| *name == offer));
    chosen.copied().ok_or_else(|| {
        let names: Vec<&str> = supported.iter().map(|(name, _)| *name).collect();
        Status::invalid_argument(format!(
            "{header}: no supported protocol is offered: use {}",
            names.join(" or ")
        ))
    })
}

fn values<'a>(headers: &'a HeaderMap, name: &HeaderName) -> impl Iterator<Item = &'a str> {
    let lines = headers
        .get_all(name)
        .into_iter()
        .filter_map(|line| line.to_str().ok());
    lines.flat_map(|line| line.split(',')).map(str::trim)
}
