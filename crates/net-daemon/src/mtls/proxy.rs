//! Accepts diverted connections, within limits.

use std::{
    io,
    net::SocketAddr,
    sync::Arc,
    time::{Duration, Instant},
};

use skep_net_kernel::{Namespace, Sockets, tcp_socket};
use skep_net_plan::{
    IpFamily,
    mesh::{INBOUND_PORT, OUTBOUND_PORT, Peer, Policy},
};
use skep_proto::Flow;
use socket2::SockRef;
use tokio::{
    net::{TcpListener, TcpStream},
    sync::{OwnedSemaphorePermit, watch},
    task::JoinSet,
};
use tokio_util::{sync::CancellationToken, task::AbortOnDropHandle};

use super::{
    Cluster, Error, Node,
    flows::{Direction, Flows},
    inbound, outbound, relay,
    workload::Workload,
};

const BACKLOG: u32 = 4096;

/// The pause after a failed accept, as when the process is out of file descriptors.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

/// The proxy of a pod or of a node's processes. Dropping it resets its connections.
pub(crate) struct Proxy {
    workload: Arc<Workload>,
    listeners: Vec<AbortOnDropHandle<()>>,
    stop: CancellationToken,
}

/// The sockets that connections are diverted to.
#[derive(Debug)]
pub(crate) struct Listeners {
    /// `None` for a node's processes, which are clients only.
    pub inbound: Option<TcpListener>,
    /// On loopback.
    pub outbound: TcpListener,
}

impl Proxy {
    /// Serves the listeners of a network namespace.
    pub(crate) fn start(
        node: Arc<Node>,
        cluster: impl Cluster,
        namespace: Arc<Namespace>,
        listeners: Listeners,
        policy: Policy,
    ) -> Self {
        let workload = Arc::new(Workload {
            sockets: Sockets::new(namespace, IpFamily::of(node.gateway)),
            node,
            cluster: Box::new(cluster),
            policy: watch::Sender::new(policy),
            flows: Flows::new(Instant::now()),
        });
        let stop = CancellationToken::new();
        let inbound = listeners.inbound.map(|listener| (listener, Direction::Inbound));
        let sockets = inbound
            .into_iter()
            .chain([(listeners.outbound, Direction::Outbound)]);
        let tasks =
            sockets.map(|(listener, direction)| accept(listener, direction, workload.clone(), stop.clone()));
        Self {
            listeners: tasks.map(tokio::spawn).map(AbortOnDropHandle::new).collect(),
            workload,
            stop,
        }
    }

    /// Leaves new connections to another process that has the same sockets.
    pub(crate) fn stop_listening(&self) {
        self.stop.cancel();
    }

    /// True once it has stopped listening and its last connection has ended.
    pub(crate) fn has_ended(&self) -> bool {
        self.listeners.iter().all(AbortOnDropHandle::is_finished)
    }

    /// Also resets the plaintext connections that the policy does not accept.
    pub(crate) fn set_policy(&self, policy: Policy) {
        if *self.workload.policy.borrow() != policy {
            self.workload.policy.send_replace(policy);
        }
    }

    /// The traffic that this proxy has counted, with `own` as its end.
    pub(crate) fn flows(&self, own: &Peer) -> Vec<Flow> {
        self.workload.flows.report(own, Instant::now())
    }
}

impl Listeners {
    /// Listens in a pod's namespace at the usual ports, or at others if the pod uses or declares those. Returns the inbound and
    /// the outbound listener. Blocks.
    ///
    /// # Errors
    /// If the namespace cannot be entered, or has no free port.
    pub(crate) fn of_pod(
        namespace: &Namespace,
        family: IpFamily,
        declared: &[i32],
    ) -> io::Result<[TcpListener; 2]> {
        let listen = |address, usual: u16| {
            let at = |port| {
                let socket = namespace.run(|| tcp_socket(family))??;
                socket.set_reuseaddr(true)?;
                // Loopback is down until the pod is connected. The option holds for both families.
                SockRef::from(&socket).set_freebind_v4(true)?;
                if family == IpFamily::IPv6 {
                    SockRef::from(&socket).set_only_v6(true)?;
                }
                socket.bind(SocketAddr::new(address, port))?;
                socket.listen(BACKLOG)
            };
            if declared.contains(&usual.into()) {
                at(0)
            } else {
                at(usual).or_else(|_| at(0))
            }
        };
        let inbound = listen(family.unspecified(), INBOUND_PORT)?;
        let outbound = listen(family.localhost(), OUTBOUND_PORT)?;
        Ok([inbound, outbound])
    }
}

async fn accept(
    listener: TcpListener,
    direction: Direction,
    workload: Arc<Workload>,
    stop: CancellationToken,
) {
    let mut connections = JoinSet::new();
    loop {
        let accepted = tokio::select! {
            biased;
            Some(_) = connections.join_next() => continue,
            () = stop.cancelled() => break,
            accepted = listener.accept() => accepted,
        };
        let Ok((stream, _)) = accepted else {
            tokio::time::sleep(ACCEPT_PAUSE).await;
            continue;
        };
        let permit = workload.node.admit(connections.len());
        let workload = Arc::clone(&workload);
        connections.spawn(async move {
            match serve(&workload, direction, stream, permit).await {
                Ok(()) => {}
                Err(Error::Io(error)) => tracing::debug!(%error, "a proxied connection broke"),
                Err(error) => workload.cluster.report(&error),
            }
        });
    }
    connections.join_all().await;
}

async fn serve(
    workload: &Arc<Workload>,
    direction: Direction,
    stream: TcpStream,
    permit: Result<OwnedSemaphorePermit, Error>,
) -> Result<(), Error> {
    relay::prepare(&stream)?;
    let _permit = permit?;
    let destination = original_destination(&stream)?;
    match direction {
        Direction::Inbound => inbound::serve(workload, stream, destination).await,
        Direction::Outbound => outbound::serve(workload, stream, destination).await,
    }
}

/// Fails for a connection to the listener itself, which would loop.
fn original_destination(stream: &TcpStream) -> io::Result<SocketAddr> {
    let listener = stream.local_addr()?;
    let socket = SockRef::from(stream);
    let original = if listener.is_ipv4() {
        socket.original_dst_v4()
    } else {
        socket.original_dst_v6()
    }?;
    // Without the flow label.
    let original = original
        .as_socket()
        .map(|original| SocketAddr::new(original.ip(), original.port()));
    let diverted = original.filter(|original| listener != *original);
    diverted.ok_or_else(|| io::ErrorKind::ConnectionRefused.into())
}
