//! Connections from a pod: TLS to endpoints that have a proxy, plaintext to the others.

use std::{net::SocketAddr, time::Duration};

use skep_net_plan::mesh::{PROXY_MARK, Peer};
use tokio::{net::TcpStream, time::sleep};

use super::{
    Error,
    flows::{Direction, FlowKey},
    handshake,
    relay::{self, Stream},
    workload::Workload,
};

/// The pauses before further handshakes: nodes learn of a changed label or a reused address at different times.
const RETRY_PAUSES: [Duration; 3] = [
    Duration::from_millis(50),
    Duration::from_millis(250),
    Duration::from_secs(1),
];

pub(super) async fn serve(
    workload: &Workload,
    application: TcpStream,
    destination: SocketAddr,
) -> Result<(), Error> {
    let peer = workload.cluster.peer(destination.ip());
    let mut key = FlowKey {
        direction: Direction::Outbound,
        is_mtls: peer.is_meshed(),
        peer,
        port: destination.port(),
    };
    let mut pauses = RETRY_PAUSES.into_iter();
    let server = loop {
        match (connect(workload, destination, &mut key).await, pauses.next()) {
            (Err(Error::Handshake(..) | Error::WrongIdentity(..)), Some(pause)) => sleep(pause).await,
            (result, _) => break result,
        }
    };
    // The server's proxy counts the connections that reach it.
    let meter = (!key.is_mtls || server.is_err()).then(|| workload.flows.connection(key, server.is_ok()));
    Ok(relay::relay(Stream::Left(application), server?, meter).await?)
}

/// Updates `key` once the endpoint is known.
async fn connect(workload: &Workload, destination: SocketAddr, key: &mut FlowKey) -> Result<Stream, Error> {
    let stream = relay::connect(workload.sockets.marked(PROXY_MARK).await?, destination).await?;
    let source = stream.local_addr()?;
    let translated = workload.node.conntrack.translated(source, destination)?;
    let server = translated.server.ip();
    let peer = workload.peer(server, |peer| *peer != Peer::Unknown).await;
    key.peer = peer.ok_or(Error::UnknownPeer(server))?;
    key.port = translated.server.port();
    // A connection of a pod to itself returns from the node's address, and so bypasses the inbound proxy.
    key.is_mtls = key.peer.is_meshed() && server != source.ip();
    if server == source.ip() && translated.client.ip() != workload.node.gateway {
        // Masquerading chose another address of the machine, which the inbound proxy would refuse.
        drop(stream);
        let socket = workload.sockets.marked(PROXY_MARK).await?;
        return Ok(Stream::Left(relay::connect(socket, translated.server).await?));
    }
    if !key.is_mtls {
        return Ok(Stream::Left(stream));
    }
    match handshake::connect(workload.tls().await?, stream, server).await? {
        (stream, id) if key.peer.id().as_ref() == Some(&id) => Ok(stream),
        (_, id) => Err(Error::WrongIdentity(server, id)),
    }
}
