//! Connections to a Gateway: what is spoken on them follows from its port, and with TLS from the name in the client's hello.

use std::{io, sync::Arc};

use skep_net_gateway::plan::Protocol;
use tokio::{net::TcpStream, time::timeout};
use tokio_rustls::{TlsStream, server::StartHandshake};

use super::{
    Client, Shutdown,
    connection::{HANDSHAKE_MAX, serve_http1, serve_terminated},
    tls::read_hello,
};
use crate::{
    proxy::{Worker, pass_through},
    routes::{
        bare,
        gateway::{Listener, Port},
    },
    socket::Socket,
};

/// Serves a connection until it ends.
pub(super) async fn serve(
    worker: Arc<Worker>,
    shutdown: Shutdown,
    stream: TcpStream,
    client: Client,
    port: Arc<Port>,
) {
    let address = client.address;
    let ended = match port.protocol() {
        Protocol::Http => return serve_http1(worker, shutdown, stream.into(), Arc::new(client)).await,
        Protocol::Tcp | Protocol::Udp => {
            Box::pin(relay(&port.listeners[0], "", &client, stream.into(), &[])).await
        }
        _ => Box::pin(serve_tls(worker, shutdown, stream, client, &port)).await,
    };
    ended.unwrap_or_else(|error| tracing::debug!("{address}: Gateway {}: {error}", port.gateway));
}

async fn serve_tls(
    worker: Arc<Worker>,
    shutdown: Shutdown,
    mut stream: TcpStream,
    mut client: Client,
    port: &Port,
) -> io::Result<()> {
    let (hello, bytes) = timeout(HANDSHAKE_MAX, read_hello(&mut stream)).await??;
    let host = bare(hello.client_hello().server_name().unwrap_or_default()).into_owned();
    let listener = port
        .listener(&host)
        .ok_or_else(|| io::Error::other("no listener has the host"))?;
    if listener.identity.protocol == Protocol::TlsPassthrough {
        return relay(listener, &host, &client, stream.into(), &bytes).await;
    }
    drop(bytes);
    let config = listener
        .tls
        .clone()
        .ok_or_else(|| io::Error::other("the listener has no certificate"))?;
    let stream = timeout(
        HANDSHAKE_MAX,
        StartHandshake::from_parts(hello, stream).into_stream(config),
    )
    .await??;
    if listener.identity.protocol == Protocol::TlsTerminate {
        return relay(listener, &host, &client, TlsStream::from(stream).into(), &[]).await;
    }
    client.listener = Some(Arc::clone(&listener.identity));
    serve_terminated(worker, shutdown, stream, client).await;
    Ok(())
}

async fn relay(
    listener: &Listener,
    host: &str,
    client: &Client,
    socket: Socket,
    first: &[u8],
) -> io::Result<()> {
    let route = listener
        .backend_for(host)
        .ok_or_else(|| io::Error::other("no route has a backend for it"))?;
    pass_through(&route, client, socket, first).await
}
