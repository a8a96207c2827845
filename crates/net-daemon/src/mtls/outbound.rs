//! Connections from a pod: TLS to endpoints that have a proxy, plaintext to the others. A Service with routes gets the HTTP proxy.

use std::{io, net::SocketAddr, sync::Arc, time::Duration};

use skep_api::mtls::SpiffeId;
use skep_net_ingress::{Dialer, MeshConnection};
use skep_net_plan::mesh::{PROXY_MARK, Peer};
use tokio::{net::TcpStream, time::sleep};

use super::{
    Error,
    flows::{Direction, FlowKey, Meter},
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
    workload: &Arc<Workload>,
    application: TcpStream,
    destination: SocketAddr,
) -> Result<(), Error> {
    let peer = workload.cluster.peer(destination.ip());
    if let (Some(proxy), Peer::Service(service), SpiffeId::Account(account)) =
        (workload.cluster.routes(), &peer, workload.cluster.id())
    {
        let ends = MeshConnection {
            client: application.peer_addr()?.ip(),
            namespace: account.namespace.clone(),
            service: service.clone(),
            port: destination.port(),
        };
        if proxy.has_routes(&ends) {
            // HTTP marks the end of its messages itself.
            relay::close_gracefully(&application)?;
            let workload = Arc::clone(workload);
            let dialer = Dialer::new(move |endpoint| dial(Arc::clone(&workload), endpoint));
            Box::pin(Arc::clone(proxy).serve(application, ends, dialer)).await;
            return Ok(());
        }
    }
    let (server, meter) = open(workload, peer, destination).await?;
    Ok(relay::relay(Stream::Left(application), server, meter).await?)
}

/// Connects to the endpoint that a route has chosen. The connection is the pod's own, so policies judge it by that endpoint.
async fn dial(workload: Arc<Workload>, endpoint: SocketAddr) -> io::Result<Stream> {
    match open(&workload, workload.cluster.peer(endpoint.ip()), endpoint).await {
        Ok((Stream::Left(stream), _)) => relay::close_gracefully(&stream).map(|()| Stream::Left(stream)),
        Ok((stream, _)) => Ok(stream),
        Err(Error::Io(error)) => Err(error),
        Err(error) => {
            workload.cluster.report(&error);
            Err(io::Error::other(error))
        }
    }
}

async fn open(
    workload: &Workload,
    peer: Peer,
    destination: SocketAddr,
) -> Result<(Stream, Option<Meter>), Error> {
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
    Ok((server?, meter))
}

/// Updates `key` once the endpoint is known.
async fn connect(workload: &Workload, destination: SocketAddr, key: &mut FlowKey) -> Result<Stream, Error> {
    let stream = relay::connect(workload.sockets.marked(PROXY_MARK).await?, destination).await?;
    let source = stream.local_addr()?;
    // A route has chosen the pod itself, and the node has not seen the connection.
    if source.ip() == destination.ip() {
        key.is_mtls = false;
        return Ok(Stream::Left(stream));
    }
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
