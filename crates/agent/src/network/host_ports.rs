//! Ports of the node that lead to pods or Services, on the node's own loopback.
//!
//! Rules redirect packets that come from elsewhere, but none can leave 127.0.0.1: the agent accepts these connections itself and
//! passes them on. Its sockets also show whether another program has the port.

use std::{
    collections::{BTreeMap, BTreeSet, HashMap},
    io,
    net::{IpAddr, Ipv4Addr, SocketAddr},
    sync::{Arc, Mutex},
    time::Duration,
};

use skep_api::{Pod, Protocol};
use skep_net_plan::facts::number;
use skep_sys::Locked;
use tokio::{
    net::{TcpListener, TcpStream, UdpSocket},
    sync::mpsc,
    task::JoinSet,
};

/// Connections to one port at the same time; more wait.
const CONNECTIONS_MAX: usize = 1024;

/// After an error of the listener, such as for want of file descriptors.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

/// A client that has sent nothing for so long has gone.
const UDP_IDLE_TIMEOUT: Duration = Duration::from_secs(90);
const DATAGRAM_BYTES_MAX: usize = 64 * 1024;
const DATAGRAMS_QUEUED: usize = 64;

/// The open ports.
#[derive(Debug, Default)]
pub(super) struct HostPorts {
    /// By the uid of their pod.
    of_pods: Mutex<BTreeMap<String, JoinSet<()>>>,
    /// By protocol and target, whose port is also that of the node. Locked while any port is being opened.
    of_services: tokio::sync::Mutex<BTreeMap<(u8, SocketAddr), JoinSet<()>>>,
}

/// A port of the node that leads to one of a pod.
#[derive(Clone, Debug, PartialEq, Eq)]
struct HostPort {
    protocol: Protocol,
    /// On the node.
    at: SocketAddr,
    /// In the pod.
    port: u16,
}

impl HostPorts {
    /// Opens the ports of a pod, unless they are open.
    ///
    /// # Errors
    /// The one that another program has.
    pub(super) async fn open(&self, pod: &Pod, address: IpAddr) -> Result<(), String> {
        let uid = &pod.metadata.uid;
        let ports = host_ports(pod);
        if ports.is_empty() || self.lock(|open| open.contains_key(uid)) {
            return Ok(());
        }
        let mut listeners = JoinSet::new();
        let mut of_services = self.of_services.lock().await;
        for port in ports {
            // A pod cannot start without its port; a Service has the node's other addresses.
            let wanted = (number(port.protocol), port.at.port());
            close_where(&mut of_services, |(protocol, target)| {
                (*protocol, target.port()) == wanted
            })
            .await;
            let target = SocketAddr::from((address, port.port));
            let opened = open(&port, target, &mut listeners).await;
            opened.map_err(|error| {
                let number = port.at.port();
                format!("cannot open port {number} of the node ({error}): end the program that has it, or use another hostPort")
            })?;
        }
        self.lock(|open| open.insert(uid.clone(), listeners));
        Ok(())
    }

    /// Has 127.0.0.1 lead to exactly these addresses of Services. A port that another program has is tried again at the next call.
    pub(super) async fn serve(&self, wanted: &BTreeSet<(u8, SocketAddr)>) {
        let mut served = self.of_services.lock().await;
        close_where(&mut served, |key| !wanted.contains(key)).await;
        for key @ (protocol, target) in wanted {
            let known = [Protocol::Tcp, Protocol::Udp]
                .into_iter()
                .find(|known| number(*known) == *protocol);
            let Some(protocol) = known.filter(|_| !served.contains_key(key)) else {
                continue;
            };
            let port = target.port();
            let mut listeners = JoinSet::new();
            let at = (Ipv4Addr::LOCALHOST, port).into();
            match open(&HostPort { protocol, at, port }, *target, &mut listeners).await {
                Ok(()) => drop(served.insert(*key, listeners)),
                Err(error) => tracing::debug!(%at, %error, "a Service does not get this port"),
            }
        }
    }

    /// Closes the ports of a pod, and the connections through them.
    pub(super) fn close(&self, uid: &str) {
        drop(self.lock(|open| open.remove(uid)));
    }

    fn lock<T>(&self, work: impl FnOnce(&mut BTreeMap<String, JoinSet<()>>) -> T) -> T {
        work(&mut self.of_pods.locked())
    }
}

/// Returns once the sockets are closed.
async fn close_where<K: Ord>(open: &mut BTreeMap<K, JoinSet<()>>, is_over: impl Fn(&K) -> bool) {
    let (over, kept): (BTreeMap<_, _>, _) = std::mem::take(open)
        .into_iter()
        .partition(|(key, _)| is_over(key));
    *open = kept;
    for mut listeners in over.into_values() {
        listeners.shutdown().await;
    }
}

fn host_ports(pod: &Pod) -> Vec<HostPort> {
    if pod.spec.host_network {
        return Vec::new();
    }
    let ports = pod
        .spec
        .lasting_containers()
        .flat_map(|container| &container.ports);
    let host_port = |port: &skep_api::ContainerPort| {
        let number = u16::try_from(port.host_port).ok().filter(|number| *number != 0)?;
        let address = match port.host_ip.as_str() {
            "" | "::" => Ipv4Addr::UNSPECIFIED,
            stated => stated.parse().ok()?,
        };
        Some(HostPort {
            protocol: port.protocol,
            at: (address, number).into(),
            port: u16::try_from(port.container_port).ok()?,
        })
    };
    let mut all: Vec<HostPort> = ports.filter_map(host_port).collect();
    // A port may be stated twice, and the socket for all addresses leaves no room for one of a single address.
    all.sort_by_key(|port| (port.protocol as u8, port.at.port(), port.at.ip()));
    all.dedup_by(|later, kept| {
        (later.protocol, later.at.port()) == (kept.protocol, kept.at.port())
            && (later.at == kept.at || kept.at.ip().is_unspecified())
    });
    all
}

async fn open(port: &HostPort, target: SocketAddr, listeners: &mut JoinSet<()>) -> io::Result<()> {
    match port.protocol {
        Protocol::Tcp => {
            let listener = TcpListener::bind(port.at).await?;
            listeners.spawn(pass_connections(listener, target));
        }
        Protocol::Udp => {
            let socket = UdpSocket::bind(port.at).await?;
            listeners.spawn(pass_datagrams(Arc::new(socket), target));
        }
        // Rules alone lead there.
        Protocol::Sctp => {}
    }
    Ok(())
}

async fn pass_connections(listener: TcpListener, target: SocketAddr) {
    let mut connections = JoinSet::new();
    loop {
        tokio::select! {
            accepted = listener.accept(), if connections.len() < CONNECTIONS_MAX => match accepted {
                // A client from elsewhere has bypassed the rules that restrict access to the pod.
                Ok((client, from)) if is_local(from, client.local_addr()) => drop(connections.spawn(proxy_tcp(client, target))),
                Ok(_) => {}
                Err(_) => tokio::time::sleep(ACCEPT_PAUSE).await,
            },
            Some(_) = connections.join_next() => {}
        }
    }
}

/// Only the node's own programs reach its loopback, whatever their source address.
fn is_local(from: SocketAddr, to: io::Result<SocketAddr>) -> bool {
    from.ip().is_loopback() || to.is_ok_and(|to| to.ip().is_loopback())
}

/// An end that breaks off is for the other one to notice.
async fn proxy_tcp(mut client: TcpStream, target: SocketAddr) {
    if let Ok(mut pod) = TcpStream::connect(target).await {
        drop(tokio::io::copy_bidirectional(&mut client, &mut pod).await);
    }
}

async fn pass_datagrams(socket: Arc<UdpSocket>, target: SocketAddr) {
    let mut clients: HashMap<SocketAddr, mpsc::Sender<Vec<u8>>> = HashMap::new();
    let mut conversations = JoinSet::new();
    let mut buffer = vec![0; DATAGRAM_BYTES_MAX];
    loop {
        let (length, from) = match socket.recv_from(&mut buffer).await {
            Ok((length, from)) if is_local(from, socket.local_addr()) => (length, from),
            // Such as the error that a client has gone.
            _ => continue,
        };
        while conversations.try_join_next().is_some() {}
        clients.retain(|_, client| !client.is_closed());
        let client = clients.entry(from).or_insert_with(|| {
            let (client, datagrams) = mpsc::channel(DATAGRAMS_QUEUED);
            conversations.spawn(proxy_udp(Arc::clone(&socket), from, target, datagrams));
            client
        });
        // Where too many wait, they are lost, as on any network.
        drop(client.try_send(buffer[..length].to_vec()));
    }
}

/// Passes a client's datagrams on, and the answers back.
async fn proxy_udp(
    socket: Arc<UdpSocket>,
    client: SocketAddr,
    target: SocketAddr,
    mut datagrams: mpsc::Receiver<Vec<u8>>,
) {
    let Ok(pod) = UdpSocket::bind((skep_api::IpFamily::of(target.ip()).unspecified(), 0)).await else {
        return;
    };
    if pod.connect(target).await.is_err() {
        return;
    }
    let mut buffer = vec![0; DATAGRAM_BYTES_MAX];
    loop {
        tokio::select! {
            Some(datagram) = datagrams.recv() => drop(pod.send(&datagram).await),
            answer = pod.recv(&mut buffer) => if let Ok(length) = answer {
                drop(socket.send_to(&buffer[..length], client).await);
            },
            () = tokio::time::sleep(UDP_IDLE_TIMEOUT) => return,
        }
    }
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncReadExt, AsyncWriteExt};

    use super::*;

    /// A pod with a port of the node that leads to one of its own.
    fn pod(name: &str, protocol: &str, host_port: u16, port: u16) -> Pod {
        let mut pod = skep_test_kit::pod(name).uid(name).build();
        let ports =
            serde_json::json!([{ "containerPort": port, "hostPort": host_port, "protocol": protocol }]);
        pod.spec.containers[0].ports = serde_json::from_value(ports).unwrap();
        pod
    }

    async fn free_port() -> u16 {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        listener.local_addr().unwrap().port()
    }

    #[tokio::test]
    async fn a_port_leads_to_the_pod_until_it_is_closed() {
        let service = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let port = free_port().await;
        let ports = HostPorts::default();
        let pod = pod("web", "TCP", port, service.local_addr().unwrap().port());
        ports.open(&pod, Ipv4Addr::LOCALHOST.into()).await.unwrap();
        ports.open(&pod, Ipv4Addr::LOCALHOST.into()).await.unwrap();
        let mut client = TcpStream::connect(("127.0.0.1", port)).await.unwrap();
        client.write_all(b"hello").await.unwrap();
        let (mut server, _) = service.accept().await.unwrap();
        let mut received = [0; 5];
        server.read_exact(&mut received).await.unwrap();
        assert_eq!(&received, b"hello");
        ports.close("web");
        assert_eq!(client.read(&mut received).await.unwrap_or(0), 0, "it was cut off");
    }

    #[tokio::test]
    async fn a_port_that_another_program_has_is_named() {
        let other = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let port = other.local_addr().unwrap().port();
        let ports = HostPorts::default();
        let refused = ports
            .open(&pod("web", "TCP", port, 80), Ipv4Addr::LOCALHOST.into())
            .await;
        let refused = refused.unwrap_err();
        assert!(refused.contains(&format!("port {port} of the node")), "{refused}");
        drop(other);
        let opened = ports
            .open(&pod("web", "TCP", port, 80), Ipv4Addr::LOCALHOST.into())
            .await;
        opened.unwrap();
    }

    #[tokio::test]
    async fn a_service_has_a_port_while_no_program_or_pod_wants_it() {
        let service = TcpListener::bind("127.0.0.2:0").await.unwrap();
        let target = service.local_addr().unwrap();
        let ports = HostPorts::default();
        let at = ("127.0.0.1", target.port());
        let wanted = [(number(Protocol::Tcp), target)].into();
        let other = TcpListener::bind(at).await.unwrap();
        ports.serve(&wanted).await;
        drop(other);
        assert!(TcpStream::connect(at).await.is_err());
        ports.serve(&wanted).await;
        let _client = TcpStream::connect(at).await.unwrap();
        service.accept().await.unwrap();

        let mut pod = pod("web", "TCP", target.port(), 80);
        pod.spec.containers[0].ports[0].host_ip = at.0.to_owned();
        ports.open(&pod, Ipv4Addr::LOCALHOST.into()).await.unwrap();
    }

    #[tokio::test]
    async fn datagrams_have_their_answers() {
        let service = UdpSocket::bind("127.0.0.1:0").await.unwrap();
        let probe = UdpSocket::bind("127.0.0.1:0").await.unwrap();
        let port = probe.local_addr().unwrap().port();
        drop(probe);
        let ports = HostPorts::default();
        let pod = pod("dns", "UDP", port, service.local_addr().unwrap().port());
        ports.open(&pod, Ipv4Addr::LOCALHOST.into()).await.unwrap();
        let client = UdpSocket::bind("127.0.0.1:0").await.unwrap();
        client.send_to(b"who", ("127.0.0.1", port)).await.unwrap();
        let mut received = [0; 8];
        let (length, from) = service.recv_from(&mut received).await.unwrap();
        assert_eq!(&received[..length], b"who");
        service.send_to(b"me", from).await.unwrap();
        let (length, from) = client.recv_from(&mut received).await.unwrap();
        assert_eq!((&received[..length], from.port()), (&b"me"[..], port));
    }
}
