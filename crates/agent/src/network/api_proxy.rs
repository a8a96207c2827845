//! The endpoint of the service `kubernetes`: relays pods' TCP connections to the server over the agent's connection.
//!
//! TLS ends at the server, so a pod authenticates as itself and gains nothing from the node's credentials. A
//! connection is closed with the agent's session, so that its client dials again, and reaches the next server.

use std::{
    collections::BTreeMap,
    io,
    net::{IpAddr, SocketAddr},
    sync::Arc,
    time::Duration,
};

use futures::{StreamExt, stream};
use skep_agent_node::{Connection, Link};
use skep_api::{Exposure, Service};
use skep_grpc::node_client::NodeClient;
use skep_net_kernel::NodeNetwork;
use skep_proto::ApiChunk;
use tokio::{
    io::AsyncWriteExt,
    net::{TcpListener, TcpStream},
    sync::Semaphore,
    task::JoinSet,
};
use tokio_util::{io::ReaderStream, task::AbortOnDropHandle};

use super::Network;

/// With all tunnels, their flow-control windows stay below that of the connection, which also carries heartbeats.
const CONNECTIONS_MAX: usize = 240;
const CONNECTIONS_PER_POD_MAX: usize = 64;

/// For all clients outside the cluster together, so that pods keep their share.
const CONNECTIONS_FROM_OUTSIDE_MAX: usize = 128;

const CHUNK_BYTES: usize = 16 << 10;

/// The pause after a failed accept, as when the process is out of file descriptors.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

/// A listening proxy; dropping it closes all connections.
pub(super) struct ApiProxy {
    pub(super) address: SocketAddr,
    _task: AbortOnDropHandle<()>,
}

impl ApiProxy {
    /// Listens on the first address of the node's pod CIDR; `None` in a simulated network.
    pub(super) async fn start(
        network: &Arc<Network>,
        node: &NodeNetwork,
        link: &Arc<Link>,
    ) -> io::Result<Option<Self>> {
        let listen = |port| network.dataplane.listen(SocketAddr::new(node.gateway(), port));
        let listener = match listen(Service::API_TARGET_PORT).await {
            Err(error) if error.kind() == io::ErrorKind::AddrInUse => listen(0).await,
            listener => listener,
        };
        let Some(listener) = listener? else {
            return Ok(None);
        };
        Ok(Some(Self {
            address: listener.local_addr()?,
            _task: AbortOnDropHandle::new(tokio::spawn(accept(
                listener,
                network.clone(),
                node.clone(),
                Arc::clone(link),
            ))),
        }))
    }
}

async fn accept(listener: TcpListener, network: Arc<Network>, node: NodeNetwork, link: Arc<Link>) {
    let mut relays = JoinSet::new();
    let mut quotas = BTreeMap::<Option<IpAddr>, Arc<Semaphore>>::new();
    loop {
        let Ok((stream, peer)) = listener.accept().await else {
            tokio::time::sleep(ACCEPT_PAUSE).await;
            continue;
        };
        // A server that listens on loopback must not become reachable for other machines unless that is configured.
        let is_local = node.primary.block(node.pods).contains(peer.ip())
            || peer.ip() == node.address
            || network.planner().is_in_own_block(peer.ip());
        let is_admitted = is_local || is_announced(&network);
        let Some((connection, session_ended)) = link.session().filter(|_| is_admitted) else {
            continue;
        };
        while relays.try_join_next().is_some() {}
        let (client, limit) = if is_local {
            (Some(peer.ip()), CONNECTIONS_PER_POD_MAX)
        } else {
            (None, CONNECTIONS_FROM_OUTSIDE_MAX)
        };
        let quota = quotas
            .entry(client)
            .or_insert_with(|| Semaphore::new(limit).into());
        let permit = Arc::clone(quota).try_acquire_owned().ok();
        let Some(permit) = permit.filter(|_| relays.len() < CONNECTIONS_MAX) else {
            tracing::debug!(%peer, "too many connections to the API");
            continue;
        };
        relays.spawn(async move {
            let relayed = session_ended.run_until_cancelled(relay(stream, peer, connection));
            if let Some(Err(error)) = relayed.await {
                tracing::debug!(%peer, %error, "a connection to the API broke");
            }
            drop(permit);
        });
    }
}

/// True if the service has an address of a pool.
fn is_announced(network: &Network) -> bool {
    let exposure = network.with_facts(|facts| facts.get::<Service>(&Service::api_key())?.exposure());
    exposure == Some(Exposure::Pool)
}

async fn relay(stream: TcpStream, peer: SocketAddr, connection: Connection) -> io::Result<()> {
    stream.set_nodelay(true)?;
    let (reader, mut writer) = stream.into_split();
    let first = ApiChunk {
        peer: peer.to_string(),
        ..ApiChunk::default()
    };
    let chunks = ReaderStream::with_capacity(reader, CHUNK_BYTES).filter_map(|data| async {
        Some(ApiChunk {
            data: data.ok()?.into(),
            ..ApiChunk::default()
        })
    });
    let answer = NodeClient::new(connection)
        .api_connection(stream::iter([first]).chain(chunks))
        .await;
    let mut answer = answer.map_err(io::Error::other)?.into_inner();
    while let Some(chunk) = answer.message().await.map_err(io::Error::other)? {
        writer.write_all(&chunk.data).await?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use skep_agent_node::{
        config::AgentConfig,
        link::{Bearer, ServerResponse},
    };
    use skep_api::{PrimaryFamily, Time};
    use skep_net_kernel::Memory;
    use tokio::{io::AsyncReadExt, time::timeout};
    use tonic::{service::interceptor::InterceptedService, transport::Endpoint};

    use super::*;

    #[tokio::test]
    async fn a_connection_to_a_silent_server_is_closed_with_the_session() {
        let server = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let endpoint = Endpoint::from_shared(format!("http://{}", server.local_addr().unwrap())).unwrap();
        let link = Arc::new(Link::new(Time::from_secs(0)));
        link.up(
            "silent",
            InterceptedService::new(endpoint.connect_lazy(), Bearer(None)),
        );
        let block: skep_api::Cidr = "127.0.0.0/24".parse().unwrap();
        let node = NodeNetwork {
            owner: String::new(),
            cluster: block,
            pods: block,
            additional: Vec::new(),
            services: block,
            address: block.address,
            vxlan: true,
            mtu_max: None,
            resolver: None,
            ipv6: None,
            primary: PrimaryFamily::default(),
        };
        let (network, _commands) = Network::new(&AgentConfig::default(), Arc::new(Memory::default()));
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let mut pod = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
        tokio::spawn(accept(listener, Arc::new(network), node, Arc::clone(&link)));

        let _relayed = server.accept().await.unwrap();
        link.down(Time::from_secs(1), "it does not answer", ServerResponse::None);
        let read = timeout(Duration::from_secs(30), pod.read(&mut [0])).await;
        assert_eq!(read.unwrap().unwrap(), 0);
    }
}
