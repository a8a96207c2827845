//! The sockets of Gateways. They are not handed over: a successor opens its own beside them, with `SO_REUSEPORT`, before these close.

use std::{
    collections::{HashMap, HashSet},
    io,
    net::SocketAddr,
    os::fd::OwnedFd,
    sync::Arc,
};

use rustix::net::{AddressFamily, SocketFlags, SocketType, bind, socket_with, sockopt};
use skep_net_gateway::GatewayKind;
use tokio::net::{TcpSocket, UdpSocket};
use tokio_util::sync::{CancellationToken, DropGuard};

use super::{Listener, Role, Threads};
use crate::{
    proxy::{Proxy, relay_datagrams},
    report::{Notice, Report},
    routes::gateway::SocketId,
};

/// The open sockets; dropping one's guard closes it.
#[derive(Default)]
pub(crate) struct GatewaySockets {
    open: HashMap<SocketId, DropGuard>,
    /// The sockets that cannot be opened, and were reported.
    failed: HashSet<SocketId>,
}

impl GatewaySockets {
    /// Opens and closes sockets until they are those of the routing table.
    pub(crate) async fn follow(&mut self, proxy: &Proxy, threads: &Threads) {
        let ports = proxy.router.ports();
        self.open.retain(|id, _| ports.contains_key(id));
        self.failed.retain(|id| ports.contains_key(id));
        for (id, port) in ports.iter() {
            if self.open.contains_key(id) {
                continue;
            }
            match open(*id, proxy, threads).await {
                Ok(closed) => drop(self.open.insert(*id, closed.drop_guard())),
                Err(error) if self.failed.insert(*id) => {
                    let message = format!(
                        "a node does not serve port {}, as it cannot listen at {}: {error}; give the Gateway's Service another nodePort",
                        port.number, id.address
                    );
                    let notice = Notice::about(
                        Some(GatewayKind::Gateway),
                        &port.gateway,
                        &port.gateway_uid,
                        "PortTaken",
                        message,
                    );
                    proxy.reporter.emit(&Report::Notice(notice));
                }
                Err(_) => {}
            }
        }
    }
}

async fn open(id: SocketId, proxy: &Proxy, threads: &Threads) -> io::Result<CancellationToken> {
    if !id.is_udp {
        let socket = TcpSocket::from_std_stream(shared(id.address, SocketType::STREAM)?.into());
        let listener = Listener::listen(socket, Role::Gateway)?;
        threads.open(&listener).await;
        return Ok(listener.closed);
    }
    let socket = UdpSocket::from_std(shared(id.address, SocketType::DGRAM)?.into())?;
    let closed = CancellationToken::new();
    tokio::spawn(closed.clone().run_until_cancelled_owned(relay_datagrams(
        socket,
        id,
        Arc::clone(&proxy.router),
    )));
    Ok(closed)
}

/// A bound socket. The agent may not have set the address up yet.
fn shared(address: SocketAddr, r#type: SocketType) -> io::Result<OwnedFd> {
    let socket = socket_with(
        if address.is_ipv4() {
            AddressFamily::INET
        } else {
            AddressFamily::INET6
        },
        r#type,
        SocketFlags::CLOEXEC | SocketFlags::NONBLOCK,
        None,
    )?;
    sockopt::set_socket_reuseaddr(&socket, true)?;
    sockopt::set_socket_reuseport(&socket, true)?;
    sockopt::set_ip_freebind(&socket, true)?;
    bind(&socket, &address)?;
    Ok(socket)
}
