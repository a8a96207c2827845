//! Connections to a pod: authenticates the client, and delivers to the application with the client's address.

use std::{
    io,
    net::{IpAddr, SocketAddr},
    time::Duration,
};

use skep_net_plan::{
    IpFamily, Ipv6Prefix,
    mesh::{Peer, delivery_source},
};
use tokio::net::TcpStream;

use super::{
    Error,
    flows::{Direction, FlowKey},
    handshake::{self, Opening},
    relay::{self, Stream},
    workload::Workload,
};

/// At a port that accepts plaintext, how long a client that may have a proxy can be silent before the server speaks first.
const DETECTION: Duration = Duration::from_millis(500);

pub(super) async fn serve(
    workload: &Workload,
    stream: TcpStream,
    destination: SocketAddr,
) -> Result<(), Error> {
    let client = stream.peer_addr()?.ip();
    let port = destination.port();
    let peer = workload.cluster.peer(client);
    let is_mtls = match opening(workload, &stream, &peer, port).await? {
        // `skep ping`, or a proxy that gave up.
        Opening::Closed if peer.is_meshed() => return Ok(()),
        opening => opening == Opening::Hello,
    };
    let accepted = async {
        let stream = match is_mtls {
            true => authenticate(workload, stream, client).await?,
            false => Stream::Left(stream),
        };
        Ok((stream, deliver(workload, client, destination).await?))
    };
    let accepted = unless_refused(workload, is_mtls, client, port, accepted).await;
    let key = FlowKey {
        direction: Direction::Inbound,
        peer: workload.cluster.peer(client),
        port,
        is_mtls,
    };
    let meter = workload.flows.connection(key, accepted.is_ok());
    let (stream, application) = accepted?;
    let relayed = async { Ok(relay::relay(stream, Stream::Left(application), Some(meter)).await?) };
    unless_refused(workload, is_mtls, client, port, relayed).await
}

async fn opening(workload: &Workload, stream: &TcpStream, client: &Peer, port: u16) -> io::Result<Opening> {
    let accepts_plaintext = workload.policy.borrow().accepts_plaintext(port);
    match client {
        Peer::External | Peer::Pod { is_meshed: false, .. } => Ok(Opening::Plaintext),
        _ if accepts_plaintext => handshake::peek(stream, DETECTION).await,
        _ => handshake::peek(stream, handshake::TIMEOUT).await,
    }
}

/// Does the work only while the pod's policy accepts the connection.
async fn unless_refused<T>(
    workload: &Workload,
    is_mtls: bool,
    client: IpAddr,
    port: u16,
    work: impl Future<Output = Result<T, Error>>,
) -> Result<T, Error> {
    let mut policy = workload.policy.subscribe();
    let mut work = Box::pin(work);
    while is_mtls || policy.borrow_and_update().accepts_plaintext(port) {
        tokio::select! {
            result = &mut work => return result,
            Ok(()) = policy.changed(), if !is_mtls => {}
        }
    }
    Err(Error::Plaintext { client, port })
}

/// The certificate has to be that of the source address's owner, by which NetworkPolicies have judged the connection.
async fn authenticate(workload: &Workload, stream: TcpStream, client: IpAddr) -> Result<Stream, Error> {
    let (stream, id) = handshake::accept(workload.tls().await?, stream, client).await?;
    let is_owner = |peer: &Peer| peer.id().as_ref() == Some(&id);
    match workload.peer(client, is_owner).await {
        Some(_) => Ok(stream),
        None => Err(Error::WrongIdentity(client, id)),
    }
}

/// A mark holds 32 bits, so an IPv6 client without the pods' prefix appears with the node's address.
async fn deliver(workload: &Workload, client: IpAddr, destination: SocketAddr) -> io::Result<TcpStream> {
    let seen_as = match (client, destination.ip()) {
        (IpAddr::V6(client), IpAddr::V6(own)) if client.segments()[..6] != own.segments()[..6] => {
            workload.node.gateway
        }
        _ => client,
    };
    let mark = u32::from_ne_bytes(Ipv6Prefix::number(seen_as).octets());
    let socket = workload.sockets.marked(mark).await?;
    socket.bind((delivery_source(IpFamily::of(client)), 0).into())?;
    relay::connect(socket, destination).await
}
