//! Accepts connections from the network: TLS 1.3 with optional client certificates and, on loopback, plaintext too.

use std::{future::pending, io, net::SocketAddr, sync::Arc, time::Duration};

use hyper_util::server::graceful::{GracefulShutdown, Watcher};
use skep_pki::{Certificate, Identity, Io, Listener, Stream};
use tokio::sync::watch;
use tokio_rustls::TlsAcceptor;
use tonic::service::Routes;

use super::{
    anonymous::{AnonymousConnection, AnonymousConnections, Limits},
    browser_tls,
    client::Client,
    connection::{self, Http},
    connection_limit,
    gateway::{Gateway, Phase},
    revocable::Revocable,
    sockets::NetworkSockets,
};
use crate::{
    authorize::{Revalidator, watch_revocations},
    join,
    listeners::Handlers,
};

/// Connections that have shown neither a certificate nor a request yet. After a server has stopped, all of its agents and
/// clients connect at once.
const UNIDENTIFIED: Limits = Limits {
    in_all: 2048,
    of_each_address: 2048,
    stay: Duration::from_secs(10),
};

/// Connections whose requests had no valid credentials: joining machines, and health checks.
const UNAUTHENTICATED: Limits = Limits {
    in_all: 256,
    of_each_address: 32,
    stay: Duration::from_secs(30),
};

/// The first byte that a TLS client sends.
const TLS_HANDSHAKE: u8 = 0x16;

struct NetworkListener {
    handlers: Arc<Handlers>,
    acceptor: TlsAcceptor,
    browser_acceptor: TlsAcceptor,
    routes: Routes,
    unidentified: AnonymousConnections,
    unauthenticated: AnonymousConnections,
    revalidator: Revalidator,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Encryption {
    Required,
    /// For clients on loopback.
    Optional,
    /// Required, with the dashboard's certificate and without one of the client.
    Browser,
}

/// Serves until the server ends, then completes the calls in progress.
pub(crate) async fn serve_network(handlers: Arc<Handlers>, sockets: NetworkSockets, routes: Routes) {
    let (revoked, revocations) = watch::channel(0);
    let listener = Arc::new(NetworkListener::new(&handlers, routes, revocations));
    let connections = GracefulShutdown::new();
    let encryption = if sockets.is_shared {
        Encryption::Optional
    } else {
        Encryption::Required
    };
    tokio::join!(
        listener.listen(sockets.tls, encryption, &connections),
        listener.listen(
            sockets.loopback.map(Listener::Tcp),
            Encryption::Optional,
            &connections
        ),
        listener.listen(
            sockets.dashboard.map(Listener::Tcp),
            Encryption::Browser,
            &connections
        ),
        listener.accept_tunneled(&connections),
        watch_revocations(&handlers.replica, revoked),
    );
    connections.shutdown().await;
}

impl NetworkListener {
    fn new(handlers: &Arc<Handlers>, routes: Routes, revocations: watch::Receiver<u64>) -> Self {
        let fits = connection_limit::connections_max();
        Self {
            handlers: handlers.clone(),
            acceptor: handlers.membership.tls.server_config().into(),
            browser_acceptor: browser_tls::acceptor(handlers.replica.clone(), &handlers.membership.tls),
            routes: routes.prepare(),
            unidentified: AnonymousConnections::new(UNIDENTIFIED.within(fits / 4)),
            unauthenticated: AnonymousConnections::new(UNAUTHENTICATED.within(fits / 8)),
            revalidator: Revalidator::new(
                handlers.replica.clone(),
                handlers.membership.tls.clone(),
                revocations,
            ),
        }
    }

    async fn listen(
        self: &Arc<Self>,
        listener: Option<Listener>,
        encryption: Encryption,
        connections: &GracefulShutdown,
    ) {
        let Some(listener) = listener else { return };
        let serve = |stream, peer: SocketAddr| {
            let encryption = if encryption != Encryption::Optional || peer.ip().to_canonical().is_loopback() {
                encryption
            } else {
                Encryption::Required
            };
            self.clone()
                .serve(stream, peer, encryption, connections.watcher())
        };
        connection_limit::accept(listener, &self.handlers.replica.shutdown, serve).await;
    }

    async fn accept_tunneled(self: &Arc<Self>, connections: &GracefulShutdown) {
        let mut queue = self.handlers.tunneled.receiver.lock().await;
        while let Some(Some((stream, peer))) = self
            .handlers
            .replica
            .shutdown
            .run_until_cancelled(queue.recv())
            .await
        {
            tokio::spawn(
                self.clone()
                    .serve(stream, peer, Encryption::Required, connections.watcher()),
            );
        }
    }

    async fn serve(
        self: Arc<Self>,
        stream: Stream,
        peer: SocketAddr,
        encryption: Encryption,
        watcher: Watcher,
    ) {
        let newcomer = self.unidentified.enter(peer.ip());
        let greeted = tokio::select! {
            biased;
            greeted = self.handshake(stream, encryption) => greeted,
            () = newcomer.evicted() => Err(io::ErrorKind::TimedOut.into()),
            () = self.handlers.replica.shutdown.cancelled() => return,
        };
        let Ok((stream, client)) =
            greeted.inspect_err(|error| tracing::debug!(%peer, %error, "no handshake"))
        else {
            return;
        };
        let is_known = matches!(client, Client::Plaintext) || accepted(&client).is_some();
        let http = if is_known { Http::Known } else { Http::Uncertified };
        let gateway = Gateway::new(
            self.handlers.clone(),
            self.routes.clone(),
            client,
            Some(peer.ip()),
        );
        let (stream, mut handle) = Revocable::new(stream);
        let served = async {
            connection::serve(http, Box::new(stream), gateway.clone(), watcher).await;
            self.handlers
                .replica
                .shutdown
                .run_until_cancelled(handle.closed())
                .await;
        };
        // Everything on a connection ends with it: sessions, watches, commands.
        tokio::select! {
            biased;
            () = served => {}
            () = self.must_close(&gateway, newcomer, peer) => {}
        }
    }

    async fn handshake(&self, stream: Stream, encryption: Encryption) -> io::Result<(Box<dyn Io>, Client)> {
        if let (Stream::Tcp(tcp), Encryption::Optional) = (&stream, encryption) {
            let mut first = [0];
            tcp.peek(&mut first).await?;
            if first != [TLS_HANDSHAKE] {
                return Ok((Box::new(stream), Client::Plaintext));
            }
        }
        if encryption == Encryption::Browser {
            let stream = self.browser_acceptor.accept(stream).await?;
            return Ok((Box::new(stream), Client::Uncertified));
        }
        let revalidator = self.revalidator.begin();
        let stream = self.acceptor.accept(stream).await?;
        let leaf = stream.get_ref().1.peer_certificates().and_then(<[_]>::first);
        let certificate = leaf.and_then(|leaf| Certificate::from_der(leaf.clone().into_owned()).ok());
        Ok((
            Box::new(stream),
            certificate.map_or(Client::Uncertified, |certificate| {
                Client::of(certificate, revalidator)
            }),
        ))
    }

    /// Waits until the connection has to end: its certificate is no longer accepted, or it shows no token in time.
    async fn must_close(&self, gateway: &Gateway, newcomer: AnonymousConnection, peer: SocketAddr) {
        if let Some((certificate, revalidator)) = accepted(&gateway.client) {
            drop(newcomer);
            self.confirm_join(certificate);
            let lost = revalidator.clone().lost(certificate).await;
            tracing::info!(%peer, %lost, "a connection was cut");
            return;
        }
        let phase = match next_phase(gateway, Phase::Silent, newcomer).await {
            Some(Phase::Anonymous) => {
                next_phase(gateway, Phase::Anonymous, self.unauthenticated.enter(peer.ip())).await
            }
            phase => phase,
        };
        match phase {
            Some(_) => pending().await,
            None => tracing::debug!(%peer, "closed an unauthenticated connection"),
        }
    }

    /// A machine that presents its certificate has received the answer to its join request.
    fn confirm_join(&self, certificate: &Arc<Certificate>) {
        let handlers = &self.handlers;
        let is_in = match certificate.identity {
            Some(Identity::Node { .. }) => true,
            // A server that has not entered the cluster yet may have to join again.
            Some(Identity::Server { id, .. }) => handlers
                .replica
                .store
                .peers()
                .borrow()
                .iter()
                .any(|member| member.id == id),
            _ => false,
        };
        if is_in {
            let handlers = handlers.clone();
            let certificate = certificate.clone();
            tokio::spawn(async move { join::arrived(&handlers.replica, &certificate).await });
        }
    }
}

/// The client's certificate, unless it is revoked: then the client is unauthenticated, and each call fails with the reason.
fn accepted(client: &Client) -> Option<(&Arc<Certificate>, &Revalidator)> {
    match client {
        Client::Certified {
            certificate,
            revalidator,
            ..
        } if revalidator.check(certificate).is_ok() => Some((certificate, revalidator)),
        _ => None,
    }
}

/// The connection's phase after `current`; `None` if the anonymous connection has to close before.
async fn next_phase(
    gateway: &Gateway,
    current: Phase,
    unauthenticated: AnonymousConnection,
) -> Option<Phase> {
    let mut phase = gateway.phase.subscribe();
    tokio::select! {
        biased;
        next = phase.wait_for(|phase| *phase > current) => next.ok().map(|next| *next),
        () = unauthenticated.evicted() => None,
    }
}
