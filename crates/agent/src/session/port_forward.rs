//! Connects a tunnel to a TCP port, from within the pod's network namespace.

use std::{
    io,
    net::{IpAddr, Ipv4Addr, Ipv6Addr},
    time::Duration,
};

use skep_agent_node::spec::ContainerLabels;
use skep_agent_runtime::{ContainerNetwork, RunState};
use skep_net_kernel::{Namespace, tcp_socket};
use skep_proto::{Opened, PortForwardStart, tunnel_down::Message as Down, tunnel_up::Message as Up};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::TcpStream,
    time::timeout,
};

use super::tunnel::{Tunnel, TunnelHandles, send};
use crate::streams::{self, Refusal};

const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
const CHUNK_BYTES: usize = 64 << 10;

pub(super) async fn serve(tunnel: &mut Tunnel, start: &PortForwardStart) -> Result<(), Refusal> {
    let PortForwardStart { pod, port, .. } = start;
    let port = u16::try_from(*port)
        .map_err(|_| Refusal::new("BadRequest", format!("port: {port} is above 65535")))?;
    let network = PodNetwork::find(&tunnel.handles, &tunnel.pod_uid).await?;
    let network = network.ok_or_else(|| Refusal::new("BadRequest", format!("pod {pod:?} is not running")))?;
    let failed = |reason, error| Refusal::new(reason, format!("port {port} of pod {pod:?}: {error}"));
    let stream = network
        .connect(port, start.without_loopback)
        .await
        .map_err(|error| failed("ConnectionRefused", error))?;
    let opened = Opened {
        without_loopback: start.without_loopback,
        ..Opened::default()
    };
    tunnel.send(Up::Opened(opened)).await;
    transfer(tunnel, stream)
        .await
        .map_err(|error| failed("Internal", error))
}

pub(super) struct PodNetwork {
    /// `None` on the node's network.
    namespace: Option<Namespace>,
    address: Option<IpAddr>,
}

impl PodNetwork {
    /// `None` while nothing runs in it.
    pub(super) async fn find(handles: &TunnelHandles, pod_uid: &str) -> Result<Option<Self>, Refusal> {
        let containers = streams::containers(&handles.streams, pod_uid).await?;
        let mut running = containers
            .iter()
            .filter(|one| matches!(one.state, RunState::Running { .. }));
        Ok(running.find_map(
            |container| match ContainerLabels::parse(&container.labels)?.pod_address {
                None => Some(Self {
                    namespace: None,
                    address: handles.addresses.host_ip().parse().ok(),
                }),
                Some(_) if container.network == ContainerNetwork::Shared => None,
                Some(address) => Some(Self {
                    namespace: Some(Namespace::of_process(container.pid.unsigned_abs()).ok()?),
                    address: Some(handles.network.primary().address(address)),
                }),
            },
        ))
    }

    /// True if the agent has given the pod a network of its own.
    pub(super) fn is_own(&self) -> bool {
        self.namespace.is_some()
    }

    /// Opens a socket that belongs to the pod's network.
    pub(super) fn within<T: Send>(&self, open: impl FnOnce() -> io::Result<T> + Send) -> io::Result<T> {
        match &self.namespace {
            Some(namespace) => namespace.run(open)?,
            None => open(),
        }
    }

    /// Tries both loopback addresses, then the pod's own.
    async fn connect(self, port: u16, without_loopback: bool) -> io::Result<TcpStream> {
        if without_loopback {
            let own = self
                .address
                .filter(|address| !address.is_loopback() && !address.is_unspecified());
            return self.dial(own.ok_or(io::ErrorKind::AddrNotAvailable)?, port).await;
        }
        let mut connected = self.dial(Ipv4Addr::LOCALHOST.into(), port).await;
        for address in [Ipv6Addr::LOCALHOST.into()].into_iter().chain(self.address) {
            if connected.is_err() {
                connected = self.dial(address, port).await.or(connected);
            }
        }
        connected
    }

    async fn dial(&self, address: IpAddr, port: u16) -> io::Result<TcpStream> {
        let socket = self.within(|| tcp_socket(skep_api::IpFamily::of(address)))?;
        socket.set_nodelay(true)?;
        timeout(CONNECT_TIMEOUT, socket.connect((address, port).into())).await?
    }
}

/// Transfers both directions until both are closed or the client leaves.
async fn transfer(tunnel: &mut Tunnel, mut stream: TcpStream) -> io::Result<()> {
    let Tunnel { up, down, .. } = tunnel;
    let (mut reader, mut writer) = stream.split();
    let inward = async {
        while let Ok(Some(Some(Down::Stdin(data)))) = down
            .message()
            .await
            .map(|received| received.map(|received| received.message))
        {
            // A pod that takes no more input may still have answered.
            if writer.write_all(&data).await.is_err() {
                break;
            }
        }
        drop(writer.shutdown().await);
        io::Result::Ok(())
    };
    let outward = async {
        let mut buffer = vec![0; CHUNK_BYTES];
        while let count @ 1.. = reader.read(&mut buffer).await? {
            send(up, Up::Stdout(buffer[..count].to_vec())).await;
        }
        send(up, Up::StdoutClosed(true)).await;
        Ok(())
    };
    tokio::select! {
        result = futures::future::try_join(inward, outward) => result?,
        () = up.closed() => return Ok(()),
    };
    send(up, Up::ExitCode(0)).await;
    Ok(())
}
