//! Direct connections between nodes, over mutual TLS.
//!
//! Nodes do not know which certificates are revoked. So each request also needs a ticket for its blob, which the serving
//! node hands out only through a server.

use std::{
    collections::BTreeMap,
    io,
    net::SocketAddr,
    sync::{Arc, Mutex},
    time::Duration,
};

use async_trait::async_trait;
use hyper_util::{
    rt::{TokioExecutor, TokioIo, TokioTimer},
    server::conn::auto,
    service::TowerToHyperService,
};
use ring::{hmac, rand::SystemRandom};
use skep_grpc::blobs_server::{Blobs, BlobsServer};
use skep_image_registry::{Descriptor, Digest, Error, Result};
use skep_pki::{Connector, Identity, Listener, Stream, Tls, Wire, identity_of};
use skep_proto::{BlobReply, BlobRequest, ImagesDone, blob_request::Operation};
use skep_sys::Locked;
use tokio::{
    sync::Semaphore,
    time::{Instant, sleep, timeout},
};
use tokio_rustls::TlsAcceptor;
use tokio_util::sync::{CancellationToken, DropGuard};
use tonic::{Request, Response, Status, codegen::StdError};

use super::Node;
use crate::{
    Access,
    link::{Connection, Link},
};

/// Smaller blobs are not worth a handshake.
const DIRECT_BYTES_MIN: u64 = 16 << 10;
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(5);
const UNREACHABLE_FOR: Duration = Duration::from_secs(120);
const KEEPALIVE_INTERVAL: Duration = Duration::from_secs(30);
const ACCEPT_RETRY_DELAY: Duration = Duration::from_secs(1);
const CONNECTIONS_MAX: usize = 128;
const STREAMS_MAX: u32 = 16;

/// How a node connects to other nodes.
#[derive(Clone)]
pub struct Peering {
    /// The node's certificate and the cluster's CAs.
    pub tls: Tls,
    /// TCP, or a simulated network.
    pub wire: Wire,
    /// Where to listen at present; `None` while the node has no address. If the port is taken, any free one is used.
    pub address: Arc<dyn Fn() -> Option<SocketAddr> + Send + Sync>,
}

#[derive(Default)]
pub(super) struct Peers {
    listening: tokio::sync::Mutex<Option<OpenPort>>,
    unreachable: Mutex<BTreeMap<String, Instant>>,
}

/// An open port; dropping this closes it.
struct OpenPort {
    address: SocketAddr,
    tickets: hmac::Key,
    _close: DropGuard,
}

#[derive(Clone)]
struct BlobsService {
    node: Node,
    tickets: hmac::Key,
}

impl Node {
    /// A direct link if possible, or else one through the server.
    pub(super) async fn link(&self, peer: &str, blob: &Descriptor) -> Result<Link> {
        let relayed = self.cluster()?.link(peer, blob.digest);
        let unreachable = &self.0.peers.unreachable;
        unreachable
            .locked()
            .retain(|_, since| since.elapsed() < UNREACHABLE_FOR);
        let is_worth_trying = blob.size >= DIRECT_BYTES_MIN && !unreachable.locked().contains_key(peer);
        let Some(peering) = self.peering().filter(|_| is_worth_trying) else {
            return Ok(relayed);
        };
        let Some(introduction) = Error::optional(relayed.send(Operation::Introduce(ImagesDone {})).await)?
        else {
            return Ok(relayed);
        };
        Ok(connect(peering, &relayed, introduction)
            .await
            .unwrap_or_else(|error| {
                tracing::info!(peer, %error, "no direct connection: blobs pass through the server");
                unreachable.locked().insert(peer.to_owned(), Instant::now());
                relayed
            }))
    }

    /// Opens the port on first use, and again after the node's address has changed. `NotFound` if the node cannot listen.
    pub(super) async fn introduce(&self, digest: Digest) -> Result<BlobReply> {
        let listening = self.listen().await;
        let (address, key) =
            listening.map_err(|error| Error::NotFound(format!("no port for other nodes: {error}")))?;
        let ticket = hmac::sign(&key, digest.to_string().as_bytes()).as_ref().to_vec();
        Ok(BlobReply {
            address: address.to_string(),
            ticket,
            ..BlobReply::default()
        })
    }

    fn peering(&self) -> Option<&Peering> {
        self.0.uplink.get()?.peering.as_ref()
    }

    async fn listen(&self) -> io::Result<(SocketAddr, hmac::Key)> {
        let Peering { tls, wire, address } =
            self.peering().ok_or_else(|| io::Error::other("no certificate"))?;
        let address = address().ok_or_else(|| io::Error::other("no address"))?;
        let mut listening = self.0.peers.listening.lock().await;
        if let Some(open) = listening
            .as_ref()
            .filter(|open| open.address.ip() == address.ip())
        {
            return Ok((open.address, open.tickets.clone()));
        }
        let listener = match wire.listen(address).await {
            Ok(listener) => listener,
            Err(_) => wire.listen(SocketAddr::new(address.ip(), 0)).await?,
        };
        let key = hmac::Key::generate(hmac::HMAC_SHA256, &SystemRandom::new())
            .map_err(|_| io::Error::other("no randomness"))?;
        let address = listener.local_addr()?;
        let service = BlobsService {
            node: self.clone(),
            tickets: key.clone(),
        };
        let close = CancellationToken::new();
        let accepting = service.accept(listener, tls.server_config().into());
        *listening = Some(OpenPort {
            address,
            tickets: key.clone(),
            _close: close.clone().drop_guard(),
        });
        self.spawn(async move {
            close.run_until_cancelled(accepting).await;
        });
        Ok((address, key))
    }
}

async fn connect(peering: &Peering, relayed: &Link, introduction: BlobReply) -> io::Result<Link> {
    let address: SocketAddr = introduction.address.parse().map_err(io::Error::other)?;
    let connector = Connector::new(peering.tls.node_client_config(&relayed.node)).over(&peering.wire);
    let endpoint = skep_pki::endpoint(&address.to_string()).map_err(io::Error::other)?;
    let connection = Connection::Direct {
        channel: endpoint.connect_with_connector_lazy(connector),
        ticket: introduction.ticket,
    };
    let link = Link {
        connection,
        ..relayed.clone()
    };
    // In TLS 1.3, only the first answer shows that the peer accepts this node's certificate.
    timeout(HANDSHAKE_TIMEOUT, link.stat())
        .await?
        .map_err(io::Error::other)?;
    Ok(link)
}

impl BlobsService {
    async fn accept(self, mut listener: Listener, tls: TlsAcceptor) {
        let slots = Arc::new(Semaphore::new(CONNECTIONS_MAX));
        while let Ok(slot) = Arc::clone(&slots).acquire_owned().await {
            let Ok((stream, from)) = listener.accept().await else {
                sleep(ACCEPT_RETRY_DELAY).await;
                continue;
            };
            let served = self.clone().serve(stream, tls.clone());
            self.node.spawn(async move {
                let _slot = slot;
                if let Err(error) = served.await {
                    tracing::debug!(%from, %error, "a connection for blobs ended");
                }
            });
        }
    }

    async fn serve(self, stream: Stream, tls: TlsAcceptor) -> Result<(), StdError> {
        let stream = timeout(HANDSHAKE_TIMEOUT, tls.accept(stream)).await??;
        if !matches!(
            stream.get_ref().1.peer_certificates().and_then(identity_of),
            Some(Identity::Node { .. })
        ) {
            return Err("the client is not a node".into());
        }
        let mut http = auto::Builder::new(TokioExecutor::new()).http2_only();
        http.http2()
            .timer(TokioTimer::new())
            .keep_alive_interval(KEEPALIVE_INTERVAL)
            .max_concurrent_streams(STREAMS_MAX);
        http.serve_connection(
            TokioIo::new(stream),
            TowerToHyperService::new(BlobsServer::new(self)),
        )
        .await
    }
}

#[async_trait]
impl Blobs for BlobsService {
    async fn ask(&self, request: Request<BlobRequest>) -> Result<Response<BlobReply>, Status> {
        let request = request.into_inner();
        let has_ticket = hmac::verify(&self.tickets, request.digest.as_bytes(), &request.ticket).is_ok();
        if !has_ticket || Access::of(&request) != Some(Access::Read) {
            return Err(Status::permission_denied(
                "a node may only read a blob, with a ticket for it",
            ));
        }
        Ok(Response::new(self.node.answer(request).await))
    }
}
