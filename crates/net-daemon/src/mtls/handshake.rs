//! The TLS handshake between two proxies.

use std::{io, net::IpAddr, time::Duration};

use skep_api::mtls::SpiffeId;
use skep_pki::{WorkloadTls, spiffe_id_of};
use tokio::{net::TcpStream, time::timeout};
use tokio_rustls::{TlsAcceptor, TlsConnector, TlsStream};

use super::{
    Error,
    relay::{self, Stream},
};

pub(super) const TIMEOUT: Duration = Duration::from_secs(10);

/// The type of a TLS record with handshake messages.
const HANDSHAKE_RECORD: u8 = 22;

/// A proxy's ClientHello is shorter, and arrives in one segment.
const HELLO_BYTES_MAX: usize = 512;

/// The classification of a connection's first bytes.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Opening {
    /// With the ClientHello of a proxy.
    Hello,
    /// With other bytes, or with silence.
    Plaintext,
    Closed,
}

/// The first bytes stay in the stream.
pub(super) async fn peek(stream: &TcpStream, within: Duration) -> io::Result<Opening> {
    let mut bytes = [0; HELLO_BYTES_MAX];
    let Ok(length) = timeout(within, stream.peek(&mut bytes)).await else {
        return Ok(Opening::Plaintext);
    };
    let alpn = WorkloadTls::PROTOCOL;
    Ok(match &bytes[..length?] {
        [] => Opening::Closed,
        [HANDSHAKE_RECORD, rest @ ..] if rest.windows(alpn.len()).any(|part| part == alpn) => Opening::Hello,
        _ => Opening::Plaintext,
    })
}

/// Returns the verified identity of the client.
pub(super) async fn accept(
    tls: WorkloadTls,
    stream: TcpStream,
    client: IpAddr,
) -> Result<(Stream, SpiffeId), Error> {
    let handshake = TlsAcceptor::from(tls.server).accept(stream);
    finish(handshake)
        .await
        .map_err(|error| Error::Handshake(client, error))
}

/// Returns the verified identity of the server.
pub(super) async fn connect(
    tls: WorkloadTls,
    stream: TcpStream,
    server: IpAddr,
) -> Result<(Stream, SpiffeId), Error> {
    let handshake = TlsConnector::from(tls.client).connect(server.into(), stream);
    finish(handshake)
        .await
        .map_err(|error| Error::Handshake(server, error))
}

async fn finish<S: Into<TlsStream<TcpStream>>>(
    handshake: impl Future<Output = io::Result<S>>,
) -> io::Result<(Stream, SpiffeId)> {
    let stream: TlsStream<TcpStream> = timeout(TIMEOUT, handshake).await??.into();
    let (socket, session) = stream.get_ref();
    let id = session.peer_certificates().and_then(spiffe_id_of);
    // TLS detects truncation without a reset, which would discard unsent data.
    relay::close_gracefully(socket)?;
    Ok((
        Stream::Right(Box::new(stream)),
        id.ok_or(io::ErrorKind::PermissionDenied)?,
    ))
}
